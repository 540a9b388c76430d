/* The arguments of FT.AGGREGATE, split into steps. Their properties are resolved later, because the
 * query defines some, and depends on options that follow the steps. */
#ifndef SEARCH_STATE_AGGREGATE_PLAN_H
#define SEARCH_STATE_AGGREGATE_PLAN_H

#include "search/state/query/request.h"

struct hybrid_request;

enum { PLANNED_STEPS_MAX = 1024 }; /* including reducers */

enum planned_kind {
    PLANNED_LOAD,
    PLANNED_LOAD_ALL,
    PLANNED_APPLY,
    PLANNED_FILTER,
    PLANNED_GROUP,
    PLANNED_REDUCE,
    PLANNED_PAGE /* SORTBY, LIMIT or both */
};

struct planned_step {
    struct planned_step *next;
    enum planned_kind kind;
    struct reader list; /* the arguments that follow a count */
    struct slice text;  /* an expression, or the name of a reducer */
    struct slice alias; /* empty without AS */
    uint64_t offset;
    uint64_t count;
};

/* It borrows from the arguments. */
struct aggregate_plan {
    const struct hybrid_request *hybrid; /* The caller sets it for FT.HYBRID. */
    struct arena arena;
    struct query_options options;
    struct planned_step *steps;
    bool has_cursor;
    uint64_t cursor_count;
    uint64_t idle_ms_max;
};

/* Parses what follows the query into a zeroed plan. Free its arena even if this fails. */
bool aggregate_plan_parse(struct aggregate_plan *plan, struct reader arguments,
                          struct search_error *error);

#endif
