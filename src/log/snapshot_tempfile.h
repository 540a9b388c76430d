/*
 * A snapshot file with a temporary name, until it is complete.
 *
 *     create ─► append ─► append ─► ... ─► finish: sync ─► rename ─► sync the directory
 *     resume ─┘                                    ─► remove the oldest snapshot ─► done
 *     at any time: discard, which removes the file
 *
 * One call is in flight at a time, and each is followed by `on_done`, from io_run. Appending also
 * syncs from time to time, so that a full disk is noticed early, and the last sync does not delay
 * the log for long. When the storage closes or has failed, calls that write end with -ECANCELED.
 */
#ifndef LOG_SNAPSHOT_TEMPFILE_H
#define LOG_SNAPSHOT_TEMPFILE_H

#include "io/io.h"
#include "log/snapshot_list.h"

struct snapshot_tempfile {
    struct storage *storage;
    const char *name; /* SNAPSHOT_WRITE_NAME or SNAPSHOT_RECEIVE_NAME */
    /* `result` is 0, or the error of the operation that `what` names. */
    void (*on_done)(struct snapshot_tempfile *tempfile, int64_t result);
    const char *what;
    void (*step)(struct snapshot_tempfile *tempfile);
    int64_t result; /* of the operation before the step */
    struct io_file_op op;
    struct io_timer timer; /* calls `on_done` when writing is not allowed any more */
    struct iovec part;
    struct io_file *file;
    uint64_t size; /* bytes written so far */
    uint64_t unsynced;
    uint64_t appending; /* bytes of the write in flight */
    /* for snapshot_tempfile_finish */
    bool renews; /* the file may replace the newest snapshot if both have the same index */
    const struct snapshot_header *header;
    struct slice membership;
};

void snapshot_tempfile_init(struct snapshot_tempfile *tempfile, struct storage *storage,
                            const char *name,
                            void (*on_done)(struct snapshot_tempfile *tempfile, int64_t result));
/* Closes the file, which stays on the disk; no call may be in flight. */
void snapshot_tempfile_done(struct snapshot_tempfile *tempfile);

/* Starts with an empty file, and removes an old one of the same name. */
void snapshot_tempfile_create(struct snapshot_tempfile *tempfile);
/* Opens the file to continue at `size`. */
void snapshot_tempfile_resume(struct snapshot_tempfile *tempfile, uint64_t size);
/* The bytes must stay in place until `on_done`. They may be empty. */
void snapshot_tempfile_append(struct snapshot_tempfile *tempfile, struct slice bytes);
void snapshot_tempfile_sync(struct snapshot_tempfile *tempfile);
/* Gives the file its final name and makes it the newest snapshot. Header and membership must stay
 * in place until `on_done`. The result is -EEXIST if a newer snapshot exists, or one with the same
 * index that `renews` does not allow to replace. */
void snapshot_tempfile_finish(struct snapshot_tempfile *tempfile,
                              const struct snapshot_header *header, struct slice membership);
/* The result is 0 even if the file could not be removed. The next start or the next snapshot
 * removes it. */
void snapshot_tempfile_discard(struct snapshot_tempfile *tempfile);

#endif
