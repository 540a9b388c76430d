/* Shows how a query was parsed, for FT.EXPLAIN. */
#ifndef SEARCH_STATE_QUERY_EXPLAIN_H
#define SEARCH_STATE_QUERY_EXPLAIN_H

#include "search/state/query/query.h"

/* Appends one indented line for each clause. Stops soon after `out` exceeds `size_max`. */
void query_explain(const struct query *query, const struct schema *schema, size_t size_max,
                   struct buf *out);

#endif
