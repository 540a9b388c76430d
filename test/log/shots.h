/*
 * Writes, reads, sends and receives snapshots of a storage under test, and waits for each callback.
 * The content of a snapshot is a function of its index, so that a test can check what it reads.
 */
#ifndef TEST_LOG_SHOTS_H
#define TEST_LOG_SHOTS_H

#include "disk.h"
#include "log/snapshot.h"
#include "scene.h"

struct shots {
    struct scene *scene;
    struct disk
        *disk; /* with stop_at: waiting ends once it began so many operations; NULL: never */
    uint64_t stop_at;
    size_t chunks; /* in each snapshot */
    size_t chunk_size;
    bool done;
    int err; /* of the last callback */
    char sentence[1024];
    struct storage_snapshot_write taking;
    struct storage_snapshot_read read;
    struct storage_snapshot_file source;
    struct storage_receive receive;
    struct storage_snapshot_meta meta; /* received; without the membership */
    struct buf bytes;                  /* that came with the answer */
    struct buf membership;             /* the same */
};

/* Three chunks of 300 bytes a snapshot. */
void shots_init(struct shots *shots, struct scene *scene);
void shots_done(struct shots *shots);

/* Waits for the callback of the last call; false when the disk has reached stop_at. */
bool shots_wait(struct shots *shots);

/* Its digest, and the membership, which is in `ret_membership`. */
uint64_t shots_digest(uint64_t index);
void shots_membership(uint64_t index, struct buf *ret_membership);
void shots_chunk(const struct shots *shots, uint64_t index, size_t chunk, struct buf *ret_bytes);

/* Each calls and waits. Returns false when stop_at was reached; otherwise shots->err is the result.
 */
bool shots_begin(struct shots *shots, uint64_t index, uint64_t term);
bool shots_add(struct shots *shots, uint64_t index, size_t chunk);
bool shots_commit(struct shots *shots);
/* Writes a complete snapshot, up to the first error. */
bool shots_take(struct shots *shots, uint64_t index, uint64_t term);
bool shots_receive_begin(struct shots *shots, const struct storage_snapshot_offer *offer);
bool shots_receive_bytes(struct shots *shots, uint64_t offset, struct slice bytes);
bool shots_receive_end(struct shots *shots);
/* Receives a complete file in parts, from the offset that storage asks for. */
bool shots_receive(struct shots *shots, const struct storage_snapshot_offer *offer,
                   struct slice file, size_t piece);

/* Reads the newest snapshot. Fails the test unless it has the content for its index. */
void shots_check(struct shots *shots, uint64_t index);

/* Returns the file of a snapshot of this index, made by another server of the cluster. */
struct storage_snapshot_offer shots_make(uint64_t cluster_id, uint64_t index, uint64_t term,
                                         struct buf *ret_file);

#endif
