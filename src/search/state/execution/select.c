/* Selects and narrows with each kind of clause. The parser limits the depth of the recursion. */
#include "search/state/execution/plan.h"

#include "base/amounts.h"
#include "search/state/index/record.h"
#include "types/sorted_set/geo/area.h"

#include <math.h>

enum {
    CLAUSE_WORK = 300,
    ENTRY_WORK = 4,
    COLUMN_WORK = 16,
    RECORD_WORK = 400,
    POSITION_WORK = 1000,
};

/* Keeps a union that is being collected from growing beyond twice the index. */
static bool limit_duplicates(struct search *search, struct id_list *ids)
{
    return ids->count <= 2 * search->index->document_count || ids_sort(search, ids);
}

/* ---- terms ---- */

static bool append_postings(struct search *search, const struct term *term,
                            const struct field_set *fields, struct id_list *ids)
{
    if (!ids_reserve(search, ids, term->documents)) {
        return false;
    }
    ids->is_unsorted = ids->count > 0;
    uint32_t *out = ids->at + ids->count;
    uint32_t prefetched = 0;
    const struct posting_block *blocks = postings_blocks(&term->postings);
    for (const struct posting_block *block = blocks; block < blocks + term->postings.block_count;
         block++) {
        if (!search_spend(search,
                          CLAUSE_WORK + (fields != NULL ? ENTRY_WORK : 1U) * block->count)) {
            return false;
        }
        postings_prefetch(&term->postings, (uint32_t)(block - blocks), &prefetched);
        if (fields == NULL) {
            memcpy(out, block->ids, block->count * sizeof *out);
            out += block->count;
            continue;
        }
        for (size_t i = 0; i < block->count; i++) {
            *out = block->ids[i];
            out += posting_is_in(search, term, block->ids[i], posting_details(block)[i], fields);
        }
    }
    ids->count = (size_t)(out - ids->at);
    return limit_duplicates(search, ids);
}

static bool append_terms(struct search *search, const struct plan *plan, struct id_list *ids)
{
    for (size_t i = 0; i < plan->term_count; i++) {
        if (!append_postings(search, plan->terms[i], plan->fields, ids)) {
            return false;
        }
    }
    return true;
}

/* `found` must have room for the matches, and one more. */
static void append_in_bitmap(struct search *search, const struct id_bitmap *bitmap,
                             const struct id_list *ids, struct id_list *found)
{
    const uint32_t *end = ids->at + ids->count;
    uint32_t *out = found->at + found->count;
    for (const uint32_t *id = ids->at; id < end;) {
        const size_t count = least((size_t)(end - id), SPENDING_INTERVAL);
        if (!search_spend(search, ENTRY_WORK * count)) {
            return;
        }
        for (const uint32_t *last = id + count; id < last; id++) {
            *out = *id;
            out += id_bitmap_has(bitmap, *id);
        }
    }
    found->count = (size_t)(out - found->at);
}

/* Adds to `found` each document in `ids` that contains any of the plan's terms. */
__attribute__((noinline)) /* Its large frame must stay out of the recursion. */
static bool
join_terms(struct search *search, const struct plan *plan, const struct id_list *ids,
           struct id_list *found)
{
    for (size_t i = 0; i < plan->term_count && search_is_running(search); i++) {
        struct term_join join;
        term_join_begin(&join, plan->terms[i], plan->fields, ids);
        if (!limit_duplicates(search, found) ||
            !ids_reserve(search, found, least(ids->count, join.term->documents) + 1)) {
            return false;
        }
        found->is_unsorted = found->count > 0;
        const struct id_bitmap *bitmap = postings_bitmap(&join.term->postings);
        if (bitmap != NULL && plan->fields == NULL) {
            append_in_bitmap(search, bitmap, ids, found);
            continue;
        }
        while (term_join_next(search, &join)) {
            for (size_t at = 0; at < join.count; at++) {
                found->at[found->count++] = ids->at[join.positions[at]];
            }
        }
    }
    return search_is_running(search);
}

/* ---- numbers and positions ---- */

static inline bool accepts(const struct plan *plan, struct exact_number number)
{
    if (isnan(number.nearest)) {
        return false;
    }
    if (plan->area == NULL) {
        return exact_compare(number, plan->low) >= 0 && exact_compare(number, plan->high) <= 0;
    }
    const struct geo_point point = geo_point_of(number.nearest);
    double distance;
    return geo_area_contains(plan->area, &point, &distance);
}

static bool accepts_any_value(struct search *search, const struct plan *plan, uint32_t id)
{
    const struct key_record *record = record_at(search->index, id);
    const uint64_t work = plan->area != NULL ? POSITION_WORK : COLUMN_WORK;
    (void)search_spend(search, RECORD_WORK);
    for (struct value_run run = {0}; record_next_run(record, &run) && search_spend(search, work);) {
        if (run_is_number(&run) && run.field == plan->clause->field->number &&
            accepts(plan, run_number(&run))) {
            return true;
        }
    }
    return false;
}

/* Returns the closest double in the range, or NaN if an infinity is excluded. */
static double double_bound(struct exact_number bound, double inward)
{
    if (bound.rest == 0 || (bound.rest > 0) != (inward > 0)) {
        return bound.nearest;
    }
    return bound.nearest == inward ? (double)NAN : nextafter(bound.nearest, inward);
}

static bool narrow_by_number(struct search *search, const struct plan *plan, struct id_list *ids)
{
    const struct field_index *field = &search->index->fields[plan->clause->field->number];
    const uint64_t work = plan->area != NULL ? POSITION_WORK : COLUMN_WORK;
    /* The usual field has one double for each document, and comparing doubles is faster. */
    const bool is_plain = plan->area == NULL && field->further_values == 0 && field->rests == NULL;
    const double low = double_bound(plan->low, INFINITY);
    const double high = double_bound(plan->high, -INFINITY);
    size_t count = 0;
    for (size_t i = 0; i < ids->count && spend_each(search, i, work); i++) {
        const uint32_t id = ids->at[i];
        ids->at[count] = id;
        count += is_plain                    ? field->column[id] >= low && field->column[id] <= high
                 : field->further_values > 0 ? accepts_any_value(search, plan, id)
                                             : accepts(plan, field_number_at(field, id));
    }
    const size_t rest = ids->count % SPENDING_INTERVAL;
    ids->count = count;
    return search_spend(search, rest * work);
}

static bool select_numbers(struct search *search, const struct plan *plan, struct id_list *ids)
{
    const struct field_index *field = &search->index->fields[plan->clause->field->number];
    if (!ids_reserve(search, ids, plan->estimate)) {
        return false;
    }
    uint32_t *out = ids->at;
    for (size_t i = 0; i < plan->span_count; i++) {
        const struct sorted_place end = plan->spans[i][1];
        for (struct sorted_place at = plan->spans[i][0];
             at.block <= end.block && at.block < field->sorted.block_count;
             at = (struct sorted_place){.block = at.block + 1}) {
            const struct sorted_block block = sorted_list_blocks(&field->sorted)[at.block];
            const size_t size = at.block == end.block ? end.offset : block.size;
            if (!search_spend(search, CLAUSE_WORK + ENTRY_WORK * size)) {
                return false;
            }
            for (size_t offset = at.offset; offset < size; offset += 2) {
                *out++ = (uint32_t)block.at[offset + 1];
            }
        }
    }
    ids->count = (size_t)(out - ids->at);
    ids->is_unsorted = true;
    if (plan->area != NULL) {
        return ids_sort(search, ids) && narrow_by_number(search, plan, ids);
    }
    return field->further_values == 0 || ids_sort(search, ids);
}

/* ---- operators ---- */

static bool select_key(struct search *search, struct slice key, struct id_list *ids)
{
    struct key_record *record = record_find(search->index, key);
    return record == NULL || record->result != EXTRACT_DOCUMENT ||
           ids_append(search, ids, &(struct id_list){.at = &record->id, .count = 1});
}

static bool narrow_by_revision(struct search *search, uint64_t revision_min, struct id_list *ids)
{
    size_t count = 0;
    for (size_t i = 0; i < ids->count && search_open_document(search, ids->at[i]); i++) {
        ids->at[count] = ids->at[i];
        count += search->source.item.facts.modify >= revision_min;
    }
    ids->count = count;
    return search_is_running(search);
}

/* Adds the matches of each child to `found`: those among `ids`, or all if that is NULL. */
static bool unite(struct search *search, const struct plan *plan, const struct id_list *ids,
                  struct id_list *found)
{
    for (size_t i = 0; i < plan->child_count && search_is_running(search); i++) {
        const struct plan *child = plan->children[i];
        struct id_list part = {0};
        bool is_done;
        if (ids == NULL && child->term_count > 0 && child->cost == NULL) {
            (void)append_terms(search, child, found);
            continue;
        }
        if (ids == NULL || child->estimate < ids->count / 8) {
            is_done =
                plan_select(search, child, &part) &&
                (ids == NULL || (ids_sort(search, &part) && ids_keep(search, &part, ids, true)));
        } else {
            is_done = ids_append(search, &part, ids) && plan_narrow(search, child, &part);
        }
        if (is_done && ids_append(search, found, &part)) {
            (void)limit_duplicates(search, found);
        }
        ids_done(search, &part);
    }
    return search_is_running(search) && ids_sort(search, found);
}

/* Ranges need no sorted list, so they come first. Vector ranges are slow, so they come last. */
static unsigned stage_of(const struct plan *plan)
{
    return plan->clause->kind == CLAUSE_RANGE ? 0 : plan->estimate < UINT32_MAX ? 1 : 2;
}

/* Narrows with the children of an AND, except for `done`. */
static bool intersect(struct search *search, const struct plan *plan, const struct plan *done,
                      struct id_list *ids)
{
    for (unsigned stage = 0; stage < 3; stage++) {
        for (size_t i = 0; i < plan->child_count; i++) {
            const struct plan *child = plan->children[i];
            if (child != done && stage_of(child) == stage && !plan_narrow(search, child, ids)) {
                return false;
            }
        }
    }
    return !plan->clause->proximity.is_set || narrow_by_proximity(search, plan, ids);
}

static const struct plan *rarest_child(const struct plan *plan)
{
    const struct plan *rarest = plan->children[0];
    for (size_t i = 1; i < plan->child_count; i++) {
        rarest = plan->children[i]->estimate < rarest->estimate ? plan->children[i] : rarest;
    }
    return rarest;
}

static bool narrow(struct search *search, const struct plan *plan, struct id_list *ids);

static bool select_matches(struct search *search, const struct plan *plan, struct id_list *ids)
{
    if (plan->estimate == 0) {
        return true;
    }
    switch (plan->clause->kind) {
    case CLAUSE_WORD:
    case CLAUSE_TAG:
    case CLAUSE_MISSING:
        return append_terms(search, plan, ids) && ids_sort(search, ids);
    case CLAUSE_RANGE:
    case CLAUSE_CIRCLE:
        return select_numbers(search, plan, ids);
    case CLAUSE_KEY:
        return select_key(search, plan->clause->term.text, ids);
    case CLAUSE_OR:
        return unite(search, plan, NULL, ids);
    case CLAUSE_AND: {
        const struct plan *rarest = rarest_child(plan);
        return plan_select(search, rarest, ids) && intersect(search, plan, rarest, ids);
    }
    default:
        return ids_select_all(search, ids) && narrow(search, plan, ids);
    }
}

/* Fills `found` with the matches of a plan, or of the child of a NOT or OPTIONAL: at least those
 * among `ids`. */
static bool find_among(struct search *search, const struct plan *plan, const struct id_list *ids,
                       struct id_list *found)
{
    switch (plan->clause->kind) {
    case CLAUSE_NOT:
    case CLAUSE_OPTIONAL:
    case CLAUSE_OR:
        return unite(search, plan, ids, found);
    case CLAUSE_KEY:
        return select_key(search, plan->clause->term.text, found);
    default:
        return join_terms(search, plan, ids, found) && ids_sort(search, found);
    }
}

static bool narrow(struct search *search, const struct plan *plan, struct id_list *ids)
{
    const enum clause_kind kind = plan->clause->kind;
    if (!search_spend(search, CLAUSE_WORK)) {
        return false;
    }
    if (ids->count == 0 || plan_is_trivial(plan)) {
        return true;
    }
    if (kind == CLAUSE_RANGE || kind == CLAUSE_CIRCLE) {
        return narrow_by_number(search, plan, ids);
    }
    if (kind == CLAUSE_AND) {
        return intersect(search, plan, NULL, ids);
    }
    if (kind == CLAUSE_VECTOR_RANGE) {
        return narrow_by_distance(search, plan->clause->vector, ids);
    }
    if (kind == CLAUSE_SINCE) {
        return narrow_by_revision(search, plan->clause->revision_min, ids);
    }
    struct id_list found = {0};
    bool is_done = ids_sort(search, ids) && find_among(search, plan, ids, &found);
    if (kind == CLAUSE_NOT || kind == CLAUSE_KEY) {
        is_done = is_done && ids_keep(search, ids, &found, kind == CLAUSE_KEY);
    } else if (kind != CLAUSE_OPTIONAL && found.at != NULL) {
        const struct id_list before = *ids;
        *ids = found;
        found = before;
    } else if (kind != CLAUSE_OPTIONAL) {
        ids->count = 0;
    }
    ids_done(search, &found);
    return is_done;
}

static bool measure(struct search *search, const struct plan *plan, struct id_list *ids,
                    bool find(struct search *, const struct plan *, struct id_list *))
{
    const uint64_t work_before = search->store->work.spent;
    const bool is_done = find(search, plan, ids);
    if (plan->cost != NULL) {
        plan->cost->work += search->store->work.spent - work_before;
        plan->cost->matches += ids->count;
    }
    return is_done;
}

bool plan_select(struct search *search, const struct plan *plan, struct id_list *ids)
{
    return measure(search, plan, ids, select_matches);
}

bool plan_narrow(struct search *search, const struct plan *plan, struct id_list *ids)
{
    return measure(search, plan, ids, narrow);
}
