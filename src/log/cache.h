/*
 * Keeps the newest entries in memory, encoded (entry.h) and stored back to back in blocks. Log
 * writes and messages to peers use the bytes from here without a copy.
 *
 *     ring[index] ──► entry in a block
 *     oldest block ─► ... ─► newest block (being filled)
 *
 * Invariants:
 * - The cache holds exactly the entries first <= index < next.
 * - Indexes rise in the order of the blocks: an append goes to the newest block, and a truncation
 *   only removes entries at the end.
 * - Bytes never move and are never rewritten while their block is in use, so a write in flight may
 *   point to them. Truncated entries leave a hole.
 */
#ifndef LOG_CACHE_H
#define LOG_CACHE_H

#include "base/assert.h"
#include "base/shared_bytes.h"
#include "log/entry.h"

/* Blocks have an eighth of the cache's size, within these limits. A larger entry gets a block of
 * its own. */
enum {
    CACHE_BLOCK_SIZE_MIN = 4 * 1024,
    CACHE_BLOCK_SIZE_MAX = 256 * 1024,
};

struct cache_block {
    struct cache_block *next;
    size_t capacity;
    size_t used;
    struct shared_bytes *bytes; /* Other references may keep them alive after the block. */
};

struct cache {
    struct cache_block *oldest;
    struct cache_block *newest;
    struct shared_bytes *held; /* NULL, or the reference of cache_hold */
    struct cache_block *spare; /* freed blocks of block_size, for reuse */
    size_t spare_count;
    const uint8_t **ring; /* the entry with this index is at ring[index % ring_capacity] */
    uint64_t ring_capacity;
    uint64_t first;
    uint64_t next;
    uint64_t bytes; /* capacity of the blocks in use */
    uint64_t size_max;
    size_t block_size;
};

/* Starts with an empty cache, whose first entry will have the index `next`. */
void cache_init(struct cache *cache, uint64_t size_max, uint64_t next);
void cache_done(struct cache *cache);

/* Returns room for the encoding of entry cache->next. The caller must fill it immediately. */
uint8_t *cache_extend(struct cache *cache, size_t size);

/* Removes the entries from `from` on; the next entry has that index. */
void cache_truncate(struct cache *cache, uint64_t from);

/* Removes all entries; the next one has the index `next`. */
void cache_restart(struct cache *cache, uint64_t next);

/* Returns the encoding of an entry in the cache. */
static inline struct slice cache_entry(const struct cache *cache, uint64_t index)
{
    CHECK(index >= cache->first && index < cache->next);
    const uint8_t *at = cache->ring[index & (cache->ring_capacity - 1)];
    return slice_of(at, entry_size_at(at));
}

/* Returns entry `*index` and the following entries up to `last` that are contiguous with it in
 * memory. Advances `*index` past them. */
struct shared_slice cache_run(const struct cache *cache, uint64_t *index, uint64_t last);

/* Keeps the bytes of an entry where they are until cache_release, even if the entry leaves the
 * cache. */
void cache_hold(struct cache *cache, uint64_t index);
void cache_release(struct cache *cache);

/*
 * Frees the oldest blocks while the cache is larger than size_max, but only blocks without entries
 * above `durable`, the last durable index. Must not be called while a write in flight points to
 * truncated entries, because this could free their blocks.
 */
void cache_evict(struct cache *cache, uint64_t durable);

#endif
