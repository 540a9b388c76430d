/*
 * Reads the log and decides how it ends, by the rules of log_walk.h.
 *
 * A log that is damaged anywhere is lost (recovery_log_is_lost), because the server would otherwise
 * silently forget entries that it has acknowledged. A torn tail is cut off.
 *
 * Memory: the window of recovery_segment.c, and the cache.
 */
#include "log/recovery.h"

#include "log/storage_internal.h"

#include <inttypes.h>
#include <stdio.h>

static void read_batches(struct storage_recovery *recovery);

/* ---- batches ---- */

/* Adds the current batch to the log in memory. Returns false if it does not fit the entries before
 * it. */
static bool take_batch(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    struct log_walk *log = &recovery->log;
    const struct batch *batch = &log->batch;
    switch (log_walk_place_batch(log, &storage->terms)) {
    case LOG_DISAGREES:
        return false;
    case LOG_BEGINS:
        payload_list_truncate(&storage->memberships, 0);
        payload_list_truncate(&storage->decisions, 0);
        cache_restart(&storage->cache, batch->first_index);
        extents_clear(&storage->extents);
        break;
    case LOG_CONTINUES:
        payload_list_truncate(&storage->memberships, batch->first_index);
        payload_list_truncate(&storage->decisions, batch->first_index);
        cache_truncate(&storage->cache, batch->first_index);
        break;
    }
    extents_batch_begin(&storage->extents, recovery->number, log->position, batch->first_index);
    const uint8_t *at = log->entries.data;
    for (uint32_t i = 0; i < batch->count; i++) {
        size_t size = entry_encoded_size(get_u32(at + ENTRY_SIZE_OFFSET));
        if (!log_terms_append(&storage->terms, get_u64(at + ENTRY_TERM_OFFSET), 1)) {
            return false;
        }
        const uint8_t kind = at[ENTRY_KIND_OFFSET];
        if (kind == ENTRY_MEMBERSHIP || kind == ENTRY_DECISION) {
            payload_list_add(kind == ENTRY_MEMBERSHIP ? &storage->memberships : &storage->decisions,
                             batch->first_index + i,
                             slice_of(at + ENTRY_HEADER_SIZE, size - ENTRY_HEADER_SIZE));
        }
        memcpy(cache_extend(&storage->cache, size), at, size);
        extents_batch_entry(&storage->extents, size);
        at += size;
    }
    extents_batch_end(&storage->extents, log->position + batch_disk_size(batch));
    cache_evict(&storage->cache, storage->cache.next - 1);
    return true;
}

/* Adds the current batch to the log and steps over it. Returns false if the log cannot be used. */
static bool accept_batch(struct storage_recovery *recovery)
{
    struct log_walk *log = &recovery->log;
    if (log->batch.vote_sequence > recovery->dir.vote.sequence) {
        recovery_fail_vote(recovery, log->batch.vote_sequence, recovery->segment_file.text);
        return false;
    }
    if (!take_batch(recovery)) {
        recovery_log_is_lost(recovery,
                             "%s/%s: damaged at offset %" PRIu64
                             ": the batch does not follow the previous batch",
                             recovery->storage->path, recovery->segment_file.text, log->position);
        return false;
    }
    log_walk_skip_batch(log);
    return true;
}

/* ---- the end of the log ---- */

static void lose_batch(struct storage_recovery *recovery, const char *proof)
{
    const struct log_gap *gap = &recovery->log.gap;
    recovery_log_is_lost(
        recovery,
        "%s/%s: damaged at offset %" PRIu64 ": batch %" PRIu64 " of the log, after entry %" PRIu64
        ", cannot be read back, but %s, so it was stored",
        recovery->storage->path, segment_name(gap->segment.number).text, gap->offset,
        recovery->log.expected, recovery->storage->cache.next - 1, proof);
}

static void lose_earlier_batch(struct storage_recovery *recovery)
{
    char proof[128];
    (void)snprintf(proof, sizeof proof, "batch %" PRIu64 " is in %s at offset %" PRIu64,
                   recovery->log.batch.sequence, recovery->segment_file.text,
                   recovery->log.position);
    lose_batch(recovery, proof);
}

static void log_ended(struct storage_recovery *recovery)
{
    struct log_walk *log = &recovery->log;
    if (log_walk_lacks_synced(log, recovery->dir.vote.synced_sequence)) {
        log->expected = log->expected == 0 ? recovery->dir.vote.synced_sequence : log->expected;
        lose_batch(recovery, "VOTE records that it was synced");
        return;
    }
    /* The log seems to end where it cannot be read. After a power failure that may be a torn tail.
     * But if the disk fails only for a while, the batch there was stored. */
    if (recovery->log_is_unreadable && recovery_retry(recovery)) {
        return;
    }
    recovery->storage->torn_bytes =
        recovery->tail_torn_end - log->gap.offset + recovery->spare_torn;
    recovery_snapshot_compare(recovery);
}

/* ---- gaps ---- */

/* Notes the gap as the place where the log seems to end. */
static void gap_opened(struct storage_recovery *recovery)
{
    const struct log_gap *gap = &recovery->log.gap;
    recovery_close_tail(recovery);
    recovery->tail_file = recovery->file;
    recovery->tail_torn_end =
        gap->offset + (gap->has_header ? batch_disk_size(&recovery->log.batch) : 0);
    recovery->spare_torn = 0;
}

/* Counts the bytes that a torn write has left in the segment that was just read. */
static void count_torn(struct storage_recovery *recovery)
{
    const struct log_walk *log = &recovery->log;
    if (recovery->number != log->gap.segment.number) {
        recovery->spare_torn += log->stray_end == 0 ? 0 : log->stray_end - log->segment.sector_size;
    } else if (recovery->tail_torn_end < log->stray_end) {
        recovery->tail_torn_end = log->stray_end;
    }
}

/* ---- segments ---- */

static void on_segment_damaged(struct storage_recovery *recovery, int err, const char *what)
{
    if (err == KV_ERR_VERSION) {
        recovery_fail_version(recovery, recovery->segment_file.text);
    } else {
        recovery_log_is_lost(recovery, "%s/%s: %s", recovery->storage->path,
                             recovery->segment_file.text, what);
    }
}

static void on_segment_entered(struct storage_recovery *recovery)
{
    struct storage *storage = recovery->storage;
    const struct segment *segment = &recovery->log.segment;
    if (recovery->file_size < segment->size) {
        char what[128];
        (void)snprintf(what, sizeof what,
                       "damaged: the file has %" PRIu64 " bytes instead of %" PRIu64,
                       recovery->file_size, segment->size);
        on_segment_damaged(recovery, KV_ERR_DAMAGED, what);
        return;
    }
    segments_push(&storage->segments, segment);
    storage->sector_layout =
        storage->sector_layout ||
        (segment->sector_layout && segment->number == data_dir_last_segment(&recovery->dir));
    read_batches(recovery);
}

static const struct segment_reader reader = {
    .syncs_end = true,
    .on_entered = on_segment_entered,
    .resume = read_batches,
    .on_damaged = on_segment_damaged,
};

static void segment_ended(struct storage_recovery *recovery)
{
    const uint64_t first = recovery->dir.vote.first_segment;
    const uint64_t last = data_dir_last_segment(&recovery->dir);
    milestones_note(&recovery->milestones, io_now_us(recovery->storage->io),
                    recovery->number + 1 - first, last + 1 - first);
    count_torn(recovery);
    if (recovery->number == last) {
        log_ended(recovery);
    } else {
        recovery_open_segment(recovery, recovery->number + 1, &reader);
    }
}

static void read_batches(struct storage_recovery *recovery)
{
    for (;;) {
        switch (log_walk_next(&recovery->log)) {
        case LOG_NO_BYTES:
            return;
        case LOG_BATCH:
            if (!accept_batch(recovery)) {
                return;
            }
            break;
        case LOG_GAP:
            gap_opened(recovery);
            break;
        case LOG_GAP_CLOSED:
            recovery_close_tail(recovery);
            break;
        case LOG_LATER_BATCH:
            lose_earlier_batch(recovery);
            return;
        case LOG_UNKNOWN_VERSION:
            on_segment_damaged(recovery, KV_ERR_VERSION, "");
            return;
        case LOG_SEGMENT_END:
            segment_ended(recovery);
            return;
        }
    }
}

void recovery_log_start(struct storage_recovery *recovery)
{
    log_walk_init(&recovery->log, recovery->dir.vote.first_segment, recovery_segment_bytes);
    if (recovery->dir.segment_count == 0) {
        /* The first start with this directory ended before it had made a segment. */
        recovery_finish_start(recovery);
        return;
    }
    uint64_t missing = data_dir_missing_segment(&recovery->dir);
    if (missing != 0) {
        recovery_log_is_lost(recovery, "%s/%s: this log segment is missing",
                             recovery->storage->path, segment_name(missing).text);
        return;
    }
    recovery->milestones =
        (struct milestones){.trace = recovery->storage->trace, .task = "verifying the log"};
    recovery_open_segment(recovery, recovery->dir.vote.first_segment, &reader);
}
