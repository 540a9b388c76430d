#include "log/log_walk.h"

#include "base/mutation.h"
#include "kvapp/err.h"

void log_walk_init(struct log_walk *walk, uint64_t first_segment,
                   const uint8_t *(*bytes)(struct log_walk *walk, uint64_t size))
{
    *walk = (struct log_walk){
        .bytes = bytes,
        .first_segment = first_segment,
        .expected = first_segment == 1 ? 1 : 0,
    };
}

void log_walk_enter(struct log_walk *walk, const struct segment *segment, uint64_t size)
{
    uint64_t end = size < segment->size ? size : segment->size;
    walk->segment = *segment;
    walk->end = end / segment->sector_size * segment->sector_size;
    walk->position = segment->sector_size;
    walk->stray_begin = 0;
    walk->stray_end = 0;
}

static enum log_event open_gap(struct log_walk *walk, bool has_header)
{
    walk->gap = (struct log_gap){
        .open = true,
        .has_header = has_header,
        .segment = walk->segment,
        .offset = walk->position,
    };
    return LOG_GAP;
}

/* Whether decoding walk->batch gave no error, and the batch belongs to this segment and fits into
 * it. */
static bool is_batch(const struct log_walk *walk, int err)
{
    return err == 0 && walk->batch.segment == walk->segment.number &&
           batch_disk_size(&walk->batch) <= walk->end - walk->position;
}

/*
 * Whether the missing batch may stand here, at the beginning of the segment behind the gap. The log
 * continues there when the previous segment is full, or when a start found that the disk's sectors
 * are larger than those of the previous segment. Such a start does not overwrite a torn tail.
 */
static bool may_continue(const struct log_walk *walk)
{
    return walk->expected != 0 && walk->segment.number == walk->gap.segment.number + 1 &&
           walk->position == walk->segment.sector_size;
}

/* Steps over a sector that holds no batch. */
static void skip_sector(struct log_walk *walk, const uint8_t *at)
{
    const uint32_t sector_size = walk->segment.sector_size;
    size_t stray = slice_first_nonzero(slice_of(at, sector_size));
    if (stray < sector_size && walk->gap.open && !walk->segment.recycled) {
        walk->stray_begin = walk->stray_begin == 0 ? walk->position + stray : walk->stray_begin;
        walk->stray_end = walk->position + sector_size;
    }
    walk->position += sector_size;
}

/* Reads the entries of walk->batch, whose header is at the position. If they are damaged, a gap
 * begins here. */
static enum log_event read_batch(struct log_walk *walk)
{
    const uint8_t *at = walk->bytes(walk, batch_disk_size(&walk->batch));
    if (at == NULL) {
        return LOG_NO_BYTES;
    }
    walk->entries = slice_of(at + BATCH_HEADER_SIZE, walk->batch.size);
    if (batch_check(&walk->batch, walk->entries) != 0) {
        walk->expected = walk->batch.sequence;
        walk->resyncs = false;
        return open_gap(walk, true);
    }
    return LOG_BATCH;
}

enum log_event log_walk_next(struct log_walk *walk)
{
    const uint32_t sector_size = walk->segment.sector_size;
    while (walk->position + sector_size <= walk->end) {
        const uint8_t *at = walk->bytes(walk, sector_size);
        if (at == NULL) {
            return LOG_NO_BYTES;
        }
        int err = batch_decode(at, segment_place(&walk->segment, walk->position), &walk->batch);
        bool found = is_batch(walk, err);
        bool is_next = found && (walk->expected == 0 || walk->batch.sequence == walk->expected);
        if (err == KV_ERR_VERSION && (!walk->gap.open || may_continue(walk))) {
            return LOG_UNKNOWN_VERSION;
        }
        if (!walk->gap.open && (is_next || (walk->resyncs && found))) {
            return read_batch(walk);
        }
        if (!walk->gap.open && !walk->resyncs) {
            return open_gap(walk, false);
        }
        if (walk->gap.open && is_next && may_continue(walk)) {
            walk->gap.open = false;
            return LOG_GAP_CLOSED;
        }
        if (walk->gap.open && err == 0 && walk->batch.sequence > walk->expected &&
            !MUTATION(damage_as_tail)) {
            return LOG_LATER_BATCH;
        }
        skip_sector(walk, at);
    }
    return walk->gap.open || walk->resyncs ? LOG_SEGMENT_END : open_gap(walk, false);
}

void log_walk_skip_batch(struct log_walk *walk)
{
    walk->position += batch_disk_size(&walk->batch);
    walk->expected = walk->batch.sequence + 1;
    walk->resyncs = false;
}

enum log_order log_walk_place_batch(struct log_walk *walk, struct log_terms *terms)
{
    const struct batch *batch = &walk->batch;
    const uint64_t first = batch->first_index;
    /* A compacted log may begin anywhere, even below the index that it seemed to begin with: such a
     * batch replaces entries whose predecessors are gone. A complete log begins with entry 1. */
    bool compacted = walk->first_segment > 1 && !walk->was_reset;
    if (batch->reset || (compacted && (!walk->has_first || first <= terms->base.index))) {
        log_terms_reset(terms, (struct log_position){first - 1, batch->previous_term});
        walk->has_first = true;
        walk->was_reset = walk->was_reset || batch->reset;
        return LOG_BEGINS;
    }
    if (first <= terms->base.index || first > terms->last + 1 ||
        log_terms_at(terms, first - 1) != batch->previous_term) {
        return LOG_DISAGREES;
    }
    log_terms_truncate(terms, first);
    walk->has_first = true;
    return LOG_CONTINUES;
}

bool log_walk_lacks_synced(const struct log_walk *walk, uint64_t synced_sequence)
{
    return walk->expected == 0 || (synced_sequence >= walk->expected && !MUTATION(damage_as_tail));
}
