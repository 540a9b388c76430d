/* A rank packs a distance and an id into one integer, so that one comparison orders by both. */
#ifndef SEARCH_STATE_VECTOR_RANKS_H
#define SEARCH_STATE_VECTOR_RANKS_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

static inline uint64_t rank_of(float distance, uint32_t id)
{
    uint32_t bits;
    memcpy(&bits, &distance, sizeof bits);
    return (uint64_t)(bits >> 31 != 0 ? ~bits : bits | 1U << 31) << 32 | id;
}

static inline float rank_distance(uint64_t rank)
{
    const uint32_t bits = (uint32_t)((rank >> 63 != 0 ? rank & INT64_MAX : ~rank) >> 32);
    float distance;
    memcpy(&distance, &bits, sizeof distance);
    return distance;
}

static inline uint32_t rank_id(uint64_t rank)
{
    return (uint32_t)rank;
}

/* A binary min-heap in its owner's memory. Complemented ranks make it a max-heap. */
struct rank_heap {
    uint64_t *at;
    size_t count;
    size_t capacity;
};

/* A full heap first drops one of its leaves. */
static inline void rank_heap_push(struct rank_heap *heap, uint64_t rank)
{
    uint64_t *at = heap->at;
    heap->count += heap->count < heap->capacity;
    size_t i = heap->count - 1;
    for (; i > 0 && at[(i - 1) / 2] > rank; i = (i - 1) / 2) {
        at[i] = at[(i - 1) / 2];
    }
    at[i] = rank;
}

static inline void rank_heap_replace_top(struct rank_heap *heap, uint64_t rank)
{
    uint64_t *at = heap->at;
    const size_t count = heap->count;
    size_t i = 0;
    for (size_t child = 1; child < count; child = 2 * i + 1) {
        child += at[child + (child + 1 < count)] < at[child];
        if (at[child] >= rank) {
            break;
        }
        at[i] = at[child];
        i = child;
    }
    at[i] = rank;
}

static inline uint64_t rank_heap_pop(struct rank_heap *heap)
{
    const uint64_t top = heap->at[0];
    heap->count--;
    rank_heap_replace_top(heap, heap->at[heap->count]);
    return top;
}

/* For a max-heap that keeps the lowest ranks: returns the rank that a new one must be below. */
static inline uint64_t rank_heap_limit(const struct rank_heap *heap)
{
    return heap->count < heap->capacity ? UINT64_MAX : ~heap->at[0];
}

static inline void rank_heap_keep_lowest(struct rank_heap *heap, uint64_t rank)
{
    if (heap->count < heap->capacity) {
        rank_heap_push(heap, ~rank);
    } else if (rank < ~heap->at[0]) {
        rank_heap_replace_top(heap, ~rank);
    }
}

#endif
