/* Redis breaks ties by the order of insertion, which servers do not know. Shorter keys come first
 * here, which gives the same order for keys that are numbered. */
#include "search/state/execution/fusion.h"

#include "base/memory.h"
#include "base/sorter.h"
#include "search/state/execution/plan.h"
#include "search/state/merge/merge.h"

#include <math.h>

enum { HIT_WORK = 1000 };

struct contribution {
    uint32_t id;
    enum hybrid_part part;
    double score;  /* in that part */
    double amount; /* that it adds to the combined score */
};

static int compare_contributions(const void *first, const void *second, void *)
{
    const struct contribution *a = first;
    const struct contribution *b = second;
    return a->id < b->id || (a->id == b->id && a->part < b->part) ? -1 : 1;
}

double fusion_amount(const struct fusion *fusion, enum hybrid_part part, size_t rank, double score)
{
    return fusion->method == FUSION_RANKS ? 1 / (fusion->constant + (double)rank + 1)
                                          : fusion->weights[part] * score;
}

double fusion_similarity(const struct query *query, double distance)
{
    const struct vector_clause *vector = query->vectors[query->vector_count - 1];
    return vector->field->vector.metric == VECTOR_L2 ? 1 / (1 + distance) : 1 - distance / 2;
}

static bool collect(struct search *search, const struct query *query, enum hybrid_part part,
                    const struct fusion *fusion, struct sorter *all)
{
    const struct vector_clause *vector =
        part == HYBRID_TEXT ? NULL : query->vectors[query->vector_count - 1];
    const struct hit_order order = {.by = vector == NULL ? BY_SCORE : BY_DISTANCE,
                                    .vector = vector};
    bool is_done = search_match(search, query, vector == NULL) &&
                   search_sort(search, &order, fusion->window) &&
                   search_reserve(search, search->hit_count * sizeof(struct contribution));
    for (size_t hit = 0; is_done && hit < search->hit_count; hit++) {
        struct contribution one = {.id = search->matches.at[search->order[hit]],
                                   .part = part,
                                   .score = search_hit_score(search, hit)};
        if (vector != NULL && search_hit_distance(search, hit, vector, &one.score) &&
            search->part == NULL) {
            one.score = fusion_similarity(query, one.score);
        }
        one.amount = fusion_amount(fusion, part, hit, one.score);
        sorter_add(all, &one);
        is_done = search_spend(search, HIT_WORK);
    }
    search_forget_matches(search);
    return is_done;
}

static bool combine(struct search *search, struct sorter *all)
{
    struct id_list *matches = &search->matches;
    double *parts = search_allocate(search, HYBRID_PARTS * all->count + 1, sizeof(double));
    if (parts == NULL || !ids_reserve(search, matches, all->count) ||
        !search_reserve(search, all->count * sizeof(double))) {
        return false;
    }
    search->part_scores = parts;
    search->scores = memory_new(all->count + 1, sizeof(double));
    sorter_begin(all);
    for (const struct contribution *next; (next = sorter_next(all)) != NULL;) {
        if (matches->count == 0 || matches->at[matches->count - 1] != next->id) {
            parts[HYBRID_PARTS * matches->count + HYBRID_TEXT] = NAN;
            parts[HYBRID_PARTS * matches->count + HYBRID_VECTOR] = NAN;
            matches->at[matches->count++] = next->id;
        }
        parts[HYBRID_PARTS * (matches->count - 1) + next->part] = next->score;
        search->scores[matches->count - 1] += next->amount;
    }
    search->total = matches->count;
    return search_sort(search, &(struct hit_order){.by = BY_SCORE}, UINT64_MAX);
}

bool search_fuse(struct search *search, const struct query *const queries[HYBRID_PARTS],
                 const struct fusion *fusion)
{
    search_forget_matches(search);
    if (search->merge != NULL) {
        return merge_fuse(search, queries, fusion);
    }
    struct sorter all;
    sorter_init(&all, sizeof(struct contribution), compare_contributions, NULL, SIZE_MAX);
    search->prefers_short_keys = true;
    bool is_done = true;
    for (enum hybrid_part part = 0; is_done && part < HYBRID_PARTS; part++) {
        is_done = queries[part] == NULL || collect(search, queries[part], part, fusion, &all);
    }
    is_done = is_done && combine(search, &all);
    sorter_done(&all);
    return is_done;
}

double search_hit_part_score(const struct search *search, size_t hit, enum hybrid_part part)
{
    const size_t position = search->order == NULL ? hit : search->order[hit];
    return search->part_scores[HYBRID_PARTS * position + part];
}
