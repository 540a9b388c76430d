/*
 * Opens and closes the storage, and decides what comes next whenever one of its parts has completed
 * something.
 *
 *     flush        ┬─► log batch ─► log batch ─► ... until the last flushed entry ─┬─► stored
 *                  └─► vote slot, if the vote has changed ─────────────────────────┘
 *     end marker   ──► empty log batch ─► vote slot that records it as synced
 *
 * Everything that is flushed while a flush is active belongs to the next one.
 */
#include "log/storage.h"

#include "base/histogram.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "log/recovery.h"
#include "log/storage_internal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static void on_later(struct io_timer *timer);

/* ---- helpers ---- */

char *storage_path(const struct storage *storage, const char *name)
{
    size_t size = strlen(storage->path) + 1 + strlen(name) + 1;
    char *path = memory_new(1, size);
    (void)snprintf(path, size, "%s/%s", storage->path, name);
    return path;
}

void storage_open_file(const struct storage *storage, struct io_file_op *op, const char *name,
                       unsigned flags)
{
    char *path = storage_path(storage, name);
    io_open(storage->io, op, path, flags);
    free(path);
}

void storage_rename_file(const struct storage *storage, struct io_file_op *op, const char *from,
                         const char *to)
{
    char *path = storage_path(storage, from);
    char *path_to = storage_path(storage, to);
    io_rename(storage->io, op, path, path_to);
    free(path);
    free(path_to);
}

void storage_unlink_file(const struct storage *storage, struct io_file_op *op, const char *name)
{
    char *path = storage_path(storage, name);
    io_unlink(storage->io, op, path);
    free(path);
}

int storage_io_error(int64_t result)
{
    CHECK(result < 0);
    if (result == -ENOMEM) {
        memory_exhausted("kernel memory for file I/O"); /* not the fault of the disk */
    }
    return result == -ENOSPC || result == -EDQUOT ? KV_ERR_FULL : KV_ERR_IO;
}

void storage_fail(struct storage *storage, int64_t result, const char *what, const char *file)
{
    if (storage->error != 0) {
        return;
    }
    storage->error = storage_io_error(result);
    (void)snprintf(storage->sentence, sizeof storage->sentence,
                   "%s/%s: %s failed: %s; nothing more will be written to this data directory",
                   storage->path, file, what, io_error_sentence(result));
}

/* ---- segment layout ---- */

void storage_segment_init(const struct storage *storage, struct segment *segment)
{
    uint32_t sector_size = storage->sector_layout ? storage->sector_size : SECTOR_SIZE;
    uint64_t size = round_up_to(storage->segment_size, sector_size);
    uint64_t size_min = (uint64_t)SEGMENT_SECTORS_MIN * sector_size;
    *segment = (struct segment){
        .size = storage->sector_layout && size < size_min ? size_min : size,
        .sector_size = sector_size,
        .sector_layout = storage->sector_layout,
    };
}

bool storage_needs_larger_sectors(const struct storage *storage, const struct segment *segment)
{
    return storage->sector_layout &&
           (!segment->sector_layout || segment->sector_size < storage->sector_size);
}

void storage_use_sector_layout(struct storage *storage)
{
    if (storage->sector_layout) {
        return;
    }
    storage->sector_layout = true;
    if (storage->state == STORAGE_OPEN && storage->error == 0) {
        vote_widen(&storage->vote);
        segment_prealloc_continue(&storage->prealloc);
    }
}

/* ---- the in-use mark ---- */

static void store_vote(struct storage *storage)
{
    if (storage->error == 0) {
        (void)vote_store(&storage->vote);
    }
}

/* A copy keeps the mark of its original, so that the next start recognizes it too. */
static void mark_in_use(struct storage *storage)
{
    const struct io_file_id file = io_file_id(storage->io, storage->vote.file);
    struct vote *vote = &storage->vote.wanted;
    storage->is_copy = vote_is_copied(vote, file) && !MUTATION(trust_copy);
    if (!storage->is_copy) {
        vote->in_use = file;
        store_vote(storage);
    }
}

static void unmark_in_use(struct storage *storage)
{
    struct vote *vote = &storage->vote.wanted;
    if (storage->is_server && !storage->is_copy && vote->in_use.inode != 0) {
        vote->in_use = (struct io_file_id){0};
        store_vote(storage);
    }
}

bool storage_is_copy(const struct storage *storage)
{
    return storage->is_copy;
}

/* ---- opening and closing ---- */

struct storage *storage_open(struct io *io, const struct storage_options *options)
{
    CHECK(options->segment_size >= SEGMENT_SIZE_MIN);
    CHECK(options->handler != NULL);
    struct storage *storage = memory_new(1, sizeof *storage);
    storage->io = io;
    storage->trace = options->trace;
    storage->handler = options->handler;
    storage->context = options->context;
    storage->path = memory_copy_string(options->path);
    storage->identity = (struct identity){
        .cluster_id = options->cluster_id,
        .node_id = options->node_id,
    };
    buf_append_slice(&storage->initial_members, options->initial_members);
    storage->segment_size = sector_round_down(options->segment_size);
    storage->sector_size = DISK_SECTOR_SIZE_MIN;
    storage->may_repair = options->may_repair;
    storage->takes_outdated = options->takes_outdated;
    storage->is_server = options->is_server;
    storage->vote.storage = storage;
    segment_prealloc_init(&storage->prealloc, storage);
    storage->writer.storage = storage;
    storage->writer.durations = histogram_new(HISTOGRAM_COARSE);
    log_terms_reset(&storage->terms, (struct log_position){0, 0});
    snapshot_list_init(&storage->snapshots);
    list_init(&storage->reads);
    cache_init(&storage->cache, options->cache_size, 1);
    io_timer_init(&storage->later, on_later);
    recovery_start(storage);
    return storage;
}

static bool idle(const struct storage *storage)
{
    bool writer_busy = storage->writer.busy && !storage->writer.waiting;
    return !writer_busy && !storage->vote.busy && !storage->prealloc.busy &&
           list_empty(&storage->reads) && !recovery_is_busy(storage->recovery) &&
           !snapshot_list_is_busy(&storage->snapshots);
}

/* Frees everything; no operation may be in flight. */
static void storage_end(struct storage *storage)
{
    const struct storage_handler *handler = storage->handler;
    void *context = storage->context;
    struct io *io = storage->io;
    recovery_free(storage);
    io_file_close(io, storage->writer.file);
    io_file_close(io, storage->writer.next_file);
    io_file_close(io, storage->vote.file);
    io_file_close(io, storage->directory);
    /* Release the lock last, because until then the directory belongs to this server. */
    io_file_close(io, storage->lock);
    segment_prealloc_done(&storage->prealloc);
    cache_done(&storage->cache);
    extents_done(&storage->extents);
    segments_done(&storage->segments);
    log_terms_done(&storage->terms);
    payload_list_done(&storage->memberships);
    payload_list_done(&storage->decisions);
    snapshot_list_done(&storage->snapshots);
    buf_done(&storage->initial_members);
    free(storage->writer.durations);
    free(storage->path);
    free(storage);
    handler->on_closed(context);
}

void storage_close(struct storage *storage)
{
    CHECK(storage->state != STORAGE_CLOSING);
    CHECK(storage->state != STORAGE_ENDING);
    bool open = storage->state == STORAGE_OPEN && storage->error == 0 && !storage->awaits_leader;
    storage->state = open ? STORAGE_CLOSING : STORAGE_ENDING;
    storage->prealloc.stopped = !open;
    if (open && storage->prealloc.full) {
        segment_prealloc_retry(&storage->prealloc);
    }
    io_timer_set(storage->io, &storage->later, 0);
}

/* Ends storage_quarantine. With err 0 the log was moved away, and writing begins. */
static void end_quarantine(struct storage *storage, int err)
{
    storage->quarantining = false;
    storage->error = err;
    storage->awaits_leader = err != 0;
    storage_continue(storage);
}

void storage_opened(struct storage *storage, int err)
{
    recovery_free(storage);
    if (storage->quarantining) {
        end_quarantine(storage, err);
        return;
    }
    CHECK(storage->state == STORAGE_OPENING);
    if (err != 0) {
        storage->error = err;
        storage->state = STORAGE_REFUSED;
        storage->handler->on_opened(storage->context, err, storage->sentence);
        return;
    }
    storage->state = STORAGE_OPEN;
    vote_widen(&storage->vote);
    if (storage->is_server) {
        mark_in_use(storage);
    }
    vote_continue(&storage->vote);
    segment_prealloc_continue(&storage->prealloc);
    storage->handler->on_opened(storage->context, 0, "");
}

void storage_quarantine(struct storage *storage)
{
    if (storage->awaits_leader && !storage->quarantining && storage->error == 0) {
        storage->quarantining = true;
        log_quarantine_start(storage);
    }
}

bool storage_is_unreadable(const struct storage *storage)
{
    return storage->awaits_leader && storage->unreadable;
}

/* Returns the last record that this process writes to VOTE; the caller changes it. */
static struct vote *last_vote(struct storage *storage)
{
    struct vote *vote = &storage->vote.wanted;
    vote->term = storage->staged_vote.term;
    vote->voted_for = storage->staged_vote.voted_for;
    return vote;
}

void storage_repaired(struct storage *storage)
{
    if (storage->is_copy) {
        storage->is_copy = false;
        storage->vote.wanted.in_use = io_file_id(storage->io, storage->vote.file);
    }
    storage->vote.wanted.lost_until = 0;
    storage->vote.wanted.lost_term = 0;
    store_vote(storage);
}

void storage_mark_outdated(struct storage *storage)
{
    last_vote(storage)->outdated = true;
    store_vote(storage);
}

void storage_mark_diverged(struct storage *storage)
{
    vote_lose_log(last_vote(storage), storage->terms.last, storage->quarantine_newest + 1);
    store_vote(storage);
}

/* ---- flushes ---- */

static void report(struct storage *storage, uint64_t ticket)
{
    if (ticket > storage->ticket_done) {
        storage->ticket_done = ticket;
        storage->handler->on_stored(storage->context, ticket);
    }
}

static bool log_needs_write(const struct storage *storage, uint64_t last)
{
    return last > storage->synced_last || storage->disk_last > storage->synced_last ||
           storage->reset_staged;
}

/* Starts the next write of the flush; returns true when all is written. */
static bool flush_advance(struct storage *storage)
{
    struct flush *flush = &storage->flush;
    if (storage->writer.busy) {
        return false;
    }
    if (flush->end_marker && flush->vote_generation == 0) {
        flush->vote_generation = vote_store(&storage->vote);
    } else if (!flush->end_marker && log_needs_write(storage, flush->last)) {
        writer_write(&storage->writer, flush->last);
        return false;
    }
    return storage->vote.generation_done >= flush->vote_generation;
}

void storage_write_flushed(struct storage *storage)
{
    CHECK(!storage->flush.active);
    storage->flush = (struct flush){
        .active = true,
        .ticket = storage->ticket,
        .last = storage->flushed_last,
    };
    if (storage->vote_flushed) {
        storage->vote_flushed = false;
        storage->flush.vote_generation = vote_store(&storage->vote);
    }
    if (log_needs_write(storage, storage->flush.last)) {
        writer_write(&storage->writer, storage->flush.last);
    } else if (storage->flush.vote_generation == 0) {
        /* There is nothing to write. Report the ticket from io_run all the same. */
        io_timer_set(storage->io, &storage->later, 0);
    }
}

void storage_write_end_marker(struct storage *storage)
{
    CHECK(!storage->flush.active);
    storage->flush = (struct flush){
        .active = true,
        .end_marker = true,
        .ticket = storage->ticket,
        .last = storage->flushed_last,
    };
    writer_write_end_marker(&storage->writer);
}

/* Whether VOTE records that the newest log batch was synced. */
static bool has_end_marker(const struct storage *storage)
{
    return storage->vote.newest.synced_sequence >= storage->writer.sequence;
}

bool storage_waits_for_space(const struct storage *storage)
{
    return storage->writer.waiting && storage->prealloc.full && !storage->prealloc.busy;
}

/* Writes an end marker if there is none, and ends when no operation is in flight. */
static void close_advance(struct storage *storage)
{
    bool writable = storage->state == STORAGE_CLOSING && storage->error == 0;
    if (writable && !storage->flush.active && !has_end_marker(storage)) {
        storage_write_end_marker(storage);
    }
    if (writable && storage->flush.active && !storage_waits_for_space(storage)) {
        return;
    }
    /* What waits for disk space was not reported as stored, so it can be dropped. */
    storage->prealloc.stopped = true;
    if (writable) {
        unmark_in_use(storage);
        vote_continue(&storage->vote);
    }
    if (!idle(storage)) {
        return;
    }
    storage->state = STORAGE_ENDING;
    /* Free the storage later, because its parts may still be on the stack. */
    io_timer_set(storage->io, &storage->later, 0);
}

/* Ends the recovery when its end marker is written. */
static void recovery_advance(struct storage *storage)
{
    if (storage->error != 0) {
        storage_opened(storage, storage->error);
    } else if (storage->flush.active && flush_advance(storage)) {
        storage->flush.active = false;
        storage_opened(storage, 0);
    }
}

/* Recycles the first segments once VOTE records that they are not needed. */
static void recycle_segments(struct storage *storage)
{
    uint64_t first = storage->vote.newest.first_segment;
    if (storage->segments.count == 0 || storage->segments.at[0].number >= first) {
        return;
    }
    uint64_t lowest = storage->segments.at[0].number;
    extents_remove_below(&storage->extents, first);
    segments_remove_below(&storage->segments, first);
    uint64_t left =
        storage->extents.count == 0 ? storage->synced_last + 1 : storage->extents.at[0].first;
    if (left > storage->terms.base.index + 1) {
        log_terms_compact(&storage->terms, left - 1);
    }
    segment_prealloc_recycle(&storage->prealloc, lowest, first);
}

static void report_failure(struct storage *storage)
{
    storage->flush.active = false;
    if (!storage->failure_reported) {
        storage->failure_reported = true;
        storage->handler->on_failed(storage->context, storage->error, storage->sentence);
    }
    if (storage->state == STORAGE_CLOSING) {
        close_advance(storage);
    }
}

void storage_continue(struct storage *storage)
{
    if (storage->state == STORAGE_OPENING) {
        recovery_advance(storage);
        return;
    }
    if (storage->state == STORAGE_REFUSED) {
        return;
    }
    if (storage->state == STORAGE_ENDING) {
        if (idle(storage)) {
            io_timer_set(storage->io, &storage->later, 0);
        }
        return;
    }
    if (storage->error != 0) {
        report_failure(storage);
        return;
    }
    storage_compact_continue(storage);
    recycle_segments(storage);
    segment_prealloc_continue(&storage->prealloc);
    if (storage->flush.active && flush_advance(storage)) {
        storage->flush.active = false;
        report(storage, storage->flush.ticket);
    }
    /* The callback may have flushed again, and so have started a flush. */
    if (!storage->flush.active && !storage->awaits_leader &&
        storage->ticket > storage->flush.ticket) {
        storage_write_flushed(storage);
    }
    if (storage->state == STORAGE_CLOSING) {
        close_advance(storage);
    }
}

static void on_later(struct io_timer *timer)
{
    struct storage *storage = CONTAINER_OF(timer, struct storage, later);
    if (storage->state == STORAGE_ENDING && idle(storage)) {
        storage_end(storage);
        return;
    }
    storage_continue(storage);
}
