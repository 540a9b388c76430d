/* As in Redis, LIMIT belongs to the last SORTBY even if other steps are between them, and a SORTBY
 * without MAX or LIMIT keeps ten rows. So does FT.HYBRID without either. */
#include "search/state/aggregate/plan.h"

#include "base/amounts.h"
#include "base/pause.h"
#include "search/state/aggregate/cursors.h"

enum { SORTED_COUNT_DEFAULT = 10 };

struct planner {
    struct aggregate_plan *plan;
    struct reader arguments;
    struct search_error *error;
    struct planned_step **link;
    struct planned_step *page; /* the last one since GROUPBY; or NULL */
    size_t step_count;
};

static bool take(struct planner *planner, const char *word)
{
    return !search_has_failed(planner->error) && reader_take_word(&planner->arguments, word);
}

static uint64_t take_count(struct planner *planner, const char *name, int64_t low)
{
    return (uint64_t)option_take_integer(name, low, INT64_MAX, &planner->arguments, planner->error);
}

static struct slice take_value(struct planner *planner, const char *name)
{
    return option_take_value(name, &planner->arguments, planner->error);
}

static struct reader take_list(struct planner *planner, const char *name)
{
    return option_take_list(name, &planner->arguments, planner->error);
}

static struct planned_step *add(struct planner *planner, enum planned_kind kind)
{
    if (++planner->step_count > PLANNED_STEPS_MAX) {
        search_error_set(planner->error, "An aggregation can have at most %d steps and reducers",
                         PLANNED_STEPS_MAX);
    }
    struct planned_step *step = arena_new(&planner->plan->arena, 1, sizeof *step);
    step->kind = kind;
    *planner->link = step;
    planner->link = &step->next;
    return step;
}

static void parse_load(struct planner *planner)
{
    struct planned_step *step = add(planner, take(planner, "*") ? PLANNED_LOAD_ALL : PLANNED_LOAD);
    if (step->kind == PLANNED_LOAD) {
        step->list = take_list(planner, "LOAD");
    }
}

static void parse_apply(struct planner *planner)
{
    struct planned_step *step = add(planner, PLANNED_APPLY);
    step->text = take_value(planner, "APPLY");
    step->alias = take(planner, "as") ? take_value(planner, "AS") : step->text;
}

static void parse_filter(struct planner *planner)
{
    struct planned_step *step = add(planner, PLANNED_FILTER);
    step->text = take_value(planner, "FILTER");
}

static void parse_group(struct planner *planner)
{
    struct planned_step *step = add(planner, PLANNED_GROUP);
    step->list = take_list(planner, "GROUPBY");
    planner->page = NULL;
    while (take(planner, "reduce")) {
        step = add(planner, PLANNED_REDUCE);
        step->text = take_value(planner, "REDUCE");
        step->list = take_list(planner, "REDUCE");
        if (take(planner, "as")) {
            step->alias = take_value(planner, "AS");
        }
    }
}

static void parse_sort(struct planner *planner)
{
    if (planner->page == NULL || planner->page->list.left > 0) {
        planner->page = add(planner, PLANNED_PAGE);
        planner->page->count = SORTED_COUNT_DEFAULT;
    }
    planner->page->list = take_list(planner, "SORTBY");
    const uint64_t count = take(planner, "max") ? take_count(planner, "MAX", 0) : 0;
    if (count > 0) {
        planner->page->count = count;
    }
}

static void parse_limit(struct planner *planner)
{
    if (planner->page == NULL) {
        planner->page = add(planner, PLANNED_PAGE);
    }
    planner->page->offset = take_count(planner, "LIMIT", 0);
    planner->page->count = take_count(planner, "LIMIT", 0);
    if (planner->page->count == 0 && planner->page->offset > 0) {
        search_error_set(planner->error, "The `offset` of the LIMIT must be 0 when `num` is 0");
    }
}

static void parse_cursor(struct planner *planner)
{
    struct aggregate_plan *plan = planner->plan;
    plan->has_cursor = true;
    plan->cursor_count = CURSOR_COUNT_DEFAULT;
    plan->idle_ms_max = CURSOR_IDLE_MS_MAX;
    for (int option = 0; option < 2; option++) {
        if (take(planner, "count")) {
            plan->cursor_count = take_count(planner, "COUNT", 1);
        } else if (take(planner, "maxidle")) {
            plan->idle_ms_max = least(take_count(planner, "MAXIDLE", 1), CURSOR_IDLE_MS_MAX);
        }
    }
}

static void parse_option(struct planner *planner)
{
    static const struct {
        const char *word;
        void (*parse)(struct planner *planner);
    } options[] = {
        {"apply", parse_apply},       {"filter", parse_filter}, {"groupby", parse_group},
        {"limit", parse_limit},       {"load", parse_load},     {"sortby", parse_sort},
        {"withcursor", parse_cursor},
    };
    const struct slice word = reader_sized(&planner->arguments);
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        if (slice_is_word(word, options[i].word)) {
            options[i].parse(planner);
            return;
        }
    }
    const bool is_hybrid = planner->plan->hybrid != NULL;
    if (is_hybrid && slice_is_word(word, "nosort")) {
        return; /* It allows any order. */
    }
    if (!is_hybrid && slice_is_word(word, "addscores")) {
        planner->plan->options.shows_scores = true;
    } else if (!slice_is_one_of(word, "withcount withoutcount") && /* The total is always exact. */
               !query_options_take(&planner->plan->options, word, &planner->arguments,
                                   planner->error)) {
        search_error_set(planner->error, "Unknown argument `%.*s` for FT.%s", SLICE_ARGS(word),
                         is_hybrid ? "HYBRID" : "AGGREGATE");
    }
}

bool aggregate_plan_parse(struct aggregate_plan *plan, struct reader arguments,
                          struct search_error *error)
{
    struct planner planner = {plan, arguments, error, .link = &plan->steps};
    while (planner.arguments.left > 0 && !search_has_failed(error)) {
        pause_point(PAUSE_SORT);
        parse_option(&planner);
    }
    if (plan->hybrid != NULL && plan->has_cursor && plan->steps != NULL) {
        search_error_set(error, "ERR the cursors of FT.HYBRID return only keys and scores: omit "
                                "WITHCURSOR, or LOAD, FILTER and the other steps");
    } else if (plan->hybrid != NULL && !plan->has_cursor && planner.page == NULL) {
        add(&planner, PLANNED_PAGE)->count = SORTED_COUNT_DEFAULT;
    }
    return !search_has_failed(error);
}
