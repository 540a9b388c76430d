/*
 * Blocking calls for src/log: each runs an event loop until it has a result. kvapp restore and
 * kvapp recover use them to make data directories; other subcommands read snapshots and backups.
 */
#ifndef TOOLS_COMMON_STORAGE_BLOCKING_H
#define TOOLS_COMMON_STORAGE_BLOCKING_H

#include "log/identity.h"
#include "log/snapshot.h"
#include "log/snapshot_walk.h"
#include "tools/common/terminal.h"

struct backup_facts;
struct kv;

/* ---- snapshot files ---- */

struct blocking_snapshot {
    struct snapshot_walk walk;
    struct io *io;
    bool ready;
    struct progress progress; /* of blocking_storage_load; the caller may set it */
};

/* Starts reading a snapshot of the cluster `cluster_id`, or of any cluster if that is 0. Release it
 * with snapshot_walk_done(&reading->walk). */
void blocking_snapshot_init(struct blocking_snapshot *reading, struct io *io, const char *path,
                            uint64_t cluster_id);

/* The same for the snapshot of this index in a data directory. */
void blocking_snapshot_init_in(struct blocking_snapshot *reading, struct io *io,
                               const char *directory, uint64_t index, uint64_t cluster_id);

/* How the message of backup_header ends for a manifest. The remedy depends on the command. */
#define BACKUP_IS_MANIFEST "may be the manifest of a sharded cluster's backup"

/* Reads the header of a backup. Returns 0; or KV_ERR_IO, KV_ERR_INVALID (not a backup),
 * KV_ERR_DAMAGED or KV_ERR_VERSION, with a message that begins with the path. */
int backup_header(const char *path, struct snapshot_header *ret_header, char *error,
                  size_t error_size);

/* Parses the first BACKUP_START_SIZE bytes of a backup. Returns false if they are invalid. */
bool backup_read_facts(struct slice bytes, struct backup_facts *ret_facts);

/* Returns the next part of the file, never SNAPSHOT_WAIT. */
enum snapshot_step blocking_snapshot_next(struct blocking_snapshot *reading);

/* Verifies a complete backup. Returns 0; or KV_ERR_IO, KV_ERR_DAMAGED (also if the file is not a
 * backup) or KV_ERR_VERSION, with a message that begins with the path. */
int backup_verify(const char *path, char *error, size_t error_size);

/* The same, and passes each uncompressed chunk of the state to `each`, unless that is NULL. */
typedef void (*backup_chunk_fn)(void *context, struct slice chunk);
int backup_verify_each(const char *path, backup_chunk_fn each, void *context, char *error,
                       size_t error_size);

/* ---- a data directory ---- */

struct blocking_storage {
    const char *path; /* borrowed */
    struct io *io;
    struct storage *storage; /* NULL: not open */
    struct trace trace;
    bool answered;
    bool stored;
    int err; /* the first failure; all later calls return it */
    char sentence[1024];
    struct storage_snapshot_write taking;
};

/*
 * Opens or creates a data directory as a server does, which includes truncating a torn tail.
 * `identity` and `initial_members` are as in storage_options. Returns 0, or an error of storage.h
 * with a message in `sentence`. Call blocking_storage_close even after a failure.
 */
int blocking_storage_open(struct blocking_storage *store, const char *path,
                          const struct identity *identity, struct slice initial_members);

/*
 * Loads the state from a snapshot that was not read yet; kv_free frees it. For an error in the
 * file, store->sentence describes it.
 */
int blocking_storage_load(struct blocking_storage *store, struct blocking_snapshot *reading,
                          struct kv **ret_kv);

/* Writes the state as the first snapshot of a new directory, with this term and membership, and
 * waits until it is durable. */
int blocking_storage_begin_with(struct blocking_storage *store, struct kv *kv, uint64_t term,
                                struct slice membership);

/* Closes the storage with an end marker, and frees everything. Returns the first failure of any
 * call, this one included. */
int blocking_storage_close(struct blocking_storage *store);

#endif
