/*
 * A disk in memory behind io.h, for tests that a real disk does not allow: it loses power at a
 * chosen moment and keeps any part of the unsynced sectors and names, fails a chosen operation, or
 * delays a completion. It has only files, and its clock moves by itself.
 *
 * Every write changes the file at once, like the system's page cache. Its sectors stay dirty until
 * they are synced: by the completion of a durable write, or by io_sync for the whole file. After a
 * sync that failed with EIO, the data can still be read, also by later processes, but counts as
 * clean and is lost with the power, as on Linux. io_sync of the directory makes names durable. When
 * a write completes, the disk checks that the caller has not changed the bytes meanwhile.
 */
#ifndef TEST_LOG_DISK_H
#define TEST_LOG_DISK_H

#include "base/prng.h"
#include "io/backend.h"

struct disk;

struct disk *disk_new(void);
void disk_free(struct disk *disk);

/* Returns an io on the disk. io_free frees it, with operations in flight. */
struct io *disk_io(struct disk *disk);

enum disk_loss {
    DISK_LOSE_ALL,   /* of what was not synced */
    DISK_LOSE_NONE,  /* as by a process that was killed: what was not synced still is not */
    DISK_LOSE_SOME,  /* each sector and name by chance */
    DISK_LOSE_SPOIL, /* the same, and some of what is lost becomes garbage */
    DISK_LOSE_RUIN,  /* the same, and so does, in part, each physical sector that was written to,
                        whatever had been synced there */
};
/* Returns the disk as a power failure at this moment would leave it. The disk itself continues. */
struct disk *disk_crash(const struct disk *disk, enum disk_loss loss, struct prng *prng);

/* Returns a copy with everything synced and nothing locked. */
struct disk *disk_copy(const struct disk *disk);

bool disk_equal(const struct disk *a, const struct disk *b);

/* Returns the bytes of a file, which the test may change; or NULL. */
struct buf *disk_bytes(struct disk *disk, const char *path);
/* Creates an empty file. */
void disk_create(struct disk *disk, const char *path);
void disk_remove(struct disk *disk, const char *path);

struct disk_control {
    uint64_t started;      /* operations since the disk was made */
    uint64_t changes;      /* of these, those that change the disk: writes, renames, unlinks, ... */
    uint64_t fail_at;      /* the operation with this number fails, 0: none */
    int64_t fail_with;     /* negative errno */
    bool fail_all_after;   /* and all changes behind it too */
    bool fail_reads_after; /* and all reads and opens behind it */
    /* The page at this offset of the file cannot be read until it is written anew; NULL: all can.
     */
    const char *bad_path;
    uint64_t bad_offset;
    /* Opening this file fails with `fail_with`; NULL: all files can be opened. */
    const char *unopenable_path;
    uint64_t full_from;   /* from this operation on no file can be lengthened; 0: never */
    bool hold_writes;     /* writes do not complete */
    bool hold_reads;      /* reads do not */
    bool one_by_one;      /* one completion a turn, by chance */
    struct prng prng;     /* of one_by_one */
    uint64_t write_count; /* of started writes */
    uint32_t sector_size; /* physical; 0: it does not say */
};
struct disk_control *disk_control(struct disk *disk);

#endif
