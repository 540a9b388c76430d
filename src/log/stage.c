/*
 * The calls of storage.h that work in memory: staging, flushing, reading from the cache,
 * compaction. storage.c writes their changes to disk.
 */
#include "base/amounts.h"
#include "log/log_read.h"
#include "log/storage_internal.h"

uint64_t storage_last_index(const struct storage *storage)
{
    return storage->cache.next - 1;
}

/* Returns room for the next entry's encoding. Whenever the entry begins a new block of the cache,
 * frees old blocks. */
static uint8_t *stage(struct storage *storage, size_t size)
{
    CHECK(2 * SECTOR_SIZE + sector_round_up(size) <= storage->segment_size);
    uint8_t *at = cache_extend(&storage->cache, size);
    storage->unwritten += size;
    bool new_block = storage->cache.newest->used == size;
    if (new_block && !storage->writer.has_truncated) {
        cache_evict(&storage->cache, storage->synced_last);
    }
    return at;
}

void storage_append_parts(struct storage *storage, struct entry entry, const struct slice *parts,
                          size_t count)
{
    CHECK(storage->state == STORAGE_OPEN);
    CHECK(entry.index == storage->cache.next);
    CHECK(log_terms_append(&storage->terms, entry.term, 1));
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        size += parts[i].size;
    }
    uint8_t *at = stage(storage, entry_encoded_size(size));
    entry.payload = slice_of(at + ENTRY_HEADER_SIZE, 0);
    for (size_t i = 0; i < count; entry.payload.size += parts[i++].size) {
        slice_copy(at + entry_encoded_size(entry.payload.size), parts[i]);
    }
    entry_encode(&entry, at);
}

void storage_append(struct storage *storage, const struct entry *entry)
{
    storage_append_parts(storage, *entry, &entry->payload, 1);
}

void storage_append_encoded(struct storage *storage, struct slice encoded)
{
    CHECK(storage->state == STORAGE_OPEN);
    CHECK(encoded.size >= ENTRY_HEADER_SIZE);
    CHECK(get_u64(encoded.data + ENTRY_INDEX_OFFSET) == storage->cache.next);
    CHECK(log_terms_append(&storage->terms, get_u64(encoded.data + ENTRY_TERM_OFFSET), 1));
    memcpy(stage(storage, encoded.size), encoded.data, encoded.size);
}

void storage_truncate(struct storage *storage, uint64_t from)
{
    CHECK(storage->state == STORAGE_OPEN);
    CHECK(from > 0);
    CHECK(from < storage->cache.next);
    cache_truncate(&storage->cache, from);
    log_terms_truncate(&storage->terms, from);
    storage->synced_last = least(storage->synced_last, from - 1);
    storage->flushed_last = least(storage->flushed_last, from - 1);
    storage->flush.last = least(storage->flush.last, from - 1);
    writer_truncate(&storage->writer, from);
    log_read_truncate(storage, from);
}

void storage_restart_log(struct storage *storage, uint64_t index, uint64_t term)
{
    cache_restart(&storage->cache, index + 1);
    log_terms_reset(&storage->terms, (struct log_position){index, term});
    extents_clear(&storage->extents);
    storage->synced_last = index;
    storage->flushed_last = index;
    storage->flush.last = index;
    storage->reset_staged = true;
    storage->unwritten = 0;
}

void storage_reset(struct storage *storage, uint64_t index, uint64_t term)
{
    CHECK(storage->state == STORAGE_OPEN);
    CHECK(index == storage->snapshots.newest.index);
    CHECK(term == storage->snapshots.newest.term);
    storage_restart_log(storage, index, term);
    writer_reset(&storage->writer, index);
    log_read_truncate(storage, 1);
}

void storage_vote(struct storage *storage, uint64_t term, uint64_t voted_for)
{
    CHECK(storage->state == STORAGE_OPEN);
    CHECK(term >= storage->staged_vote.term);
    storage->staged_vote.term = term;
    storage->staged_vote.voted_for = voted_for;
    storage->vote_staged = true;
}

void storage_flush(struct storage *storage, uint64_t ticket)
{
    CHECK(storage->state == STORAGE_OPEN);
    CHECK(ticket > storage->ticket);
    if (storage->error != 0) {
        return;
    }
    storage->ticket = ticket;
    storage->flushed_last = storage->cache.next - 1;
    if (storage->vote_staged) {
        storage->vote.wanted.term = storage->staged_vote.term;
        storage->vote.wanted.voted_for = storage->staged_vote.voted_for;
        storage->vote_staged = false;
        storage->vote_flushed = true;
    }
    if (!storage->flush.active && !storage->awaits_leader) {
        storage_write_flushed(storage);
    }
}

bool storage_is_full(const struct storage *storage)
{
    return storage->prealloc.full && storage->writer.next_file == NULL;
}

bool storage_is_preallocating(const struct storage *storage)
{
    return storage->prealloc.busy;
}

uint64_t storage_room(const struct storage *storage)
{
    const struct writer *writer = &storage->writer;
    const uint64_t left = writer->file == NULL ? 0 : writer->segment.size - writer->offset;
    const uint64_t room = left + (writer->next_file == NULL ? 0 : writer->next_segment.size);
    return room > storage->unwritten ? room - storage->unwritten : 0;
}

int storage_get(const struct storage *storage, uint64_t index, struct slice *ret_encoded)
{
    if (index == 0 || index >= storage->cache.next) {
        return KV_ERR_NOT_FOUND;
    }
    if (index < storage->cache.first) {
        return KV_ERR_NOT_CACHED;
    }
    *ret_encoded = cache_entry(&storage->cache, index);
    return 0;
}

struct shared_slice storage_run(const struct storage *storage, uint64_t *index, uint64_t last)
{
    return cache_run(&storage->cache, index, last);
}

void storage_hold(struct storage *storage, uint64_t index)
{
    cache_hold(&storage->cache, index);
}

void storage_release(struct storage *storage)
{
    cache_release(&storage->cache);
}

uint64_t storage_cached_from(const struct storage *storage)
{
    return storage->cache.first;
}

/*
 * Does the part of storage_fit for entries that are only on the disk. Counts whole extents, whose
 * sizes are upper bounds. Returns the last index that surely fits, and subtracts its bytes from
 * *size_left.
 */
static uint64_t fit_on_disk(const struct storage *storage, uint64_t first, uint64_t last,
                            uint64_t *size_left)
{
    uint64_t fit = first;
    for (size_t i = extents_find(&storage->extents, first); i < storage->extents.count; i++) {
        const struct extent *extent = &storage->extents.at[i];
        if (extent->first > last) {
            break;
        }
        if (extent->size > *size_left) {
            *size_left = 0;
            break;
        }
        *size_left -= extent->size;
        fit = extent->end - 1;
    }
    return fit < last ? fit : last;
}

uint64_t storage_fit(const struct storage *storage, uint64_t first, uint64_t last,
                     uint64_t size_max)
{
    CHECK(first > 0);
    CHECK(first <= last);
    uint64_t end = storage->cache.next;
    if (first >= end) {
        return first;
    }
    if (last >= end) {
        last = end - 1;
    }
    uint64_t size_left = size_max;
    uint64_t next = first;
    if (first < storage->cache.first) {
        uint64_t disk_last = last < storage->cache.first ? last : storage->cache.first - 1;
        uint64_t fit = fit_on_disk(storage, first, disk_last, &size_left);
        if (fit < storage->cache.first - 1 || fit == last) {
            return fit;
        }
        next = fit + 1;
    }
    while (next <= last) {
        size_t size = cache_entry(&storage->cache, next).size;
        if (size > size_left) {
            break;
        }
        size_left -= size;
        next++;
    }
    return next == first ? first : next - 1;
}

/* Whether old entries on the disk are being replaced. Their segments must stay until the new
 * entries are synced, because after a crash before that the old entries count again. */
static bool is_being_replaced(const struct storage *storage)
{
    return storage->reset_staged || storage->disk_last > storage->synced_last ||
           (storage->writer.busy && storage->writer.batch.reset);
}

/* Returns the first segment that is needed when the entries before `index` are not. */
static uint64_t first_needed(const struct storage *storage, uint64_t index)
{
    /* Keep the segment with the newest synced batch, since a start continues the log behind it. */
    uint64_t keep = storage->writer.synced_segment;
    for (size_t i = 0; i < storage->extents.count; i++) {
        if (storage->extents.at[i].end > index) {
            uint64_t segment = storage->extents.at[i].segment;
            keep = segment < keep ? segment : keep;
            break;
        }
    }
    return keep;
}

void storage_compact_continue(struct storage *storage)
{
    const uint64_t index = storage->compact_index;
    if (index != 0 && !is_being_replaced(storage)) {
        storage->compact_index = 0;
        storage_keep_segments(storage, first_needed(storage, index));
    }
}

bool storage_compact_frees(const struct storage *storage, uint64_t index)
{
    const uint64_t first =
        storage->segments.count == 0 ? UINT64_MAX : storage->segments.at[0].number;
    const uint64_t needed = first_needed(storage, index + 1);
    return needed > first && needed > storage->vote.wanted.first_segment;
}

void storage_compact(struct storage *storage, uint64_t index)
{
    CHECK(storage->state == STORAGE_OPEN);
    storage->compact_index = larger(storage->compact_index, index);
    storage_compact_continue(storage);
}

uint64_t storage_log_size(const struct storage *storage, uint64_t index)
{
    const struct extents *extents = &storage->extents;
    size_t position = extents_find(extents, index);
    if (position == extents->count) {
        return 0;
    }
    const struct extent *first = &extents->at[position];
    const struct extent *last = &extents->at[extents->count - 1];
    uint64_t size = last->offset + last->size;
    for (uint64_t number = first->segment; number < last->segment; number++) {
        size += segments_find(&storage->segments, number)->size;
    }
    return size - first->offset;
}

void storage_keep_segments(struct storage *storage, uint64_t number)
{
    if (number > storage->vote.wanted.first_segment && storage->error == 0) {
        storage->vote.wanted.first_segment = number;
        (void)vote_store(&storage->vote);
    }
}

void storage_recovered(struct storage *storage, struct storage_recovered *ret_recovered)
{
    CHECK(storage->state == STORAGE_OPEN);
    const struct snapshot_header *newest = &storage->snapshots.newest;
    *ret_recovered = (struct storage_recovered){
        .path = storage->path,
        .cluster_id = storage->identity.cluster_id,
        .node_id = storage->identity.node_id,
        .incarnation = storage->identity.incarnation,
        .initial_members = buf_slice(&storage->initial_members),
        .memberships = storage->memberships.at,
        .membership_count = storage->memberships.count,
        .decisions = storage->decisions.at,
        .decision_count = storage->decisions.count,
        .is_new = storage->is_new,
        .has_facts = storage->has_facts,
        .lost_until = storage->vote.wanted.lost_until,
        .lost_term = storage->vote.wanted.lost_term,
        .term = storage->staged_vote.term,
        .voted_for = storage->staged_vote.voted_for,
        .terms = &storage->terms,
        .first_index = storage->terms.base.index + 1,
        .previous_term = storage->terms.base.term,
        .last_index = storage->cache.next - 1,
        .torn_bytes = storage->torn_bytes,
        .snapshot_index = newest->index,
        .snapshot_term = newest->term,
        .snapshot_digest = newest->digest,
        .membership = buf_slice(&storage->snapshots.membership),
    };
}

void storage_resize_cache(struct storage *storage, uint64_t size)
{
    storage->cache.size_max = size;
}

void storage_stats(const struct storage *storage, struct storage_stats *ret_stats)
{
    *ret_stats = storage->stats;
    ret_stats->durable_index = storage->synced_last;
    ret_stats->unwritten_bytes = storage->unwritten;
    ret_stats->segment_count =
        storage->segments.count + (storage->prealloc.freed_end - storage->prealloc.freed_first);
    ret_stats->cache_bytes = storage->cache.bytes;
    ret_stats->write_durations = storage->writer.durations;
}
