/* KNN and VECTOR_RANGE. The vector index proposes candidates, and their exact distances come from
 * the keys themselves, so the original vectors are stored only once. */
#include "search/state/execution/plan.h"

#include "base/sorter.h"
#include "search/state/index/record.h"
#include "search/state/merge/foreign_documents.h"
#include "search/state/vector/vector_index.h"

#include <math.h>

struct candidate {
    double distance;
    uint32_t id;
};

struct collector {
    struct vector_search base;
    struct search *search;
    const struct vector_clause *vector;
    double distance_max;
    struct extraction extraction;
    struct sorter candidates;
};

struct distances *distances_of(const struct search *search, const struct vector_clause *vector)
{
    size_t number = 0;
    while (search->query->vectors[number] != vector) {
        number++;
    }
    return &search->distances[number];
}

static double on_candidate(struct vector_search *base, uint32_t id)
{
    struct collector *collector = CONTAINER_OF(base, struct collector, base);
    struct search *search = collector->search;
    const struct schema_field *field = collector->vector->field;
    struct extraction *vectors = &collector->extraction;
    struct candidate candidate = {.distance = INFINITY, .id = id};
    if (!search_open_document(search, id) || !extract_field(vectors, &search->source, field)) {
        return INFINITY;
    }
    for (size_t i = 0; i < vectors->count && search_spend(search, field->vector.dimensions); i++) {
        const double distance =
            vector_distance(&field->vector, base->query->blob.data, vectors->values[i].bytes.data);
        candidate.distance = fmin(candidate.distance, distance);
    }
    if (candidate.distance <= collector->distance_max && search_reserve(search, sizeof candidate)) {
        sorter_add(&collector->candidates, &candidate);
    }
    return candidate.distance;
}

static bool spend(struct vector_search *base, uint64_t work, uint64_t scratch_size)
{
    struct search *search = CONTAINER_OF(base, struct collector, base)->search;
    return search_spend(search, work) &&
           (scratch_size == 0 || search_reserve(search, scratch_size));
}

static void prefetch(struct vector_search *base, const uint32_t ids[], size_t count)
{
    search_prefetch(CONTAINER_OF(base, struct collector, base)->search, ids, count);
}

static int compare_ids(const void *a, const void *b, void *)
{
    return ((const struct candidate *)a)->id < ((const struct candidate *)b)->id ? -1 : 1;
}

static void keep_candidates(struct search *search, struct sorter *candidates, struct distances *to)
{
    to->are_known = true;
    to->at = search_allocate(search, candidates->count, sizeof *to->at);
    if (to->at == NULL || !ids_reserve(search, &to->ids, candidates->count)) {
        return;
    }
    sorter_begin(candidates);
    for (const struct candidate *next; (next = sorter_next(candidates)) != NULL;) {
        to->at[to->ids.count] = next->distance;
        to->ids.at[to->ids.count++] = next->id;
    }
}

/* Sets the distances of a clause, among the documents of `filter`, or all if that is NULL. */
static bool find_distances(struct search *search, const struct vector_clause *vector,
                           const struct id_list *filter)
{
    const bool is_nearest = vector == search->query->nearest;
    struct vector_index *vectors = search->index->fields[vector->field->number].vectors;
    struct collector collector = {
        .base = {.query = &vector->query,
                 .on_candidate = on_candidate,
                 .spend = spend,
                 .prefetch = prefetch},
        .search = search,
        .vector = vector,
        .distance_max = is_nearest ? INFINITY : vector->query.radius,
        .extraction.trusts_vectors = true,
    };
    if (filter != NULL && filter->count < search->index->document_count) {
        collector.base.filter = filter->at;
        collector.base.filter_count = filter->count;
    }
    sorter_init(&collector.candidates, sizeof(struct candidate), compare_ids, NULL, SIZE_MAX);
    if (is_nearest) {
        vector_index_nearest(vectors, &collector.base);
    } else {
        vector_index_within(vectors, &collector.base);
    }
    keep_candidates(search, &collector.candidates, distances_of(search, vector));
    sorter_done(&collector.candidates);
    extraction_done(&collector.extraction);
    return search_is_running(search);
}

/* Scoring may narrow with a clause again, but only among the documents of the first time. */
bool narrow_by_distance(struct search *search, const struct vector_clause *vector,
                        struct id_list *ids)
{
    const struct distances *distances = distances_of(search, vector);
    return ids_sort(search, ids) && (distances->are_known || find_distances(search, vector, ids)) &&
           ids_keep(search, ids, &distances->ids, true);
}

/* Reduces the candidates in `matches` to the k nearest. */
static bool keep_nearest(struct search *search, const struct vector_clause *vector)
{
    struct id_list *matches = &search->matches;
    const struct id_list *candidates = &distances_of(search, vector)->ids;
    const struct hit_order order = {.by = BY_DISTANCE, .vector = vector};
    if (!search_sort(search, &order, vector->query.k)) {
        return false;
    }
    for (size_t i = 0; i < search->hit_count; i++) {
        matches->at[i] = candidates->at[search->order[i]];
    }
    matches->count = search->hit_count;
    matches->is_unsorted = true;
    search->order = NULL;
    return true;
}

bool select_nearest(struct search *search, const struct plan *filter)
{
    const struct vector_clause *vector = search->query->nearest;
    struct id_list *matches = &search->matches;
    const bool accepts_all = plan_is_trivial(filter) && !search_has_foreign_documents(search);
    if (vector->query.k == 0 ||
        (!accepts_all && (!select_owned(search, filter, matches) || matches->count == 0))) {
        return search_is_running(search);
    }
    if (!find_distances(search, vector, accepts_all ? NULL : matches)) {
        return false;
    }
    matches->count = 0;
    return ids_append(search, matches, &distances_of(search, vector)->ids) &&
           (matches->count <= vector->query.k || keep_nearest(search, vector));
}
