#include "log/recovery.h"

#include "base/memory.h"
#include "base/mutation.h"
#include "log/storage_internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static void on_op_done(struct io_file_op *op, int64_t result);
static void listed(struct storage_recovery *recovery);
static void make_next_directory(struct storage_recovery *recovery);

/* ---- operations ---- */

bool recovery_is_busy(const struct storage_recovery *recovery)
{
    return recovery != NULL && (recovery->busy || recovery->walk.busy);
}

void recovery_free(struct storage *storage)
{
    struct storage_recovery *recovery = storage->recovery;
    if (recovery == NULL) {
        return;
    }
    CHECK(!recovery_is_busy(recovery));
    snapshot_walk_done(&recovery->walk);
    data_dir_done(&recovery->dir);
    recovery_close_file(recovery);
    recovery_close_tail(recovery);
    buf_done(&recovery->bytes);
    free(recovery);
    storage->recovery = NULL;
}

struct io_file_op *recovery_begin(struct storage_recovery *recovery, recovery_step *step,
                                  const char *what, const char *name)
{
    CHECK(!recovery->busy);
    recovery->busy = true;
    recovery->opens = false;
    recovery->step = step;
    recovery->what = what;
    (void)snprintf(recovery->name.text, sizeof recovery->name.text, "%s", name);
    recovery->op = (struct io_file_op){.on_done = on_op_done};
    return &recovery->op;
}

void recovery_op_done(struct storage_recovery *recovery, int64_t result)
{
    recovery->busy = false;
    const struct storage *storage = recovery->storage;
    if (storage->state != STORAGE_OPENING &&
        (storage->state != STORAGE_OPEN || !storage->quarantining)) {
        /* The storage was closed meanwhile. Close a file that was just opened, too. */
        if (recovery->opens && result >= 0) {
            io_file_close(recovery->storage->io, recovery->op.file);
        }
        storage_continue(recovery->storage);
        return;
    }
    if (result < 0 && recovery->what != NULL) {
        recovery_fail_io(recovery, result, recovery->what, recovery->name.text);
        return;
    }
    recovery->result = result;
    recovery->step(recovery);
}

static void on_op_done(struct io_file_op *op, int64_t result)
{
    recovery_op_done(CONTAINER_OF(op, struct storage_recovery, op), result);
}

void recovery_fail(struct storage_recovery *recovery, int err, const char *format, ...)
{
    struct storage *storage = recovery->storage;
    va_list arguments;
    va_start(arguments, format);
    /* clang-tidy 14 sees va_start only in the first of several files that it is given. */
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized) */
    int size = vsnprintf(storage->sentence, sizeof storage->sentence, format, arguments);
    va_end(arguments);
    if (err == KV_ERR_DAMAGED && recovery->unreadable[0] != '\0' && size >= 0 &&
        (size_t)size < sizeof storage->sentence) {
        /* The next start may be able to read the file. */
        err = KV_ERR_IO;
        (void)snprintf(storage->sentence + size, sizeof storage->sentence - (size_t)size, "; %s",
                       recovery->unreadable);
    }
    storage_opened(storage, err);
}

void recovery_fail_version(struct storage_recovery *recovery, const char *name)
{
    recovery_fail(
        recovery, KV_ERR_VERSION,
        "%s/%s: this version does not support the file's format; run the version that wrote it",
        recovery->storage->path, name);
}

void recovery_fail_io(struct storage_recovery *recovery, int64_t result, const char *what,
                      const char *name)
{
    const char *directory = recovery->storage->path;
    char *path =
        name[0] == '\0' ? memory_copy_string(directory) : storage_path(recovery->storage, name);
    char owner[SENTENCE_SIZE / 2];
    io_explain_refusal(result, directory, path, owner, sizeof owner);
    recovery_fail(recovery, storage_io_error(result), "%s: %s failed: %s%s", path, what,
                  io_error_sentence(result), owner);
    free(path);
}

void recovery_log_is_lost(struct storage_recovery *recovery, const char *format, ...)
{
    struct storage *storage = recovery->storage;
    char what[SENTENCE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    /* As in recovery_fail. */
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized) */
    (void)vsnprintf(what, sizeof what, format, arguments);
    va_end(arguments);
    if (!storage->may_repair) {
        recovery_fail(
            recovery, KV_ERR_DAMAGED,
            "%s; nothing was changed; if the cluster has other servers, start this server with "
            "--join and the address of one of them to repair it; otherwise restore a backup",
            what);
        return;
    }
    if (recovery->repaired) {
        recovery_fail(recovery, KV_ERR_DAMAGED, "%s; nothing was changed; " REPAIR, what);
        return;
    }
    TRACE(storage->trace, TRACE_WARN, "%s", what);
    recovery_loss_bound_start(recovery);
}

void recovery_list_files(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    io_list(storage->io, recovery_begin(recovery, listed, "listing the directory", ""),
            storage->path, &recovery->dir.names);
}

struct storage_recovery *recovery_new(struct storage *storage)
{
    struct storage_recovery *recovery = memory_new(1, sizeof *recovery);
    recovery->storage = storage;
    storage->recovery = recovery;
    return recovery;
}

/* ---- VOTE ---- */

void recovery_fail_vote(struct storage_recovery *recovery, uint64_t record, const char *name)
{
    recovery_fail(recovery, KV_ERR_DAMAGED,
                  "%s/VOTE: damaged: it holds record %" PRIu64 ", but %s refers to record %" PRIu64
                  "; this server may have lost a vote; " REPAIR,
                  recovery->storage->path, recovery->dir.vote.sequence, name, record);
}

/* Gives the votes that were found to the storage. */
static void take_votes(struct storage_recovery *recovery)
{
    const struct vote_copies *copies = &recovery->dir.votes;
    struct vote_file *vote = &recovery->storage->vote;
    vote->file = recovery->file;
    recovery->file = NULL;
    vote->slot = (unsigned)copies->newest;
    vote->wide = copies->file_size > VOTE_FILE_SIZE;
    vote->newest = recovery->dir.vote;
    vote->wanted = recovery->dir.vote;
    /* Log batches must not mention the newer of two equal records: if its slot is damaged later,
     * VOTE holds only the older one. */
    vote->content = copies->at[copies->echoed ? copies->newest ^ 1 : copies->newest].sequence;
    vote->echo_wanted = !copies->echoed;
}

static void vote_read(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    struct slice file = slice_of(recovery->bytes.data, (size_t)recovery->result);
    if (recovery->read.error != 0 && file.size > VOTE_FILE_SIZE_MAX) {
        file.size = VOTE_FILE_SIZE_MAX; /* Unreadable pages were filled beyond the file's end. */
    }
    int err = data_dir_take_votes(&recovery->dir, file);
    if (err == KV_ERR_VERSION) {
        recovery_fail_version(recovery, "VOTE");
        return;
    }
    if (err != 0) {
        recovery_fail(recovery, KV_ERR_DAMAGED,
                      "%s/VOTE: damaged: neither of its two copies (at offsets 0 and %" PRIu64
                      ") is intact; this server's votes are unknown, so it must not rejoin the "
                      "cluster: leave it stopped; the other servers continue without it",
                      storage->path, vote_slot_offset(1, file.size));
        return;
    }
    take_votes(recovery);
    if (recovery->dir.vote.outdated && !storage->takes_outdated) {
        recovery_fail(recovery, KV_ERR_OUTDATED,
                      "%s: a leader found that this directory is an outdated copy, which lacks "
                      "writes that this server acknowledged; replace this server with a new one "
                      "(`kvapp client member replace`)",
                      storage->path);
    } else if (recovery->dir.vote.quarantine != 0) {
        quarantine_resume(recovery);
    } else if (data_dir_lacks_log(&recovery->dir)) {
        recovery_log_is_lost(recovery,
                             "%s: the log is missing: VOTE refers to batch %" PRIu64
                             ", but there is no log-* file",
                             storage->path, recovery->dir.vote.synced_sequence);
    } else {
        recovery_snapshot_start(recovery);
    }
}

static void vote_synced(struct storage_recovery *recovery)
{
    io_forget(recovery->storage->io, recovery->file);
    buf_clear(&recovery->bytes);
    uint8_t *bytes = buf_extend(&recovery->bytes, VOTE_FILE_SIZE_MAX + 1);
    recovery_read(recovery, vote_read, "VOTE", 0, bytes, VOTE_FILE_SIZE_MAX + 1);
}

static void vote_opened(struct storage_recovery *recovery)
{
    recovery->file = recovery->op.file;
    recovery_sync(recovery, vote_synced, "VOTE");
}

/* ---- IDENTITY ---- */

static void check_files(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    const bool has_log = data_dir_has_state(&recovery->dir);
    if (!recovery->dir.has_identity && recovery->dir.replacement != NULL) {
        recovery_fail(recovery, KV_ERR_DAMAGED,
                      "%s/%s: `kvapp %s` was interrupted or failed; run the same command again, or "
                      "use another directory",
                      storage->path, recovery->dir.replacement,
                      strncmp(recovery->dir.replacement, "restore", 7) == 0 ? "restore"
                                                                            : "recover");
        return;
    }
    if (!recovery->dir.has_identity && (recovery->dir.has_vote || has_log)) {
        recovery_fail(recovery, KV_ERR_DAMAGED,
                      "%s/IDENTITY is missing, though the directory holds %s; restore the file "
                      "from a copy, or use another directory",
                      storage->path, has_log ? "a log" : "votes");
        return;
    }
    if (!recovery->dir.has_identity && storage->identity.cluster_id == 0) {
        recovery_fail(recovery, KV_ERR_NO_IDENTITY,
                      "%s: the data directory is empty, and cannot be initialized because the "
                      "cluster id is unknown",
                      storage->path);
        return;
    }
    if (!recovery->dir.has_vote && has_log) {
        recovery_fail(recovery, KV_ERR_DAMAGED,
                      "%s/VOTE is missing, though the directory holds a log; this server's votes "
                      "are unknown, so it must not rejoin the cluster: put the file back, or leave "
                      "the server stopped; the other servers continue without it",
                      storage->path);
        return;
    }
    if (!recovery->dir.has_vote) {
        recovery_create(recovery);
        return;
    }
    recovery_open_file(recovery, vote_opened, "VOTE", 0);
}

static void identity_read(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    recovery_close_file(recovery);
    const struct identity *found = &recovery->dir.identity;
    int err = data_dir_take_identity(&recovery->dir,
                                     slice_of(recovery->bytes.data, (size_t)recovery->result));
    if (err == KV_ERR_VERSION) {
        recovery_fail_version(recovery, "IDENTITY");
        return;
    }
    if (err != 0) {
        recovery_fail(recovery, err,
                      "%s/IDENTITY: damaged, so the server that the directory belongs to is "
                      "unknown; restore the file from a copy",
                      storage->path);
        return;
    }
    if (storage->identity.node_id != 0 && found->node_id != storage->identity.node_id) {
        recovery_fail(recovery, KV_ERR_MISMATCH,
                      "%s belongs to node %" PRIu64 " of cluster %016" PRIx64
                      ", but this server is configured as node %" PRIu64
                      "; correct the data directory or the node id",
                      storage->path, found->node_id, found->cluster_id, storage->identity.node_id);
        return;
    }
    storage->identity = *found;
    buf_set(&storage->initial_members, buf_slice(&recovery->dir.initial_members));
    check_files(recovery);
}

static void identity_opened(struct storage_recovery *recovery)
{
    recovery->file = recovery->op.file;
    buf_clear(&recovery->bytes);
    uint8_t *bytes = buf_extend(&recovery->bytes, IDENTITY_SIZE_MAX + 1);
    recovery_read(recovery, identity_read, "IDENTITY", 0, bytes, IDENTITY_SIZE_MAX + 1);
}

/* ---- the directory ---- */

static void listed(struct storage_recovery *recovery)
{
    data_dir_take_names(&recovery->dir);
    recovery->storage->quarantine_newest = recovery->dir.quarantine_newest;
    if (!recovery->dir.has_identity) {
        check_files(recovery);
        return;
    }
    recovery_open_file(recovery, identity_opened, "IDENTITY", IO_OPEN_READ_ONLY);
}

/* Returns the size of the units in which the disk writes, which a power failure destroys as a
 * whole. */
static uint32_t disk_sector_size(const struct storage *storage)
{
    uint32_t told = io_sector_size(storage->io, storage->directory);
    uint32_t size = DISK_SECTOR_SIZE_MIN;
    while (size < told && size < DISK_SECTOR_SIZE_MAX) {
        size *= 2;
    }
    return MUTATION(share_sector) ? SECTOR_SIZE : size;
}

static void directory_opened(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    storage->directory = recovery->op.file;
    storage->sector_size = disk_sector_size(storage);
    recovery_list_files(recovery);
}

static void lock_opened(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    storage->lock = recovery->op.file;
    int locked = io_lock(storage->io, storage->lock);
    if (locked == -EWOULDBLOCK) {
        recovery_fail(recovery, KV_ERR_LOCKED, "another server is using the data directory %s",
                      storage->path);
        return;
    }
    if (locked < 0) {
        recovery_fail_io(recovery, locked, "locking", "LOCK");
        return;
    }
    recovery_open_file(recovery, directory_opened, ".", IO_OPEN_DIRECTORY | IO_OPEN_READ_ONLY);
}

/* ---- making the directory and its parents ---- */

static void parent_synced(struct storage_recovery *recovery)
{
    recovery_close_file(recovery);
    make_next_directory(recovery);
}

static void parent_opened(struct storage_recovery *recovery)
{
    recovery->file = recovery->op.file;
    io_sync(recovery->storage->io,
            recovery_begin(recovery, parent_synced, "syncing the parent directory", ""),
            recovery->file);
}

static void directory_made(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    if (recovery->result == -EEXIST) {
        make_next_directory(recovery);
        return;
    }
    if (recovery->result < 0) {
        recovery_fail_io(recovery, recovery->result, "creating the directory", "");
        return;
    }
    /* Sync the parent, so that the new directory is as durable as the data in it. */
    struct io_file_op *op =
        recovery_begin(recovery, parent_opened, "opening the parent directory", "");
    recovery->opens = true;
    size_t parent = recovery->path_at;
    while (parent > 0 && storage->path[parent - 1] != '/') {
        parent--;
    }
    char *path = memory_copy_string(parent == 0 ? "." : storage->path);
    path[parent == 0 ? 1 : parent] = '\0';
    io_open(storage->io, op, path, IO_OPEN_DIRECTORY | IO_OPEN_READ_ONLY);
    free(path);
}

static void make_next_directory(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    char *path = storage->path;
    size_t at = recovery->path_at;
    while (path[at] == '/') {
        at++;
    }
    if (path[at] == '\0') {
        recovery_open_file(recovery, lock_opened, "LOCK", IO_OPEN_CREATE);
        return;
    }
    while (path[at] != '/' && path[at] != '\0') {
        at++;
    }
    recovery->path_at = at;
    struct io_file_op *op = recovery_begin(recovery, directory_made, NULL, "");
    const char behind = path[at];
    path[at] = '\0';
    io_make_directory(storage->io, op, path);
    path[at] = behind;
}

void recovery_start(struct storage *storage)
{
    make_next_directory(recovery_new(storage));
}
