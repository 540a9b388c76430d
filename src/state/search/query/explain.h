/* Shows how a query was parsed, for FT.EXPLAIN. */
#ifndef STATE_SEARCH_QUERY_EXPLAIN_H
#define STATE_SEARCH_QUERY_EXPLAIN_H

#include "state/search/query/query.h"

/* Appends one indented line for each clause. Stops soon after `out` exceeds `size_max`. */
void query_explain(const struct query *query, const struct schema *schema, size_t size_max,
                   struct buf *out);

#endif
