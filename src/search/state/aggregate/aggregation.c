/* Builds the pipeline and runs it. The steps that keep no rows are here too. */
#include "search/state/aggregate/aggregation.h"

#include "search/state/aggregate/step.h"
#include "search/state/merge/merge.h"

#include <stdlib.h>

enum { WORK_STEP = 40 };

/* ---- APPLY and FILTER ---- */

struct formula_step {
    struct row_step step;
    const struct formula *formula;
    size_t column; /* of APPLY's result */
};

struct row_scope {
    struct formula_scope scope;
    struct aggregation *aggregation;
};

static bool on_apply(struct row_step *step, struct aggregation *aggregation)
{
    const struct formula_step *apply = CONTAINER_OF(step, struct formula_step, step);
    return formula_evaluate(apply->formula, &aggregation->evaluation, aggregation->row,
                            &aggregation->row[apply->column]);
}

static bool on_filter(struct row_step *step, struct aggregation *aggregation)
{
    const struct formula_step *filter = CONTAINER_OF(step, struct formula_step, step);
    struct datum verdict;
    const bool passes =
        formula_evaluate(filter->formula, &aggregation->evaluation, aggregation->row, &verdict) &&
        datum_is_true(&verdict);
    aggregation->total -= !passes;
    return passes;
}

static bool on_property(struct formula_scope *scope, struct slice name, size_t *ret_column)
{
    return column_use(CONTAINER_OF(scope, struct row_scope, scope)->aggregation, name,
                      LOADS_SORTABLE, ret_column);
}

static bool add_formula_step(struct aggregation *aggregation, const struct planned_step *planned)
{
    struct row_scope scope = {
        {on_property, &aggregation->arena, .error = &aggregation->search->error}, aggregation};
    /* Each byte of the text adds at most two nodes. A longer text is refused without any. */
    const size_t size = planned->text.size <= FORMULA_SIZE_MAX ? planned->text.size : 0;
    struct formula_step *step = aggregation_allocate(aggregation, sizeof *step);
    if (step == NULL || !aggregation_reserve(aggregation, 2 * size * sizeof(struct formula)) ||
        !search_spend(aggregation->search, WORK_KEY * size)) {
        return false;
    }
    /* All rows that the shards send have passed such a filter. */
    const bool is_shard_filter = planned->kind == PLANNED_FILTER && aggregation->shards_run_steps &&
                                 aggregation->shard_end == NULL;
    aggregation->adds_shard_filter = is_shard_filter;
    step->formula = formula_parse(&scope.scope, planned->text);
    aggregation->adds_shard_filter = false;
    if (step->formula == NULL || (is_shard_filter && aggregation->search->merge != NULL)) {
        return step->formula != NULL;
    }
    step->step.on_row = planned->kind == PLANNED_APPLY ? on_apply : on_filter;
    aggregation_add_step(aggregation, &step->step);
    if (planned->kind == PLANNED_FILTER) {
        return true;
    }
    if (!column_find(aggregation, planned->alias, &step->column)) {
        return column_add(aggregation, planned->alias, &step->column);
    }
    column_drop_loader(aggregation, step->column);
    return true;
}

/* ---- LIMIT ---- */

struct limit_step {
    struct row_step step;
    const struct planned_step *planned;
    uint64_t seen;
};

static bool on_limit(struct row_step *step, struct aggregation *aggregation)
{
    struct limit_step *limit = CONTAINER_OF(step, struct limit_step, step);
    const uint64_t position = limit->seen++;
    /* Only the coordinator knows which rows of a shard come before the offset. */
    return (position >= limit->planned->offset || aggregation->search->part != NULL) &&
           position < limit->planned->offset + limit->planned->count;
}

static bool add_page_steps(struct aggregation *aggregation, const struct planned_step *planned)
{
    struct limit_step *limit = aggregation_allocate(aggregation, sizeof *limit);
    if (limit == NULL || (planned->list.left > 0 && !sort_step_add(aggregation, planned))) {
        return false;
    }
    *limit = (struct limit_step){.step.on_row = on_limit, .planned = planned};
    aggregation_add_step(aggregation, &limit->step);
    if (aggregation->shard_end == NULL) {
        aggregation->shard_end = aggregation->link;
    }
    return true;
}

/* ---- the pipeline ---- */

static bool add_steps(struct aggregation *aggregation, const struct aggregate_plan *plan)
{
    bool (*const add[])(struct aggregation *, const struct planned_step *) = {
        [PLANNED_LOAD] = columns_add_loaded, [PLANNED_LOAD_ALL] = columns_add_loaded,
        [PLANNED_APPLY] = add_formula_step,  [PLANNED_FILTER] = add_formula_step,
        [PLANNED_GROUP] = group_step_add,    [PLANNED_PAGE] = add_page_steps,
    };
    bool is_valid = plan->hybrid != NULL
                        ? columns_add_of_hybrid(aggregation, plan->steps)
                        : columns_add_of_query(aggregation, plan->options.shows_scores);
    for (const struct planned_step *step = plan->steps; is_valid && step != NULL;
         step = step->next) {
        is_valid = step->kind == PLANNED_REDUCE || add[step->kind](aggregation, step);
    }
    return is_valid;
}

static bool on_cost(struct evaluation *evaluation, uint64_t work, uint64_t size)
{
    struct aggregation *aggregation = CONTAINER_OF(evaluation, struct aggregation, evaluation);
    if (!aggregation_reserve(aggregation, size)) {
        return false;
    }
    aggregation->row_memory += size;
    return search_spend(aggregation->search, work);
}

bool aggregation_pass_row(struct aggregation *aggregation, struct row_step *step)
{
    aggregation->is_open = false;
    while (search_spend(aggregation->search, WORK_STEP) && step->on_row(step, aggregation)) {
        step = step->next;
    }
    arena_done(&aggregation->evaluation.arena);
    aggregation_release(aggregation, aggregation->row_memory);
    aggregation->row_memory = 0;
    return !aggregation_has_failed(aggregation);
}

/* Returns how many of the first hits can reach the result. */
static uint64_t count_needed_hits(const struct aggregate_plan *plan)
{
    for (const struct planned_step *step = plan->steps; step != NULL; step = step->next) {
        if (step->kind == PLANNED_PAGE && step->list.left == 0) {
            return step->offset + step->count;
        }
        if (step->kind == PLANNED_PAGE || step->kind == PLANNED_FILTER ||
            step->kind == PLANNED_GROUP) {
            break;
        }
    }
    return UINT64_MAX;
}

bool aggregation_begin_rows(struct aggregation *aggregation)
{
    aggregation->row =
        aggregation_allocate(aggregation, aggregation->column_count * sizeof(struct datum));
    return aggregation->row != NULL;
}

static bool find_hits(struct aggregation *aggregation, const struct aggregate_plan *plan,
                      uint64_t count)
{
    const struct vector_clause *nearest = aggregation->query->nearest;
    const struct hit_order order = {.by = nearest != NULL ? BY_DISTANCE : BY_KEY,
                                    .vector = nearest};
    if (aggregation->search->merge != NULL) {
        return merge_hits(aggregation->search, aggregation->query, false, count);
    }
    aggregation->is_unordered = nearest == NULL;
    return search_match(aggregation->search, aggregation->query, plan->options.shows_scores) &&
           search_sort(aggregation->search, &order, count);
}

bool aggregation_pass_hits(struct aggregation *aggregation, const struct aggregate_plan *plan,
                           bool obeys_limit)
{
    struct search *search = aggregation->search;
    const uint64_t count = obeys_limit ? count_needed_hits(plan) : UINT64_MAX;
    bool continues = aggregation_begin_rows(aggregation) &&
                     (plan->hybrid != NULL || find_hits(aggregation, plan, count));
    aggregation->total = search->total;
    for (size_t hit = 0; continues && hit < search->hit_count; hit++) {
        search_next_hit(search, hit);
        aggregation->hit = hit;
        continues = aggregation_pass_row(aggregation, aggregation->steps);
    }
    search_end_hits(search);
    aggregation->is_unordered = false;
    return continues;
}

void aggregation_yield_rows(struct aggregation *aggregation, const struct row_step *end)
{
    struct search *search = aggregation->search;
    for (struct row_step *step = aggregation->steps; step != end; step = step->next) {
        bool continues = step->on_yield != NULL && !aggregation_has_failed(aggregation);
        while (continues) {
            search_next_hit(search, search->hit_count);
            continues =
                step->on_yield(step, aggregation) && aggregation_pass_row(aggregation, step->next);
        }
    }
}

void aggregation_init(struct aggregation *aggregation, struct search *search)
{
    *aggregation = (struct aggregation){
        .search = search,
        .link = &aggregation->steps,
        .evaluation = {.on_cost = on_cost, .error = &search->error},
    };
}

bool aggregation_done(struct aggregation *aggregation)
{
    for (size_t i = 0; i < aggregation->column_count; i++) {
        column_drop_loader(aggregation, i);
    }
    for (struct row_step *step = aggregation->steps; step != NULL; step = step->next) {
        if (step->on_done != NULL) {
            step->on_done(step);
        }
    }
    free(aggregation->columns);
    arena_done(&aggregation->arena);
    aggregation_release(aggregation, aggregation->reserved);
    return !aggregation_has_failed(aggregation);
}

bool aggregation_run(struct search *search, const struct query *query,
                     const struct aggregate_plan *plan, struct aggregate_result *result)
{
    struct aggregation aggregation;
    aggregation_init(&aggregation, search);
    aggregation.query = query;
    aggregation.hybrid = plan->hybrid;
    aggregation.form = plan->options.dialect >= 3 ? SOURCE_ALL : SOURCE_FIRST;
    aggregation.shards_run_steps =
        plan->hybrid == NULL && query->nearest == NULL &&
        !(plan->options.shows_scores && query->scorer == SCORER_BM25STD_NORM);
    const bool is_valid = add_steps(&aggregation, plan);
    if (is_valid && search->part != NULL) {
        shard_rows_send(&aggregation, plan, &result->layout);
    } else if (is_valid) {
        result_step_add(&aggregation, result, plan->has_cursor ? UINT64_MAX : search->store->room);
        if (search->merge != NULL) {
            shard_rows_merge(&aggregation, plan);
        } else if (aggregation_pass_hits(&aggregation, plan, true)) {
            aggregation_yield_rows(&aggregation, NULL);
        }
    }
    result->total = aggregation.total;
    return aggregation_done(&aggregation);
}
