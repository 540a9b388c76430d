#include "log/cache.h"

#include "base/amounts.h"
#include "base/memory.h"

#include <stdlib.h>

enum {
    RING_CAPACITY_MIN = 64,
    SPARE_MAX = 4, /* free blocks to keep; after a burst the other memory goes back to the system */
};

static const uint8_t **ring_slot(const struct cache *cache, uint64_t index)
{
    return &cache->ring[index & (cache->ring_capacity - 1)];
}

void cache_init(struct cache *cache, uint64_t size_max, uint64_t next)
{
    uint64_t block_size = size_max / 8;
    if (block_size < CACHE_BLOCK_SIZE_MIN) {
        block_size = CACHE_BLOCK_SIZE_MIN;
    } else if (block_size > CACHE_BLOCK_SIZE_MAX) {
        block_size = CACHE_BLOCK_SIZE_MAX;
    }
    *cache = (struct cache){
        .size_max = size_max,
        .block_size = (size_t)block_size,
        .first = next,
        .next = next,
    };
}

static void block_free(struct cache_block *block)
{
    shared_bytes_release(block->bytes);
    free(block);
}

static void free_blocks(struct cache_block *block)
{
    while (block != NULL) {
        struct cache_block *next = block->next;
        block_free(block);
        block = next;
    }
}

void cache_done(struct cache *cache)
{
    cache_release(cache);
    free_blocks(cache->oldest);
    free_blocks(cache->spare);
    free(cache->ring);
    *cache = (struct cache){0};
}

static void ring_grow(struct cache *cache)
{
    uint64_t capacity = cache->ring_capacity == 0 ? RING_CAPACITY_MIN : cache->ring_capacity * 2;
    const uint8_t **ring = memory_new(capacity, sizeof ring[0]);
    for (uint64_t index = cache->first; index < cache->next; index++) {
        ring[index & (capacity - 1)] = *ring_slot(cache, index);
    }
    free(cache->ring);
    cache->ring = ring;
    cache->ring_capacity = capacity;
}

static struct cache_block *block_new(struct cache *cache, size_t size)
{
    if (size <= cache->block_size && cache->spare != NULL) {
        struct cache_block *block = cache->spare;
        cache->spare = block->next;
        cache->spare_count--;
        block->next = NULL;
        block->used = 0;
        return block;
    }
    size_t capacity = size > cache->block_size ? size : cache->block_size;
    struct cache_block *block = memory_new(1, sizeof *block);
    *block = (struct cache_block){.capacity = capacity, .bytes = shared_bytes_new(capacity)};
    return block;
}

uint8_t *cache_extend(struct cache *cache, size_t size)
{
    CHECK(size >= ENTRY_HEADER_SIZE);
    struct cache_block *block = cache->newest;
    if (block == NULL || block->capacity - block->used < size) {
        struct cache_block *added = block_new(cache, size);
        if (block == NULL) {
            cache->oldest = added;
        } else {
            block->next = added;
        }
        cache->newest = added;
        cache->bytes += added->capacity;
        block = added;
    }
    if (cache->next - cache->first == cache->ring_capacity) {
        ring_grow(cache);
    }
    uint8_t *at = block->bytes->data + block->used;
    block->used += size;
    *ring_slot(cache, cache->next) = at;
    cache->next++;
    return at;
}

void cache_truncate(struct cache *cache, uint64_t from)
{
    CHECK(from <= cache->next);
    cache->next = from;
    cache->first = least(cache->first, from);
}

void cache_restart(struct cache *cache, uint64_t next)
{
    cache->first = next;
    cache->next = next;
}

static bool block_holds(const struct cache_block *block, const uint8_t *at)
{
    return (uintptr_t)at - (uintptr_t)block->bytes->data < block->used;
}

struct shared_slice cache_run(const struct cache *cache, uint64_t *index, uint64_t last)
{
    struct slice run = cache_entry(cache, (*index)++);
    for (; *index <= last && *ring_slot(cache, *index) == run.data + run.size; ++*index) {
        run.size += cache_entry(cache, *index).size;
    }
    const struct cache_block *block =
        block_holds(cache->newest, run.data) ? cache->newest : cache->oldest;
    while (!block_holds(block, run.data)) {
        block = block->next;
    }
    return (struct shared_slice){.owner = block->bytes, .bytes = run};
}

void cache_hold(struct cache *cache, uint64_t index)
{
    CHECK(cache->held == NULL);
    cache->held = cache_run(cache, &index, index).owner;
    cache->held->references++;
}

void cache_release(struct cache *cache)
{
    if (cache->held != NULL) {
        shared_bytes_release(cache->held);
    }
    cache->held = NULL;
}

static void block_drop_oldest(struct cache *cache)
{
    struct cache_block *block = cache->oldest;
    cache->oldest = block->next;
    cache->bytes -= block->capacity;
    if (block->bytes->references == 1 && block->capacity == cache->block_size &&
        cache->spare_count < SPARE_MAX) {
        block->next = cache->spare;
        cache->spare = block;
        cache->spare_count++;
    } else {
        block_free(block);
    }
}

void cache_evict(struct cache *cache, uint64_t durable)
{
    while (cache->bytes > cache->size_max && cache->oldest != cache->newest) {
        uint64_t after = cache->first;
        while (after < cache->next && block_holds(cache->oldest, *ring_slot(cache, after))) {
            if (after > durable) {
                return;
            }
            after++;
        }
        cache->first = after;
        block_drop_oldest(cache);
    }
}
