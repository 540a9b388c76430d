/* A walk passes through records that it does not accept, so filters do not disconnect the graph. */
#include "search/state/vector/walk.h"

#include "base/memory.h"
#include "base/prefetch.h"

#include <stdlib.h>

size_t walk_memory(const struct graph *graph, size_t ef, size_t frontier_max)
{
    return (bitmap_words(graph->slot_count) + ef + frontier_max) * sizeof(uint64_t);
}

void walk_init(struct walk *walk, const struct graph *graph, size_t ef, size_t frontier_max)
{
    uint64_t *words = memory_grow(NULL, walk_memory(graph, ef, frontier_max));
    uint64_t *ranks = words + bitmap_words(graph->slot_count);
    *walk = (struct walk){.graph = graph,
                          .visited = words,
                          .found = {.at = ranks, .capacity = ef},
                          .frontier = {.at = ranks + ef, .capacity = frontier_max}};
}

void walk_done(struct walk *walk)
{
    free(walk->visited);
}

static inline uint64_t rank_slot(struct walk *walk, uint32_t slot)
{
    const struct graph *graph = walk->graph;
    const struct code *code = graph_code(graph, slot);
    walk->estimates++;
    return rank_of(walk->probe != NULL
                       ? (float)probe_estimate(graph->quantizer, walk->probe, code)
                       : code_estimate(graph->quantizer, graph_code(graph, walk->base), code),
                   slot ^ walk->base);
}

uint32_t walk_descend(struct walk *walk, unsigned level)
{
    const struct graph *graph = walk->graph;
    uint64_t best = rank_slot(walk, graph->entry);
    for (unsigned at = graph_record(graph, graph->entry)->level; at > level;) {
        const uint64_t before = best;
        struct links links;
        graph_read_links(graph, rank_id(best) ^ walk->base, at, &links);
        for (size_t i = 0; i < links.count; i++) {
            graph_prefetch(graph, links.at, links.count, i);
            const uint64_t rank = rank_slot(walk, links.at[i]);
            best = rank < best ? rank : best;
        }
        at -= best == before;
    }
    return rank_id(best) ^ walk->base;
}

void walk_begin(struct walk *walk, unsigned level)
{
    memset(walk->visited, 0, bitmap_words(walk->graph->slot_count) * sizeof(uint64_t));
    walk->level = level;
    walk->frontier.count = 0;
    walk->found.count = 0;
}

static bool accepts(const struct walk *walk, uint32_t slot)
{
    const enum record_state state = graph_state(walk->graph, slot);
    if (walk->probe == NULL) {
        return state != RECORD_DOOMED && slot != walk->base;
    }
    return state < RECORD_DELETED &&
           (walk->filter == NULL ||
            bitmap_has(walk->filter, graph_record(walk->graph, slot)->document));
}

static inline void consider(struct walk *walk, uint32_t slot)
{
    const uint64_t rank = rank_slot(walk, slot);
    if (rank < rank_heap_limit(&walk->found)) {
        PREFETCH((const uint8_t *)graph_list(walk->graph, slot, 0) + CACHE_LINE, 0, 2);
        rank_heap_push(&walk->frontier, rank);
        if (accepts(walk, slot)) {
            rank_heap_keep_lowest(&walk->found, rank);
        }
    }
}

void walk_visit(struct walk *walk, uint32_t slot)
{
    if (bitmap_add(walk->visited, slot)) {
        consider(walk, slot);
    }
}

void walk_visit_neighbors(struct walk *walk, uint32_t slot)
{
    struct links links;
    graph_read_links(walk->graph, slot, walk->level, &links);
    size_t count = 0;
    for (size_t i = 0; i < links.count; i++) {
        const uint32_t neighbor = links.at[i];
        links.at[count] = neighbor;
        count += bitmap_add(walk->visited, neighbor);
    }
    for (size_t i = 0; i < count; i++) {
        graph_prefetch(walk->graph, links.at, count, i);
        consider(walk, links.at[i]);
    }
}

bool walk_step(struct walk *walk)
{
    if (walk->frontier.count == 0 || walk->frontier.at[0] > rank_heap_limit(&walk->found)) {
        return false;
    }
    walk_visit_neighbors(walk, rank_id(rank_heap_pop(&walk->frontier)) ^ walk->base);
    return true;
}
