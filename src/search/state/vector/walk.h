/*
 * The beam search of HNSW (Malkov and Yashunin, 2018, algorithm 2), for queries and for linking. It
 * advances in steps, so that a query can pause, and only walk_init allocates.
 */
#ifndef SEARCH_STATE_VECTOR_WALK_H
#define SEARCH_STATE_VECTOR_WALK_H

#include "search/state/vector/graph.h"
#include "search/state/vector/ranks.h"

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
