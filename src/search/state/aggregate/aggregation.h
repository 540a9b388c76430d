/*
 * One execution of FT.AGGREGATE. Rows pass through the steps one at a time, so only GROUPBY, SORTBY
 * and the result need memory.
 *
 *     hits, by key ─► load ─► APPLY ─► GROUPBY ═► FILTER ─► SORTBY ═► LIMIT ─► result
 *
 * A step before ═► keeps its input, and yields rows when the input has ended. Hits arrive in the
 * same order on every server, so groups, ties and rounding errors are the same as well.
 */
#ifndef SEARCH_STATE_AGGREGATE_AGGREGATION_H
#define SEARCH_STATE_AGGREGATE_AGGREGATION_H

#include "search/state/aggregate/cursors.h"
#include "search/state/aggregate/plan.h"
#include "search/state/execution/search.h"

struct aggregate_result {
    struct row_queue rows; /* Each is a VALUE_MAP, or a stub: row_stubs.c. */
    uint64_t total;        /* documents or groups that have passed the filters */
    struct buf layout;     /* of the stubs; empty: there are none */
    /* The caller may set both. Rows after that many, and that much memory, then become stubs. */
    uint64_t whole_count;
    uint64_t whole_memory;
};

/* These fail as the functions of search.h do. The caller frees the result in either case. For
 * FT.HYBRID, search_fuse has found the hits, and `query` is the text query. A shard puts its part
 * instead. Its result has only a layout, if it must hold a cursor for the coordinator. */
bool aggregation_run(struct search *search, const struct query *query,
                     const struct aggregate_plan *plan, struct aggregate_result *result);

/* Returns the next `count` rows of a cursor that has stubs. If shards hold their values, those must
 * have been fetched: the follow-up below asks for them, and each shard replies with a part. */
bool aggregation_complete(struct search *search, const struct cursor *cursor, uint64_t count,
                          struct aggregate_result *result);
void aggregation_put_follow_up(struct search *search, const struct cursor *cursor, uint64_t count);
void aggregation_put_held(struct search *search, const struct cursor *cursor, struct reader ranks);

static inline void aggregate_result_done(struct aggregate_result *result)
{
    row_queue_done(&result->rows);
    buf_done(&result->layout);
}

#endif
