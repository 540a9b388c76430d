/*
 * Finds the loss bound of a damaged log: the highest index that any of its entries can have had.
 * Scans all readable data for batch headers, skipping over any damage.
 *
 * The newest batch is at the end of the log. So the highest index in any batch is the bound, if the
 * newest batch is among those that were found. There is no bound when that is uncertain:
 *
 *     a segment is missing, or its header (with the salt of its batches) is damaged
 *     VOTE records a newer batch
 *     there is any data after the newest batch that was found: a torn batch was never acknowledged,
 *     but a damaged one may look like it, and so may the old content of a recycled segment
 */
#include "log/recovery.h"

static void open_next(struct storage_recovery *recovery);

static void end(struct storage_recovery *recovery)
{
    bool found = !recovery->bound_is_partial && !recovery->bound_has_remains &&
                 recovery->dir.segment_count > 0 &&
                 recovery->dir.vote.synced_sequence <= recovery->bound_sequence;
    uint64_t last = recovery->bound_last;
    for (size_t i = 0; i < recovery->dir.snapshot_count; i++) {
        const uint64_t index = recovery->dir.snapshots[i].index;
        last = index > last ? index : last;
    }
    recovery_open_without_log(recovery, found ? last : UINT64_MAX);
}

/* Notes the index and sequence of the batch at the position, and steps over it. */
static void take_header(struct storage_recovery *recovery, const struct batch *batch)
{
    uint64_t last = batch->first_index + batch->count - 1;
    recovery->bound_sequence = batch->sequence;
    recovery->bound_last = last > recovery->bound_last ? last : recovery->bound_last;
    recovery->bound_has_remains = false;
    recovery->log.position += batch_disk_size(batch);
}

static void find_headers(struct storage_recovery *recovery)
{
    struct log_walk *log = &recovery->log;
    const uint32_t sector_size = log->segment.sector_size;
    while (log->position + sector_size <= log->end) {
        const uint8_t *at = recovery_segment_bytes(log, sector_size);
        if (at == NULL) {
            return;
        }
        struct batch batch;
        if (batch_decode(at, segment_place(&log->segment, log->position), &batch) != 0 ||
            batch.segment != recovery->number) {
            recovery->bound_has_remains =
                recovery->bound_has_remains ||
                slice_first_nonzero(slice_of(at, sector_size)) < sector_size;
            log->position += sector_size;
        } else if (batch.vote_sequence > recovery->dir.vote.sequence) {
            recovery_fail_vote(recovery, batch.vote_sequence, recovery->segment_file.text);
            return;
        } else {
            take_header(recovery, &batch);
        }
    }
    open_next(recovery);
}

static void on_segment_entered(struct storage_recovery *recovery)
{
    recovery->bound_is_partial =
        recovery->bound_is_partial || recovery->file_size < recovery->log.segment.size;
    find_headers(recovery);
}

static void on_segment_damaged(struct storage_recovery *recovery, int, const char *)
{
    recovery->bound_is_partial = true;
    open_next(recovery);
}

static const struct segment_reader reader = {
    .on_entered = on_segment_entered,
    .resume = find_headers,
    .on_damaged = on_segment_damaged,
};

static void open_next(struct storage_recovery *recovery)
{
    const struct data_dir *dir = &recovery->dir;
    if (recovery->segment_at < dir->segment_count) {
        recovery_open_segment(recovery, dir->segments[recovery->segment_at++], &reader);
    } else {
        end(recovery);
    }
}

void recovery_loss_bound_start(struct storage_recovery *recovery)
{
    recovery_close_tail(recovery);
    recovery->segment_at = recovery->dir.log_begin;
    recovery->bound_is_partial = data_dir_missing_segment(&recovery->dir) != 0;
    open_next(recovery);
}
