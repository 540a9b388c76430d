/*
 * Snapshots: files with the complete state after one log index, so that the entries up to there can
 * be removed. This is the interface for writing, loading, sending and receiving them.
 *
 *     DIR/snapshot-%016x   a whole snapshot; the name has the index of its last entry
 *     DIR/snapshot.tmp     being written; the next start removes it
 *     DIR/snapshot.part    being received; the next transfer of the same snapshot continues it
 *
 * A file gets its final name after all its bytes were synced, and storage reports it after the
 * directory was synced. Storage keeps the newest two: when the newest is damaged, the older one and
 * the log after it take its place. So the log is only compacted below storage_snapshot_oldest + 1.
 *
 * A snapshot failure is reported to the caller that started the operation. It does not stop
 * storage, and log writes continue.
 *
 * The structs are embedded in structs of the caller. They begin zeroed except for `on_done`, and
 * stay in place while a call is in flight. Each call is followed by one `on_done`, from io_run,
 * with a message that names the file when err is not 0. After an error the work has ended, except
 * where stated otherwise, and the struct can be used again. storage_close fails calls in flight
 * with KV_ERR_STOPPED, and cancels other work without a callback.
 */
#ifndef LOG_SNAPSHOT_H
#define LOG_SNAPSHOT_H

#include "log/storage.h"

/* The index of the newest whole snapshot; 0: there is none. */
uint64_t storage_snapshot_newest(const struct storage *storage);

/* The index of the older of the two snapshots, from which the log must be able to continue; 0 while
 * there are fewer than two. */
uint64_t storage_snapshot_oldest(const struct storage *storage);

/* The size of the newest snapshot's file; 0: there is none. */
uint64_t storage_snapshot_newest_size(const struct storage *storage);

/* While set, the older snapshot is removed before a new one is written, as on a full disk. */
void storage_snapshot_keep_one(struct storage *storage, bool keeps_one);

/* ---- keeping older snapshots: cluster/snapshots/undo_log.h ---- */

enum { SNAPSHOTS_KEPT = 2 };
#define SNAPSHOT_NO_BASE UINT64_MAX

/* Returns the oldest *base* at or after `from`, or SNAPSHOT_NO_BASE. A base is a snapshot that the
 * log continues, or the index 0 while the log begins with entry 1. */
uint64_t storage_snapshot_find_base(const struct storage *storage, uint64_t from);

/* Keeps the snapshots with these indexes even when they are no longer among the newest two, and
 * removes those that only the previous call has kept. Ignores an index without a snapshot. Until
 * the first call, storage keeps the oldest bases that it has found at startup. */
void storage_snapshot_keep(struct storage *storage, const uint64_t indexes[SNAPSHOTS_KEPT]);

/* The size of the kept snapshots, without the newest two. It is an estimate after a restart. */
uint64_t storage_snapshot_kept_size(const struct storage *storage);

/* ---- making room: cluster/snapshots/discard.h ---- */

/* Whether no snapshot is being written, received or read, and only the newest two exist. */
bool storage_snapshot_may_discard(const struct storage *storage);

/* Removes all snapshots, and the log up to `index`, in the background. Until a new snapshot is
 * durable, a restart treats the log as lost. So the caller must be sure that other servers have the
 * data. */
void storage_snapshot_discard(struct storage *storage, uint64_t index);

/* Whether the files are still being removed. Meanwhile no snapshot may be written or received. */
bool storage_snapshot_is_discarding(const struct storage *storage);

/* Whether the snapshots were discarded, and no new one is durable yet. */
bool storage_snapshot_is_missing(const struct storage *storage);

/* ---- writing, from the state machine ---- */

struct storage_snapshot_write {
    /* Errors: KV_ERR_FULL; KV_ERR_IO; KV_ERR_INVALID when a newer snapshot was received
     * meanwhile. */
    void (*on_done)(struct storage_snapshot_write *write, int err, const char *sentence);
};

/*
 * Starts a snapshot, one at a time. Its index is higher than that of all earlier ones, or equal to
 * the newest one's, which it then replaces: that file may have been damaged since. Copies `meta`.
 * After `on_done` the caller may add chunks.
 */
void storage_snapshot_begin(struct storage *storage, struct storage_snapshot_write *write,
                            const struct storage_snapshot_meta *meta);

/*
 * Adds the next chunk of 1 to SNAPSHOT_CHUNK_SIZE_MAX bytes, which only need to be valid during the
 * call. The call compresses the chunk, so it should have about 64 KiB: that blocks the event loop
 * for about 0.4 ms. After `on_done` the next chunk may follow.
 */
void storage_snapshot_chunk(struct storage *storage, struct slice raw);

/* Completes the snapshot. After `on_done` with err 0 it is durable under its name, and all but the
 * newest two are removed. */
void storage_snapshot_commit(struct storage *storage);

/* Abandons the snapshot, at any time before storage_snapshot_commit. `on_done` is called once for
 * this call, and not for a call that is in flight. */
void storage_snapshot_abandon(struct storage *storage);

/* ---- loading, for the state machine ---- */

struct storage_snapshot_read {
    /*
     * Receives the next chunk as it was passed to storage_snapshot_chunk. It is valid only during
     * the call. An empty chunk with err 0 ends the snapshot. KV_ERR_NOT_FOUND: there is no
     * snapshot; KV_ERR_DAMAGED; KV_ERR_IO.
     */
    void (*on_done)(struct storage_snapshot_read *read, int err, struct slice raw,
                    const char *sentence);
    const char *task;                  /* for progress reports in the log; NULL: none */
    struct storage_snapshot_meta meta; /* set by the first `on_done`; the membership is valid until
                                          the last one has returned */
    void *backend;                     /* belongs to storage */
};

/* Reads the next chunk. The first call chooses the newest snapshot. */
void storage_snapshot_read_next(struct storage *storage, struct storage_snapshot_read *read);
/* Ends the reading between two chunks, without a callback. */
void storage_snapshot_read_stop(struct storage_snapshot_read *read);

/* ---- reading the file, for transfers and backups ---- */

/* Identifies a snapshot file. The salt distinguishes it from other files with the same index. */
struct storage_snapshot_offer {
    uint64_t index;
    uint64_t term;
    uint64_t size; /* size of the file */
    uint64_t salt;
};

struct storage_snapshot_file {
    /*
     * After opening: `offer` is set, and there are no bytes. KV_ERR_NOT_FOUND: there is no
     * snapshot; KV_ERR_IO. After a read: the bytes, only valid during the call. KV_ERR_IO, or
     * KV_ERR_DAMAGED when the file ends too early; both close the file.
     */
    void (*on_done)(struct storage_snapshot_file *file, int err, struct slice bytes,
                    const char *sentence);
    struct storage_snapshot_offer offer;
    void *backend; /* belongs to storage */
};

/* Opens the newest snapshot. The file can be read to its end even if storage removes it
 * meanwhile. */
void storage_snapshot_file_open(struct storage *storage, struct storage_snapshot_file *file);

/* Reads `size` bytes at `offset`, at most SNAPSHOT_CHUNK_SIZE_MAX; the file must have them. */
void storage_snapshot_file_read(struct storage *storage, struct storage_snapshot_file *file,
                                uint64_t offset, size_t size);

/* May be called at any time after storage_snapshot_file_open; a call in flight gets no `on_done`.
 */
void storage_snapshot_file_close(struct storage *storage, struct storage_snapshot_file *file);

/* ---- receiving, from a leader ---- */

struct storage_receive {
    /*
     * Errors: KV_ERR_INVALID: the snapshot is not newer than the newest one here, or the bytes are
     * not those at `offset`, or exceed the size that was offered. KV_ERR_DAMAGED: the received file
     * is not the offered snapshot or is damaged; it was removed. KV_ERR_FULL: it was removed, too.
     * KV_ERR_IO.
     */
    void (*on_done)(struct storage_receive *receive, int err, const char *sentence);
    uint64_t offset;                   /* where the next bytes begin in the file */
    struct storage_snapshot_meta meta; /* set by the last `on_done`; the membership is only valid
                                          during that call */
};

/*
 * Starts to receive the snapshot that a leader offers, one at a time. When `on_done` is called,
 * receive->offset says where to continue: after the bytes that an interrupted transfer of the same
 * file (with the same salt) has left.
 */
void storage_receive_begin(struct storage *storage, struct storage_receive *receive,
                           const struct storage_snapshot_offer *offer);

/* Adds at most SNAPSHOT_CHUNK_SIZE_MAX bytes at `offset`, which is receive->offset. Copies them. */
void storage_receive_bytes(struct storage *storage, uint64_t offset, struct slice bytes);

/*
 * Reads the complete file back and verifies it. After `on_done` with err 0 the snapshot is durable
 * under its name. If the log does not hold the snapshot's last entry, the caller then calls
 * storage_reset, and tells the leader of the snapshot only when that reset is durable.
 */
void storage_receive_end(struct storage *storage);

/* Interrupts the transfer, at any time before storage_receive_end. The received bytes stay, so that
 * a later transfer can continue. No `on_done` follows, and the struct can be reused immediately. */
void storage_receive_abandon(struct storage *storage);

#endif
