/* Looks up the terms and ranges of a query. The parser limits the depth of the recursion. */
#include "search/state/execution/plan.h"

#include "base/amounts.h"
#include "types/sorted_set/geo/area.h"

#include <math.h>

enum { EXPANSIONS_MAX = 200 * 1000, CLAUSE_WORK = 600, VISITED_TERM_WORK = 150 };

/* Takes NULL. */
static bool add_term(struct search *search, struct plan *plan, const struct term *term)
{
    const size_t count = plan->term_count;
    if (term == NULL || term->documents == 0) {
        return true;
    }
    if (count == EXPANSIONS_MAX) {
        return search_fail(&search->error,
                           "The pattern `%.*s` matches more than %d terms: make it more specific",
                           (int)least(plan->clause->term.text.size, 64),
                           (const char *)plan->clause->term.text.data, EXPANSIONS_MAX);
    }
    if ((count & (count - 1)) == 0) { /* The array is full at each power of two. */
        const struct term **terms = search_allocate(search, larger(2 * count, 1), sizeof(void *));
        if (terms == NULL) {
            return false;
        }
        plan->terms = count == 0 ? terms : memcpy(terms, plan->terms, count * sizeof(void *));
    }
    plan->terms[plan->term_count++] = term;
    plan->estimate += term->documents;
    return true;
}

static bool expand(struct search *search, struct plan *plan, uint32_t space)
{
    const struct term_pattern *pattern = &plan->clause->term;
    const struct slice prefix = term_pattern_prefix(pattern);
    const struct sorted_list *order = terms_in_order(search->index, space);
    const uint64_t last = ordered_of_text(prefix, UINT8_MAX);
    struct sorted_place place =
        sorted_list_seek(order, 2, (uint64_t[]){ordered_of_text(prefix, 0), 0});
    for (const uint64_t *entry;
         (entry = sorted_list_next(order, 2, &place)) != NULL && entry[0] <= last;) {
        const struct term *term = term_at(search->index, (uint32_t)entry[1]);
        uint64_t work = VISITED_TERM_WORK;
        /* A wildcard may take quadratic time, which counts in advance so that TIMEOUT applies. */
        if (pattern->form == TERM_WILDCARD &&
            !search_spend(search, (uint64_t)term->size * pattern->text.size)) {
            return false;
        }
        const bool matches = term_pattern_matches(pattern, term_text(term), &work);
        if (!search_spend(search, work) || (matches && !add_term(search, plan, term))) {
            return false;
        }
    }
    return true;
}

static bool find_terms(struct search *search, struct plan *plan, uint32_t space)
{
    const struct search_index *index = search->index;
    const struct term_pattern *pattern = &plan->clause->term;
    if (pattern->form != TERM_EXACT) {
        return expand(search, plan, space);
    }
    (void)add_term(search, plan, term_find(index, space, pattern->text));
    if (pattern->stem.size > 0) {
        (void)add_term(search, plan, term_find(index, SPACE_STEMS, pattern->stem));
        if (!slice_equal(pattern->stem, pattern->text)) {
            (void)add_term(search, plan, term_find(index, SPACE_WORDS, pattern->stem));
        }
    }
    return search_is_running(search);
}

/* Decides in which fields a word counts. A set with all TEXT fields needs no check. */
static bool choose_fields(struct search *search, struct plan *plan)
{
    const struct schema *schema = search->schema;
    const struct field_set *named = plan->clause->fields;
    if (named == NULL && search->complete_fields == schema->field_count) {
        return true;
    }
    bool has_all = true;
    for (uint32_t i = 0; i < schema->field_count; i++) {
        if (schema->fields[i].type != FIELD_TEXT) {
            continue;
        }
        if (field_set_has(named, i) && !search_may_use(search, &schema->fields[i])) {
            return false;
        }
        has_all = has_all && field_set_has(named, i);
    }
    plan->fields = has_all ? NULL : named;
    return search_spend(search, 2 * schema->field_count);
}

/* The clause must be of a kind that always names a field, such as a tag or a range. */
static uint32_t field_number(const struct clause *clause)
{
    CHECK(clause->field != NULL);
    return clause->field->number;
}

static const struct sorted_list *numbers_of(const struct search *search, const struct plan *plan)
{
    return &search->index->fields[field_number(plan->clause)].sorted;
}

static bool add_span(struct search *search, struct plan *plan, struct exact_number low,
                     struct exact_number high)
{
    if (exact_compare(low, high) > 0) {
        return true;
    }
    struct sorted_place *span = plan->spans[plan->span_count++];
    span[0] = sorted_list_seek(numbers_of(search, plan), 2, number_entry_of(low, 0).at);
    span[1] = sorted_list_seek(numbers_of(search, plan), 2, number_entry_of(high, UINT32_MAX).at);
    plan->estimate += sorted_list_distance_max(2, span[0], span[1]);
    return search_spend(search, CLAUSE_WORK);
}

/* Fails if the field has a number that could be on either side of the bound. */
static bool check_bound(struct search *search, const struct plan *plan, struct exact_number bound)
{
    if (!double_is_large(bound.nearest)) {
        return true;
    }
    const struct sorted_list *numbers = numbers_of(search, plan);
    /* Of the entries with the same double, those with an unknown rest come first. */
    const struct number_entry unknown =
        number_entry_of((struct exact_number){bound.nearest, REST_UNKNOWN}, 0);
    const uint64_t *first = sorted_list_at(numbers, sorted_list_seek(numbers, 2, unknown.at));
    if (first != NULL && first[0] == unknown.at[0] &&
        (bound.rest == REST_UNKNOWN || first[1] >> 32 == unknown.at[1] >> 32)) {
        return search_fail(&search->error, TOO_MANY_DIGITS_ERROR, bound.nearest);
    }
    return true;
}

static struct exact_number inclusive_bound(struct range_bound bound, int32_t inward)
{
    if (bound.is_excluded && bound.number.rest != REST_UNKNOWN) {
        bound.number.rest += inward;
    }
    return bound.number;
}

static bool cover_range(struct search *search, struct plan *plan)
{
    const struct clause *clause = plan->clause;
    plan->low = inclusive_bound(clause->range.low, 1);
    plan->high = inclusive_bound(clause->range.high, -1);
    plan->spans = search_allocate(search, 1, sizeof *plan->spans);
    return plan->spans != NULL && check_bound(search, plan, clause->range.low.number) &&
           check_bound(search, plan, clause->range.high.number) &&
           add_span(search, plan, plan->low, plan->high);
}

static bool add_geohashes(struct search *search, struct plan *plan, double low, double high)
{
    return add_span(search, plan, exact_of_double(low), exact_of_double(high));
}

static bool cover_circle(struct search *search, struct plan *plan)
{
    /* The cells of a larger circle may miss points beyond a pole. */
    constexpr double COVERED_RADIUS_M = 300 * 1000;
    constexpr double COVERED_LATITUDE = 75;
    const struct clause *clause = plan->clause;
    struct geo_area *area = search_allocate(search, 1, sizeof *area);
    plan->spans = search_allocate(search, GEO_CELLS_MAX + 1, sizeof *plan->spans);
    if (area == NULL || plan->spans == NULL) {
        return false;
    }
    *area = (struct geo_area){
        .center = {clause->circle.center.longitude, clause->circle.center.latitude},
        .width = clause->circle.radius_m,
        .height = clause->circle.radius_m};
    plan->area = area;
    if (area->width > COVERED_RADIUS_M || fabs(area->center.latitude) > COVERED_LATITUDE ||
        area->center.longitude == GEO_LONGITUDE_MAX) {
        return add_geohashes(search, plan, 0, INFINITY);
    }
    struct geo_cell cells[GEO_CELLS_MAX];
    const size_t count = geo_area_cells(area, cells);
    for (size_t i = 0; i < count; i++) {
        double end;
        const double first = geo_cell_scores(&cells[i], &end);
        (void)add_geohashes(search, plan, first, end - 1);
    }
    return add_geohashes(search, plan, 0x1p52, INFINITY); /* points on the edge of the map */
}

static bool plan_children(struct search *search, struct plan *plan)
{
    const enum clause_kind kind = plan->clause->kind;
    size_t count = 0;
    for (const struct clause *child = plan->clause->child; child != NULL; child = child->next) {
        count++;
    }
    plan->children = search_allocate(search, count, sizeof(void *));
    plan->estimate = kind == CLAUSE_OR ? 0 : search->index->document_count;
    for (const struct clause *child = plan->clause->child; child != NULL; child = child->next) {
        struct plan *one = plan->children == NULL ? NULL : plan_new(search, child);
        if (one == NULL) {
            return false;
        }
        plan->children[plan->child_count++] = one;
        plan->has_words = plan->has_words || (one->has_words && kind != CLAUSE_NOT);
        plan->has_terms = plan->has_terms || (one->has_terms && kind != CLAUSE_NOT);
        plan->yields_distance = plan->yields_distance || one->yields_distance;
        if (kind == CLAUSE_OR) {
            plan->estimate += one->estimate;
        } else if (kind == CLAUSE_AND) {
            plan->estimate = least(plan->estimate, one->estimate);
        }
    }
    return true;
}

static bool fill(struct search *search, struct plan *plan)
{
    const struct clause *clause = plan->clause;
    switch (clause->kind) {
    case CLAUSE_NOTHING:
        return true;
    case CLAUSE_KEY:
        plan->estimate = 1;
        return true;
    case CLAUSE_SINCE:
        plan->estimate = UINT32_MAX; /* It opens each document. */
        return true;
    case CLAUSE_WORD:
        plan->has_words = true;
        return choose_fields(search, plan) && find_terms(search, plan, SPACE_WORDS);
    case CLAUSE_TAG:
        return find_terms(search, plan, field_number(clause));
    case CLAUSE_MISSING: {
        const uint32_t space = SPACE_MISSING + field_number(clause);
        return add_term(search, plan, term_find(search->index, space, slice_of("", 0)));
    }
    case CLAUSE_RANGE:
        return cover_range(search, plan);
    case CLAUSE_CIRCLE:
        return cover_circle(search, plan);
    case CLAUSE_VECTOR_RANGE:
        plan->estimate = UINT32_MAX; /* It is the most expensive one to select with. */
        plan->yields_distance = clause->vector->distance_name.size > 0;
        return true;
    default:
        return plan_children(search, plan);
    }
}

struct plan *plan_new(struct search *search, const struct clause *clause)
{
    struct plan *plan = search_allocate(search, 1, sizeof *plan);
    if (plan == NULL || !search_spend(search, CLAUSE_WORK)) {
        return NULL;
    }
    plan->clause = clause;
    plan->cost = search->profile == NULL ? NULL : search_allocate(search, 1, sizeof *plan->cost);
    if (!search_is_running(search) ||
        (clause->field != NULL && !search_may_use(search, clause->field))) {
        return NULL;
    }
    plan->has_terms = clause->kind == CLAUSE_WORD || clause->kind == CLAUSE_TAG;
    return fill(search, plan) ? plan : NULL;
}
