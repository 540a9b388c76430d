/*
 * The writes that complete a recovery, after all checks have passed: removes leftover files, makes
 * names durable, and overwrites a torn tail.
 *
 * Recovery synced the files before it read them (recovery.h). Their names are synced here, before
 * the storage reports anything that it found in them.
 */
#include "log/recovery.h"

#include "log/storage_internal.h"

#include <errno.h>
#include <stdio.h>

enum { ZEROS_SIZE = 64 * 1024 };

/* ---- the end ---- */

/*
 * Log and vote are written at the same time, so after a crash the log may have a later term than
 * VOTE. The term of the last entry is then this server's term, in which it has not voted. It is
 * written to VOTE before anyone hears of it, because the entry may be truncated, and the term must
 * not fall. Returns whether the term was raised.
 */
static bool raise_term(struct storage *storage)
{
    struct vote *vote = &storage->vote.wanted;
    uint64_t last_term = log_terms_at(&storage->terms, storage->terms.last);
    bool raised = last_term > vote->term;
    if (raised) {
        vote->term = last_term;
        vote->voted_for = 0;
    }
    storage->staged_vote = *vote;
    return raised;
}

/* Gives the writer its position. If the disk's sectors are larger than the segment's, the writer
 * gets no file, and begins with a new segment. */
static void take_tail(struct storage_recovery *recovery)
{
    struct writer *writer = &recovery->storage->writer;
    if (storage_needs_larger_sectors(recovery->storage, &recovery->log.gap.segment)) {
        io_file_close(recovery->storage->io, recovery->tail_file);
    } else {
        writer->file = recovery->tail_file;
    }
    writer->segment = recovery->log.gap.segment;
    writer->offset = recovery->log.gap.offset;
    writer->sequence = recovery->log.expected - 1;
    writer->synced_segment = recovery->log.gap.segment.number;
    if (recovery->file == recovery->tail_file) {
        recovery->file = NULL;
    }
    recovery->tail_file = NULL;
}

/* Completes the recovery, with an end marker if anything has changed since the last one. */
static void finish(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    uint64_t last = storage->cache.next - 1;
    storage->synced_last = last;
    storage->disk_last = last;
    storage->flushed_last = last;
    if (recovery->tail_file != NULL) {
        take_tail(recovery);
    }
    if (recovery->discard) {
        const struct snapshot_header *newest = &storage->snapshots.newest;
        storage_restart_log(storage, newest->index, newest->term);
        payload_list_truncate(&storage->memberships, 0);
        payload_list_truncate(&storage->decisions, 0);
    }
    payload_list_remove_below(&storage->memberships, storage->snapshots.newest.index);
    vote_widen(&storage->vote);
    bool raised = raise_term(storage);
    uint64_t sequence = storage->writer.sequence;
    bool has_end_marker = sequence > 0 && recovery->dir.vote.synced_sequence >= sequence;
    if (has_end_marker && !raised && !recovery->discard && storage->torn_bytes == 0) {
        storage_opened(storage, 0);
        return;
    }
    storage_write_end_marker(storage);
}

/*
 * ---- the torn tail ----
 *
 * A segment that gets no more writes stays as it is, because its sectors may be shared with stored
 * data. The next start reads past the torn tail.
 */

static void zero_next(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    recovery->zeroed += (uint64_t)recovery->result;
    uint64_t left = recovery->tail_torn_end - recovery->zeroed;
    if (left == 0) {
        finish(recovery);
        return;
    }
    buf_clear(&recovery->bytes);
    size_t size = left < ZEROS_SIZE ? (size_t)left : ZEROS_SIZE;
    memset(buf_extend(&recovery->bytes, size), 0, size);
    recovery->part = (struct iovec){.iov_base = recovery->bytes.data, .iov_len = size};
    io_write(storage->io,
             recovery_begin(recovery, zero_next, "writing",
                            segment_name(recovery->log.gap.segment.number).text),
             recovery->tail_file, recovery->zeroed, &recovery->part, 1, IO_WRITE_DURABLE);
}

/* ---- making names durable ---- */

static void directory_synced(struct storage_recovery *recovery)
{
    if (storage_needs_larger_sectors(recovery->storage, &recovery->log.gap.segment)) {
        finish(recovery);
        return;
    }
    recovery->zeroed = recovery->log.gap.offset;
    recovery->result = 0;
    zero_next(recovery);
}

static void spare_opened(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    storage->writer.next_file = recovery->op.file;
    storage->writer.next_segment =
        *segments_find(&storage->segments, recovery->log.gap.segment.number + 1);
    recovery_sync_directory(recovery, directory_synced);
}

/* Continues after all leftovers were removed: opens the preallocated segment, if there is one. */
static void leftovers_gone(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    if (recovery->tail_file == NULL) {
        finish(recovery);
        return;
    }
    if (segments_find(&storage->segments, recovery->log.gap.segment.number + 1) != NULL) {
        recovery_open_file(recovery, spare_opened,
                           segment_name(recovery->log.gap.segment.number + 1).text, 0);
        return;
    }
    recovery_sync_directory(recovery, directory_synced);
}

/* ---- leftovers ---- */

static void unlinked(struct storage_recovery *recovery)
{
    if (recovery->result < 0 && recovery->result != -ENOENT) {
        recovery_fail_io(recovery, recovery->result, "removing a leftover file", "");
        return;
    }
    recovery_finish_start(recovery);
}

static bool is_leftover(const struct storage_recovery *recovery, struct data_file file)
{
    return file.kind == DATA_FILE_UNFINISHED ||
           (file.kind == DATA_FILE_SNAPSHOT && file.number < recovery->storage->snapshots.older) ||
           (file.kind == DATA_FILE_SEGMENT && file.number < recovery->dir.vote.first_segment);
}

/* Whether the log can continue in the segment behind its end, if there is one. */
static bool spare_is_good(const struct storage_recovery *recovery)
{
    const struct storage *storage = recovery->storage;
    const struct segment *spare =
        segments_find(&storage->segments, recovery->log.gap.segment.number + 1);
    return recovery->spare_torn == 0 &&
           (spare == NULL || !storage_needs_larger_sectors(storage, spare));
}

/* Removes segments behind the end of the log, the last one first, so that there is never a gap.
 * Returns true while one is being removed. */
static bool unlink_spare(struct storage_recovery *recovery)
{
    struct segments *segments = &recovery->storage->segments;
    uint64_t keep = recovery->log.gap.segment.number + (spare_is_good(recovery) ? 1 : 0);
    if (recovery->tail_file == NULL || segments->at[segments->count - 1].number <= keep) {
        return false;
    }
    storage_unlink_file(recovery->storage, recovery_begin(recovery, unlinked, NULL, ""),
                        segment_name(segments->at[--segments->count].number).text);
    return true;
}

/* Keeps a damaged snapshot under another name, so that an operator can examine it. */
static void rename_damaged(struct storage_recovery *recovery, const char *name)
{
    struct storage *storage = recovery->storage;
    char to[sizeof(struct file_name)];
    (void)snprintf(to, sizeof to, "%s.damaged", name);
    TRACE(storage->trace, TRACE_WARN, "%s/%s is damaged and was renamed to %s", storage->path, name,
          to);
    storage_rename_file(
        storage, recovery_begin(recovery, recovery_finish_start, "renaming a damaged snapshot", ""),
        name, to);
}

/* Removes or renames the next leftover. Each such operation continues here. */
void recovery_finish_start(struct storage_recovery *recovery)
{
    const char *name;
    recovery->storage->has_facts = recovery->dir.has_facts;
    while ((name = data_dir_next(&recovery->dir.names, &recovery->name_at)) != NULL) {
        const struct data_file file = data_file_of(name);
        if (file.kind == DATA_FILE_SNAPSHOT &&
            file.number > recovery->storage->snapshots.newest.index) {
            rename_damaged(recovery, name);
            return;
        }
        const bool may_be_base = file.kind == DATA_FILE_SNAPSHOT && !recovery->discard;
        if (is_leftover(recovery, file) &&
            !(may_be_base && snapshot_list_adopt(recovery->storage, file.number))) {
            storage_unlink_file(recovery->storage, recovery_begin(recovery, unlinked, NULL, ""),
                                name);
            return;
        }
    }
    if (!unlink_spare(recovery)) {
        leftovers_gone(recovery);
    }
}
