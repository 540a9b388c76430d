/*
 * One execution of FT.AGGREGATE. Rows pass through the steps one at a time, so only GROUPBY, SORTBY
 * and the result need memory.
 *
 *     hits, by key ─► load ─► APPLY ─► GROUPBY ═► FILTER ─► SORTBY ═► LIMIT ─► result
 *
 * A step before ═► keeps its input, and yields rows when the input has ended. Hits arrive in the
 * same order on every server, so groups, ties and rounding errors are the same as well.
 */
#ifndef STATE_SEARCH_AGGREGATE_AGGREGATION_H
#define STATE_SEARCH_AGGREGATE_AGGREGATION_H

#include "state/search/aggregate/plan.h"
#include "state/search/aggregate/row_queue.h"
#include "state/search/execution/search.h"

struct aggregate_result {
    struct row_queue rows; /* Each is a VALUE_MAP. */
    uint64_t total;        /* documents or groups that have passed the filters */
};

/* Fails as the functions of search.h do. The caller frees the rows in either case. */
bool aggregation_run(struct search *search, const struct query *query,
                     const struct aggregate_plan *plan, struct aggregate_result *result);

#endif
