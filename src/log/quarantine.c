/*
 * Moves a damaged log and its snapshots to damaged-N/, so that the peers can send them again.
 *
 *     a leader has replied to a server whose log is lost, see recovery_retry.c
 *          └─► VOTE: lost until, lost term, quarantine N ──┐
 *     a start finds such a VOTE, of an earlier process or  │
 *     of storage_mark_diverged                             │
 *          └───────────────────────────────────────────────┴─► make damaged-N/ ─► move the files
 *          ─► sync both directories ─► VOTE: quarantine 0 ─► write, or continue the startup
 *
 * Nothing is deleted, unless this server had discarded the beginning of its log on a full disk
 * (snapshot_discard.c): then the remains are deleted instead of moved. The loss of the log is
 * durably recorded in VOTE before the first file is moved. After a crash the next start finds the
 * number in VOTE and moves the rest. VOTE is written to both slots each time. If only an older
 * record survived, the next start would find no log and no loss bound.
 *
 * Term and vote stay as they are. The log may have a later term than VOTE, but this server has not
 * voted or acknowledged anything in it, because that waits until VOTE is written.
 */
#include "log/recovery.h"

#include "log/storage_internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- VOTE, both slots ---- */

static void write_slot(struct storage_recovery *recovery, recovery_step *step)
{
    struct vote_file *vote = &recovery->storage->vote;
    recovery->dir.vote.sequence = vote->newest.sequence + 1;
    vote_encode(&recovery->dir.vote, &recovery->storage->identity, vote->bytes);
    recovery->part = (struct iovec){.iov_base = vote->bytes, .iov_len = SECTOR_SIZE};
    io_write(recovery->storage->io, recovery_begin(recovery, step, "writing", "VOTE"), vote->file,
             vote_next_offset(vote), &recovery->part, 1, IO_WRITE_DURABLE);
}

static void slot_written(struct storage_recovery *recovery)
{
    recovery->storage->vote.newest = recovery->dir.vote;
    recovery->storage->vote.slot ^= 1;
}

/* ---- the end: the directory is like one that never had a log ---- */

/* Ends the quarantine of an open storage, which now writes everything that was flushed. */
static void finish_open(struct storage *storage)
{
    struct vote *wanted = &storage->vote.wanted;
    wanted->quarantine = 0;
    wanted->synced_sequence = 0;
    wanted->first_segment = 1;
    storage->vote.content = storage->vote.newest.sequence - 1; /* The newest record is an echo. */
    storage->was_quarantined = true;
    storage_opened(storage, 0);
}

static void end_echoed(struct storage_recovery *recovery)
{
    slot_written(recovery);
    TRACE(recovery->storage->trace, TRACE_WARN,
          "log and snapshots were %s %s/%s; this server will recover them from the other "
          "servers, and does not vote until then",
          recovery->quarantine.text[0] == '\0' ? "discarded to make room in" : "moved to",
          recovery->storage->path, recovery->quarantine.text);
    if (recovery->storage->quarantining) {
        finish_open(recovery->storage);
    } else {
        recovery_restart(recovery->storage, true);
    }
}

static void end_written(struct storage_recovery *recovery)
{
    slot_written(recovery);
    write_slot(recovery, end_echoed);
}

static void names_synced(struct storage_recovery *recovery)
{
    recovery->dir.vote.quarantine = 0;
    recovery->dir.vote.synced_sequence = 0;
    recovery->dir.vote.first_segment = 1;
    write_slot(recovery, end_written);
}

static void quarantine_synced(struct storage_recovery *recovery)
{
    recovery_close_file(recovery);
    recovery_sync_directory(recovery, names_synced);
}

static void quarantine_opened(struct storage_recovery *recovery)
{
    recovery->file = recovery->op.file;
    recovery_sync(recovery, quarantine_synced, recovery->quarantine.text);
}

/* ---- moving ---- */

static void move_next(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    const char *name;
    while ((name = data_dir_next(&recovery->dir.names, &recovery->name_at)) != NULL) {
        if (!data_file_belongs_to_log(name)) {
            continue;
        }
        char to[2 * sizeof(struct file_name)];
        (void)snprintf(to, sizeof to, "%s/%s", recovery->quarantine.text, name);
        storage_rename_file(
            storage,
            recovery_begin(recovery, move_next, "moving a damaged file", recovery->quarantine.text),
            name, to);
        return;
    }
    recovery_open_file(recovery, quarantine_opened, recovery->quarantine.text,
                       IO_OPEN_DIRECTORY | IO_OPEN_READ_ONLY);
}

static void made(struct storage_recovery *recovery)
{
    if (recovery->result < 0 && recovery->result != -EEXIST) {
        recovery_fail_io(recovery, recovery->result, "creating", recovery->quarantine.text);
        return;
    }
    recovery_sync_directory(recovery, move_next);
}

/* ---- deleting the remains of a discarded log ---- */

static void mark_deleted(struct storage_recovery *recovery)
{
    recovery_sync_directory(recovery, names_synced);
}

/* Deletes the mark last, so that a start after a crash continues to delete. */
static void delete_next(struct storage_recovery *recovery)
{
    const char *name;
    while ((name = data_dir_next(&recovery->dir.names, &recovery->name_at)) != NULL) {
        if (data_file_belongs_to_log(name) && strcmp(name, SNAPSHOT_DISCARD_NAME) != 0) {
            storage_unlink_file(recovery->storage,
                                recovery_begin(recovery, delete_next, "removing", name), name);
            return;
        }
    }
    storage_unlink_file(recovery->storage,
                        recovery_begin(recovery, mark_deleted, "removing", SNAPSHOT_DISCARD_NAME),
                        SNAPSHOT_DISCARD_NAME);
}

static bool was_discarded(const struct storage_recovery *recovery)
{
    size_t at = 0;
    const char *name = data_dir_next(&recovery->dir.names, &at);
    while (name != NULL && strcmp(name, SNAPSHOT_DISCARD_NAME) != 0) {
        name = data_dir_next(&recovery->dir.names, &at);
    }
    return name != NULL;
}

void quarantine_resume(struct storage_recovery *recovery)
{
    CHECK(recovery->dir.vote.quarantine != 0);
    if (was_discarded(recovery)) {
        delete_next(recovery);
        return;
    }
    (void)snprintf(recovery->quarantine.text, sizeof recovery->quarantine.text,
                   "damaged-%04" PRIu64, recovery->dir.vote.quarantine);
    char *path = storage_path(recovery->storage, recovery->quarantine.text);
    io_make_directory(recovery->storage->io, recovery_begin(recovery, made, NULL, ""), path);
    free(path);
}

/* ---- the loss, in VOTE ---- */

static void mark_echoed(struct storage_recovery *recovery)
{
    slot_written(recovery);
    quarantine_resume(recovery);
}

static void mark_written(struct storage_recovery *recovery)
{
    slot_written(recovery);
    write_slot(recovery, mark_echoed);
}

static void listed(struct storage_recovery *recovery)
{
    write_slot(recovery, mark_written);
}

void log_quarantine_start(struct storage *storage)
{
    struct storage_recovery *recovery = recovery_new(storage);
    recovery->dir.vote = storage->vote.wanted;
    io_list(storage->io, recovery_begin(recovery, listed, "listing the directory", ""),
            storage->path, &recovery->dir.names);
}
