/*
 * Chooses the snapshot to load, and checks that the log is consistent with it.
 *
 *     newest file ─► verify every byte ──whole──► chosen ─► read the log ─► compare them ─► finish
 *          ▲                └──damaged──┐
 *          └──── the one before it ◄────┘
 *
 * A damaged snapshot is renamed (recovery_finish.c) only when the log can replace it: the log
 * begins no later than right after the chosen snapshot, and holds the damaged one's last entry.
 * Otherwise entries that this server acknowledged are lost (recovery_log_is_lost).
 *
 * The chosen snapshot's last entry is (S, T):
 *
 *     the log holds (S, T), or begins right after it      both stay
 *     the log ends before S, or has another term at S     the log is discarded (see below)
 *     the log begins after S + 1                          entries are missing: the log is lost
 *
 * The log is discarded in two cases: the server crashed between renaming a received snapshot and
 * resetting the log, or its disk lagged behind what the other servers had stored.
 */
#include "log/recovery.h"
#include "log/storage_internal.h"

#include <inttypes.h>
#include <stdio.h>

static void verify_next(struct storage_recovery *recovery);

/* ---- choosing ---- */

static void note_damage(struct storage_recovery *recovery, const char *name)
{
    const struct snapshot_walk *walk = &recovery->walk;
    TRACE(recovery->storage->trace, TRACE_WARN, "%s/%s: damaged at offset %" PRIu64 ": %s",
          recovery->storage->path, name, walk->offset, walk->what);
    if (walk->io_result < 0 && recovery->unreadable[0] == '\0') {
        (void)snprintf(recovery->unreadable, sizeof recovery->unreadable, "%s cannot be read: %s",
                       name, io_error_sentence(walk->io_result));
    }
}

/* Gives the chosen snapshot to the storage. */
static void take_snapshot(struct storage_recovery *recovery)
{
    const struct data_snapshot *chosen = data_dir_snapshot(&recovery->dir);
    struct snapshot_list *snapshots = &recovery->storage->snapshots;
    snapshots->newest = chosen->walk.header;
    snapshots->newest_size = chosen->walk.size;
    buf_append_slice(&snapshots->membership, buf_slice(&chosen->walk.membership));
    snapshots->older = recovery->snapshot_at == 0 ? 0 : chosen[-1].index;
    snapshots->older_size = snapshots->newest_size;
    recovery_log_start(recovery);
}

/* Continues after the complete file was read, or after the error walk->err. */
static void verified(struct storage_recovery *recovery)
{
    const int err = recovery->walk.err;
    const struct file_name name = snapshot_name(recovery->walk.index);
    if (err == KV_ERR_IO) {
        recovery_fail_io(recovery, recovery->walk.io_result, "reading", name.text);
        return;
    }
    if (err == KV_ERR_VERSION) {
        recovery_fail_version(recovery, name.text);
        return;
    }
    if (err != 0) {
        note_damage(recovery, name.text);
    }
    data_dir_take_snapshot(&recovery->dir, recovery->snapshot_at, &recovery->walk);
    if (err != 0) {
        verify_next(recovery);
    } else {
        take_snapshot(recovery);
    }
}

static void verify(struct storage_recovery *recovery)
{
    struct snapshot_walk *walk = &recovery->walk;
    enum snapshot_step step = SNAPSHOT_CHUNK;
    while (step == SNAPSHOT_CHUNK) {
        step = snapshot_walk_step(walk);
    }
    if (step != SNAPSHOT_WAIT) {
        verified(recovery);
    }
}

static void on_walk_ready(struct snapshot_walk *walk)
{
    struct storage_recovery *recovery = CONTAINER_OF(walk, struct storage_recovery, walk);
    if (recovery->storage->state != STORAGE_OPENING) {
        storage_continue(recovery->storage);
        return;
    }
    verify(recovery);
}

static void verify_next(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    if (recovery->snapshot_at == 0) {
        recovery_log_start(recovery);
        return;
    }
    uint64_t index = recovery->dir.snapshots[--recovery->snapshot_at].index;
    snapshot_walk_init(&recovery->walk, storage->io,
                       storage_path(storage, snapshot_name(index).text),
                       storage->identity.cluster_id, on_walk_ready);
    recovery->walk.index = index;
    recovery->walk.milestones =
        (struct milestones){.trace = storage->trace, .task = "verifying the snapshot"};
    verify(recovery);
}

void recovery_snapshot_start(struct storage_recovery *recovery)
{
    recovery->snapshot_at = recovery->dir.snapshot_count;
    verify_next(recovery);
}

/* ---- comparing with the log ---- */

/* Ends the recovery because log and snapshots together lack entries. */
static void refuse_gap(struct storage_recovery *recovery)
{
    const struct log_terms *terms = &recovery->storage->terms;
    const struct data_dir *dir = &recovery->dir;
    const struct data_snapshot *chosen = data_dir_snapshot(dir);
    struct file_name name = {"no snapshot"};
    if (chosen != NULL) {
        name = snapshot_name(chosen->index);
    }
    if (dir->snapshot_chosen < dir->snapshot_count) {
        const struct data_snapshot *damaged = &dir->snapshots[dir->snapshot_count - 1];
        recovery_log_is_lost(recovery,
                             "%s: damaged at offset %" PRIu64 ": %s; log entries %" PRIu64
                             " to %" PRIu64 " with %s are not enough to replace it",
                             damaged->walk.path, damaged->walk.offset, damaged->walk.what,
                             terms->base.index + 1, terms->last, name.text);
        return;
    }
    recovery_log_is_lost(recovery,
                         "%s: entries are missing: the log begins in %s with entry %" PRIu64
                         ", but there is %s%s before it",
                         recovery->storage->path, segment_name(dir->vote.first_segment).text,
                         terms->base.index + 1, chosen == NULL ? "" : "only ", name.text);
}

void recovery_snapshot_compare(struct storage_recovery *recovery)
{
    enum snapshot_match match = data_dir_match_log(&recovery->dir, &recovery->storage->terms);
    if (match == SNAPSHOT_MATCHES || match == SNAPSHOT_REPLACES_LOG) {
        recovery->discard = match == SNAPSHOT_REPLACES_LOG;
        recovery_finish_start(recovery);
    } else {
        refuse_gap(recovery);
    }
}
