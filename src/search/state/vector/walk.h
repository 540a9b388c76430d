/*
 * The beam search of HNSW (Malkov and Yashunin, 2018, algorithm 2), for queries and for linking. It
 * advances in steps, so that a query can pause, and only walk_init allocates.
 */
#ifndef SEARCH_STATE_VECTOR_WALK_H
#define SEARCH_STATE_VECTOR_WALK_H

#include "base/double_bits.h"
#include "search/state/vector/graph.h"

#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* ---- ranks ---- */

/* A rank packs a distance and an id into one integer, so that one comparison orders by both. */

static inline uint64_t rank_of(float distance, uint32_t id)
{
    const uint32_t bits = float_to_bits(distance);
    return (uint64_t)(bits >> 31 != 0 ? ~bits : bits | 1U << 31) << 32 | id;
}

static inline float rank_distance(uint64_t rank)
{
    const uint32_t bits = (uint32_t)((rank >> 63 != 0 ? rank & INT64_MAX : ~rank) >> 32);
    return float_from_bits(bits);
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

/* ---- walks ---- */

struct walk {
    const struct graph *graph;
    /* A query sets `probe`, and finds live records. Linking sets `base`, and finds the other
     * records that are not doomed. */
    const struct probe *probe;
    const uint64_t *filter; /* a query's documents, as a bitmap; NULL: all */
    uint32_t base;
    unsigned level;
    uint64_t estimates; /* how many were computed */
    uint64_t *visited;  /* a bitmap of slots */
    /* The ids of these ranks are slot ^ base. That orders duplicates of a vector differently around
     * each of them, so that they form a connected graph instead of sharing a few neighbors. */
    struct rank_heap frontier;
    struct rank_heap found; /* a max-heap of the `ef` nearest */
};

/* `frontier_max` limits how many records wait to be expanded; distant ones are dropped. */
size_t walk_memory(const struct graph *graph, size_t ef, size_t frontier_max);
void walk_init(struct walk *walk, const struct graph *graph, size_t ef, size_t frontier_max);
void walk_done(struct walk *walk);

/* Descends greedily from the entry, and returns where to begin on `level`. */
uint32_t walk_descend(struct walk *walk, unsigned level);

/* Begins on a level, with nothing visited. */
void walk_begin(struct walk *walk, unsigned level);
void walk_visit(struct walk *walk, uint32_t slot);
void walk_visit_neighbors(struct walk *walk, uint32_t slot);

/* Expands the nearest record of the frontier. Returns false if the walk has ended. */
bool walk_step(struct walk *walk);

static inline size_t bitmap_words(size_t bit_count)
{
    return bit_count / 64 + 1;
}

static inline bool bitmap_has(const uint64_t *bitmap, uint32_t bit)
{
    return (bitmap[bit / 64] >> bit % 64 & 1) != 0;
}

/* Returns whether the bit is new. */
static inline bool bitmap_add(uint64_t *bitmap, uint32_t bit)
{
    const bool is_new = !bitmap_has(bitmap, bit);
    bitmap[bit / 64] |= UINT64_C(1) << bit % 64;
    return is_new;
}

#endif
