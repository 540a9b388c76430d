/*
 * Searches an index. A scan or a walk offers records, each with a lower bound of its distance. They
 * are rescored in the order of their bounds, until the bound exceeds the k-th exact distance.
 *
 * Jobs continue while a search is paused. So it scans the unlinked records before it walks: a
 * record that the scan misses is in the graph by then.
 */
#include "base/amounts.h"
#include "base/memory.h"
#include "search/state/vector/index_internal.h"
#include "search/state/vector/walk.h"

#include <float.h>
#include <math.h>
#include <stdlib.h>

enum {
    EF_DEFAULT = LIMIT(128, 4),
    EF_MIN = LIMIT(10, 2),
    EF_GROWTH = 4,
    WALK_OVERHEAD = LIMIT(500, 0), /* in scanned records */
    OFFERS_MIN = LIMIT(2048, 8),
    WORK_RANK = 40,
    WORK_DIMENSION = 20,
    FILTER_STEP = 4096,
};

struct finder {
    struct vector_index *index;
    const struct graph *graph;
    struct vector_search *search;
    struct probe probe;
    bool is_stopped;
    double limit;            /* No result is farther. */
    double nearest;          /* the lowest exact distance */
    struct rank_heap offers; /* lower bounds and documents */
    struct rank_heap best;   /* a max-heap of the k lowest exact distances; unused for a range */
    uint64_t *reported;      /* a bitmap of documents */
    uint64_t *filter;        /* the same, after build_filter; NULL: all */
};

static bool spend(struct finder *finder, uint64_t work, uint64_t scratch_size)
{
    finder->is_stopped =
        finder->is_stopped || !finder->search->spend(finder->search, work, scratch_size);
    return !finder->is_stopped;
}

static float round_down(double number)
{
    const double lower = number > FLT_MAX ? FLT_MAX : number;
    return (float)(lower - fabs(lower) * FLT_EPSILON - FLT_MIN);
}

/* ---- rescoring ---- */

static void report(struct finder *finder, uint32_t document)
{
    if (!spend(finder, WORK_RANK, 0) || !bitmap_add(finder->reported, document)) {
        return;
    }
    const double distance = finder->search->on_candidate(finder->search, document);
    if (finder->best.capacity > 0) {
        finder->nearest = distance < finder->nearest ? distance : finder->nearest;
        rank_heap_keep_lowest(&finder->best, rank_of(-round_down(-distance), 0));
        if (finder->best.count == finder->best.capacity) {
            finder->limit = rank_distance(rank_heap_limit(&finder->best));
        }
    }
}

static bool has_promising_offer(const struct finder *finder)
{
    return finder->offers.count > 0 && rank_distance(finder->offers.at[0]) <= finder->limit;
}

static void rescore(struct finder *finder)
{
    struct rank_heap *offers = &finder->offers;
    while (has_promising_offer(finder) && !finder->is_stopped) {
        uint64_t ranks[VECTOR_PREFETCH_MAX];
        uint32_t documents[VECTOR_PREFETCH_MAX];
        size_t count = 0;
        do {
            ranks[count] = rank_heap_pop(offers);
            documents[count] = rank_id(ranks[count]);
        } while (++count < VECTOR_PREFETCH_MAX && has_promising_offer(finder));
        if (finder->search->prefetch != NULL) {
            finder->search->prefetch(finder->search, documents, count);
        }
        for (size_t i = 0; i < count && rank_distance(ranks[i]) <= finder->limit; i++) {
            report(finder, documents[i]);
        }
    }
    offers->count = 0;
}

static inline void offer_slot(struct finder *finder, uint32_t slot, double bound)
{
    if (bound <= finder->limit) {
        const uint32_t document = graph_record(finder->graph, slot)->document;
        rank_heap_push(&finder->offers, rank_of(round_down(bound), document));
    }
    if (finder->offers.count == finder->offers.capacity) {
        rescore(finder);
    }
}

static void offer(struct finder *finder, const uint32_t slots[], size_t count)
{
    const struct graph *graph = finder->graph;
    if (!spend(finder, count * estimate_work(graph->quantizer) + WORK_RANK, 0)) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        graph_prefetch(graph, slots, count, i);
        const struct code *code = graph_code(graph, slots[i]);
        offer_slot(finder, slots[i], probe_lower_bound(graph->quantizer, &finder->probe, code));
    }
}

/* ---- scans ---- */

static void build_filter(struct finder *finder)
{
    const struct vector_search *search = finder->search;
    const size_t words = bitmap_words(finder->index->document_count);
    if (search->filter == NULL || !spend(finder, words, words * sizeof(uint64_t))) {
        return;
    }
    finder->filter = memory_new(words, sizeof(uint64_t));
    for (size_t i = 0; i < search->filter_count && !finder->is_stopped;) {
        const size_t count = least(search->filter_count - i, FILTER_STEP);
        for (const size_t end = i + count; i < end; i++) {
            if (search->filter[i] < finder->index->document_count) {
                bitmap_add(finder->filter, search->filter[i]);
            }
        }
        spend(finder, 4 * count, 0);
    }
}

static void scan_samples(struct finder *finder)
{
    build_filter(finder);
    for (size_t i = 0; i < finder->index->sample_count; i++) {
        const uint32_t document = finder->index->samples[i].document;
        if (finder->filter == NULL || bitmap_has(finder->filter, document)) {
            report(finder, document);
        }
    }
}

static void scan_chunk(struct finder *finder, size_t chunk, uint64_t mask)
{
    uint32_t slots[CHUNK_SLOTS] = {0};
    size_t count = 0;
    while (mask != 0) {
        const uint32_t slot = take_slot(chunk, &mask);
        slots[count] = slot;
        count += finder->filter == NULL ||
                 bitmap_has(finder->filter, graph_record(finder->graph, slot)->document);
    }
    offer(finder, slots, count);
}

static void scan_chunks(struct finder *finder, bool is_only_unlinked)
{
    const struct slots *slots = &finder->index->slots;
    for (size_t chunk = 0; chunk < slots_chunk_count(slots) && !finder->is_stopped; chunk++) {
        const struct chunk_masks *masks = &slots->masks[chunk];
        const uint64_t mask = is_only_unlinked ? masks->unlinked : masks->live;
        if (mask != 0) {
            scan_chunk(finder, chunk, mask);
        }
    }
}

/* Follows the chains of many documents side by side, so that their cache misses overlap. */
static void scan_documents(struct finder *finder)
{
    const struct vector_search *search = finder->search;
    const struct vector_index *index = finder->index;
    for (size_t at = 0; at < search->filter_count && spend(finder, CHUNK_SLOTS, 0);) {
        uint32_t slots[CHUNK_SLOTS] = {0};
        size_t count = 0;
        for (const size_t end = least(at + CHUNK_SLOTS, search->filter_count); at < end; at++) {
            const uint32_t document = search->filter[at];
            if (document < index->document_count && index->first_slots[document] != NO_SLOT) {
                slots[count++] = index->first_slots[document];
            }
        }
        while (count > 0 && !finder->is_stopped) {
            offer(finder, slots, count);
            const size_t offered = count;
            count = 0;
            for (size_t i = 0; i < offered; i++) {
                slots[count] = slots_next(&index->slots, slots[i]);
                count += slots[count] != NO_SLOT;
            }
        }
    }
}

static void scan(struct finder *finder)
{
    if (finder->graph->quantizer == NULL) {
        scan_samples(finder);
    } else if (finder->search->filter != NULL) {
        scan_documents(finder);
    } else {
        scan_chunks(finder, false);
    }
    rescore(finder);
}

/* ---- walks ---- */

/* Costs are in scanned records. */
static uint64_t scan_cost(const struct finder *finder)
{
    const uint64_t live = finder->index->slots.live;
    return finder->search->filter == NULL ? live : least(finder->search->filter_count, live);
}

/* Returns how many records a walk expands to find `ef` that it accepts. */
static uint64_t expansions(const struct finder *finder, uint64_t ef)
{
    const struct slots *slots = &finder->index->slots;
    return ef * (slots->live + slots->deleted) / larger(scan_cost(finder), 1);
}

static bool is_walk_cheaper(const struct finder *finder, uint64_t ef)
{
    const uint64_t cost = scan_cost(finder);
    return ef < cost && finder->graph->m > 0 && finder->graph->entry != NO_SLOT &&
           WALK_OVERHEAD + expansions(finder, ef) * finder->graph->m +
                   finder->index->slots.unlinked <
               cost;
}

enum walk_result {
    WALK_COMPLETE,
    /* The beam has fewer than k documents, or the codes cannot tell its records apart. */
    WALK_TOO_NARROW,
    /* It cannot reach enough records, or has cost as much as a scan, as when the documents of the
     * filter are far from the query. */
    WALK_FAILED,
};

static double likely_bound(const struct finder *finder, uint64_t rank)
{
    return probe_likely_bound(finder->graph->quantizer, &finder->probe,
                              graph_code(finder->graph, rank_id(rank)),
                              round_down(rank_distance(rank)));
}

static enum walk_result run_walk(struct finder *finder, struct walk *walk)
{
    const struct graph *graph = finder->graph;
    if (graph->entry == NO_SLOT) {
        return WALK_FAILED;
    }
    walk_begin(walk, 0);
    walk_visit(walk, walk_descend(walk, 0));
    walk_visit(walk, graph->entry);
    for (uint64_t paid = 0; walk_step(walk); paid = walk->estimates) {
        const uint64_t work = (walk->estimates - paid) * estimate_work(graph->quantizer);
        if (!spend(finder, work + WORK_RANK, 0) || walk->estimates > scan_cost(finder)) {
            return WALK_FAILED;
        }
    }
    if (walk->found.count < walk->found.capacity) {
        return WALK_FAILED;
    }
    for (size_t i = 0; i < walk->found.count && spend(finder, WORK_RANK, 0); i++) {
        const uint64_t rank = ~walk->found.at[i];
        offer_slot(finder, rank_id(rank), likely_bound(finder, rank));
    }
    rescore(finder);
    const uint64_t farthest = rank_heap_limit(&walk->found);
    return finder->limit < INFINITY && likely_bound(finder, farthest) > finder->nearest
               ? WALK_COMPLETE
               : WALK_TOO_NARROW;
}

/* Returns false if the search needs a scan instead. */
static bool search_graph(struct finder *finder)
{
    const struct vector_query *query = finder->search->query;
    const uint64_t k = finder->best.capacity;
    uint64_t ef = query->ef != 0 ? query->ef : finder->index->options.ef_runtime;
    ef = ef == 0 ? larger(EF_DEFAULT, 2 * k) : larger(larger(ef, EF_MIN), k);
    if (query->is_exact || !is_walk_cheaper(finder, ef)) {
        return false;
    }
    build_filter(finder);
    if (finder->index->slots.unlinked > 0) {
        scan_chunks(finder, true);
    }
    enum walk_result result = WALK_TOO_NARROW;
    for (; result == WALK_TOO_NARROW && is_walk_cheaper(finder, ef); ef *= EF_GROWTH) {
        const size_t frontier_max =
            least(OFFERS_MIN + 8 * expansions(finder, ef), scan_cost(finder));
        if (!spend(finder, slots_chunk_count(&finder->index->slots),
                   walk_memory(finder->graph, ef, frontier_max))) {
            break;
        }
        struct walk walk;
        walk_init(&walk, finder->graph, ef, frontier_max);
        walk.probe = &finder->probe;
        walk.filter = finder->filter;
        result = run_walk(finder, &walk);
        walk_done(&walk);
    }
    return result == WALK_COMPLETE;
}

/* ---- searches ---- */

/* With a `k` of 0, finds all documents within the limit. */
static void find(struct vector_index *index, struct vector_search *search, size_t k, double limit)
{
    index->use_count++;
    struct finder finder = {.index = index,
                            .graph = &index->slots.graph,
                            .search = search,
                            .limit = limit,
                            .nearest = INFINITY};
    const size_t words = bitmap_words(index->document_count);
    const size_t offers_max = least(OFFERS_MIN + 4 * k, index->slots.live + 1);
    const size_t size = (words + k + offers_max) * sizeof(uint64_t);
    if (spend(&finder, words + (uint64_t)WORK_DIMENSION * index->options.dimensions, size)) {
        uint64_t *scratch = memory_grow(NULL, size);
        finder.reported = memset(scratch, 0, words * sizeof(uint64_t));
        finder.best = (struct rank_heap){.at = scratch + words, .capacity = k};
        finder.offers = (struct rank_heap){.at = scratch + words + k, .capacity = offers_max};
        if (finder.graph->quantizer != NULL) {
            quantizer_probe(finder.graph->quantizer, search->query->blob.data, &finder.probe);
        }
        if (k == 0 || !search_graph(&finder)) {
            scan(&finder);
        }
        free(finder.filter);
        free(scratch);
    }
    index->use_count--;
    vector_index_activate(index);
}

void vector_index_nearest(struct vector_index *index, struct vector_search *search)
{
    const size_t k = least(search->query->k, vector_index_figures(index).count);
    if (k > 0) {
        find(index, search, k, INFINITY);
    }
}

void vector_index_within(struct vector_index *index, struct vector_search *search)
{
    find(index, search, 0, search->query->radius);
}
