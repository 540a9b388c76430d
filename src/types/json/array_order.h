/*
 * The order in which Redis 8.8 changes the matches of JSON.ARRINSERT, JSON.ARRPOP and JSON.ARRTRIM.
 * A legacy path gets the result of the last one.
 *
 * A value comes after the values that it contains. Among the children of one container, names come
 * first, in the order of their bytes. Indexes, and names that are numbers, follow in descending
 * order.
 */
#ifndef TYPES_JSON_ARRAY_ORDER_H
#define TYPES_JSON_ARRAY_ORDER_H

#include "types/json/matcher.h"

/* Stores the sink's current match in `last` if that is empty, or if the match comes after it, and
 * returns whether it did. `last` is a place: its depth, then that many positions; all u64. */
bool array_order_keep_last(struct matcher *query, const struct match_sink *sink, struct buf *last);

#endif
