/* Neighbors are chosen by HNSW's heuristic (algorithm 4): a record needs no link to a candidate
 * that is nearer to one of its other neighbors. */
#include "search/state/vector/linking.h"

#include "base/amounts.h"

static float estimate(struct walk *walk, uint32_t a, uint32_t b)
{
    const struct graph *graph = walk->graph;
    walk->estimates++;
    return code_estimate(graph->quantizer, graph_code(graph, a), graph_code(graph, b));
}

static bool contains(const struct links *links, uint32_t slot)
{
    for (size_t i = 0; i < links->count; i++) {
        if (links->at[i] == slot) {
            return true;
        }
    }
    return false;
}

/* Whether one of the links of `base` already leads toward the candidate. */
static bool is_covered(struct walk *walk, uint32_t base, const struct links *links, uint64_t rank)
{
    const uint32_t candidate = rank_id(rank) ^ base;
    const float direct = rank_distance(rank);
    for (size_t i = 0; i < links->count; i++) {
        const float indirect = estimate(walk, candidate, links->at[i]);
        /* Among duplicates, the XOR of the slots serves as the distance. */
        if (indirect < direct ||
            (indirect == direct && (candidate ^ links->at[i]) < rank_id(rank) &&
             direct == estimate(walk, base, base))) {
            return true;
        }
    }
    return false;
}

/* Adds candidates to the links of `base` until there are `count_max`, and stores the links. */
static void choose(struct walk *walk, uint32_t base, struct rank_heap *candidates, size_t count_max,
                   struct links *links)
{
    struct links covered;
    covered.count = 0;
    while (candidates->count > 0 && links->count < count_max) {
        const uint64_t rank = rank_heap_pop(candidates);
        const uint32_t slot = rank_id(rank) ^ base;
        if (contains(links, slot)) {
            continue;
        }
        if (!is_covered(walk, base, links, rank)) {
            links->at[links->count++] = slot;
        } else if (covered.count < count_max) {
            covered.at[covered.count++] = slot;
        }
    }
    /* Keep a minimum of links: with the IP metric, one long vector can cover every candidate. */
    for (size_t i = 0; i < covered.count && links->count < count_max / 2; i++) {
        links->at[links->count++] = covered.at[i];
    }
    graph_write_links(walk->graph, base, walk->level, links->at, links->count);
}

static void add_link(struct walk *walk, uint32_t from, uint32_t to)
{
    const struct graph *graph = walk->graph;
    const size_t count_max = graph_links_max(graph, walk->level);
    struct links links;
    graph_read_links(graph, from, walk->level, &links);
    if (contains(&links, to)) {
        return;
    }
    if (links.count < count_max) {
        atomic_store_explicit(&graph_list(graph, from, walk->level)[links.count], to,
                              memory_order_release);
        return;
    }
    uint64_t ranks[LINKS_MAX + 1];
    struct rank_heap candidates = {.at = ranks, .capacity = LINKS_MAX + 1};
    rank_heap_push(&candidates, rank_of(estimate(walk, from, to), to ^ from));
    for (size_t i = 0; i < links.count; i++) {
        graph_prefetch(graph, links.at, links.count, i);
        if (graph_state(graph, links.at[i]) != RECORD_DOOMED) {
            rank_heap_push(&candidates,
                           rank_of(estimate(walk, from, links.at[i]), links.at[i] ^ from));
        }
    }
    links.count = 0;
    choose(walk, from, &candidates, count_max, &links);
}

/* Extends the base's links with records that the walk has found, and links those back. */
static void connect_found(struct walk *walk, size_t count_max, struct links *links)
{
    walk->frontier.count = 0;
    for (size_t i = walk->found.count; i-- > 0;) {
        rank_heap_push(&walk->frontier, ~walk->found.at[i]);
    }
    const size_t old_count = links->count;
    choose(walk, walk->base, &walk->frontier, count_max, links);
    for (size_t i = old_count; i < links->count; i++) {
        add_link(walk, links->at[i], walk->base);
    }
}

/* Also starts from the entry, in case deletions have cut off the records visited so far. */
static void finish_walk(struct walk *walk)
{
    const struct graph *graph = walk->graph;
    if (graph->entry != NO_SLOT && graph_record(graph, graph->entry)->level >= walk->level) {
        walk_visit(walk, graph->entry);
    }
    while (walk_step(walk)) {
    }
}

void linking_insert(struct graph *graph, struct walk *walk, uint32_t slot)
{
    if (graph->entry != NO_SLOT) {
        const unsigned top = (unsigned)least(graph_record(graph, slot)->level,
                                             graph_record(graph, graph->entry)->level);
        walk->base = slot;
        uint32_t start = walk_descend(walk, top);
        for (unsigned level = top + 1; level-- > 0;) {
            walk_begin(walk, level);
            walk_visit(walk, start);
            finish_walk(walk);
            struct links links;
            links.count = 0;
            connect_found(walk, graph->m, &links);
            start = links.count > 0 ? links.at[0] : start;
        }
    }
    graph->entry = graph_higher(graph, graph->entry, slot);
}

void linking_doom(struct graph *graph)
{
    graph->entry = NO_SLOT;
    for (uint32_t slot = 0; slot < graph->slot_count; slot++) {
        const enum record_state state = graph_state(graph, slot);
        if (state == RECORD_DELETED) {
            graph_set_state(graph, slot, RECORD_DOOMED);
        } else if (state == RECORD_LINKED) {
            graph->entry = graph_higher(graph, graph->entry, slot);
        }
    }
}

/* The neighbors of a lost neighbor usually replace it. After heavy losses, a full walk is needed.
 */
static void repair_level(struct walk *walk, unsigned level)
{
    const struct graph *graph = walk->graph;
    struct links kept;
    struct links lost;
    graph_read_links(graph, walk->base, level, &kept);
    const size_t count = kept.count;
    kept.count = 0;
    lost.count = 0;
    for (size_t i = 0; i < count; i++) {
        struct links *list = graph_state(graph, kept.at[i]) == RECORD_DOOMED ? &lost : &kept;
        list->at[list->count++] = kept.at[i];
    }
    walk->estimates += count / 4; /* The states cost cache misses, too. */
    if (lost.count == 0) {
        return;
    }
    walk_begin(walk, level);
    for (size_t i = 0; i < lost.count; i++) {
        walk_visit_neighbors(walk, lost.at[i]);
    }
    if (lost.count >= kept.count) {
        walk_visit_neighbors(walk, walk->base);
        finish_walk(walk);
    }
    connect_found(walk, larger(count, graph->m), &kept);
}

void linking_repair(struct walk *walk, uint32_t slot)
{
    const enum record_state state = graph_state(walk->graph, slot);
    walk->estimates++;
    if (state < RECORD_LINKING || state == RECORD_DOOMED) {
        return;
    }
    walk->base = slot;
    for (unsigned level = 0; level <= graph_record(walk->graph, slot)->level; level++) {
        repair_level(walk, level);
    }
}
