/*
 * Unions, intersections and differences of stored sets. With n members in the smallest set (for a
 * difference: in the first one), N members in all sets and k sets, they take at most
 *
 *     union           O(N log k)
 *     intersection    O(n k log N), or O(N) if this is less
 *     difference      the same
 *
 * Storing a result takes O(log N) more for each of its members.
 */
#ifndef TYPES_SET_SET_ALGEBRA_H
#define TYPES_SET_SET_ALGEBRA_H

#include "store/commands/operations.h"

enum set_operation { SET_UNION, SET_INTERSECTION, SET_DIFFERENCE };

/* Puts the members of the result. */
void put_combined_sets(struct store *store, enum set_operation operation, struct reader keys,
                       struct reply *reply);

/* Stores the result, and puts the number of its members. The destination may be one of the keys. */
void store_combined_sets(struct store *store, enum set_operation operation,
                         struct slice destination, struct reader keys, struct reply *reply);

/* Puts the number of members of the intersection. Stops counting at `limit`, unless it is 0. */
void put_intersection_size(struct store *store, struct reader keys, int64_t limit,
                           struct reply *reply);

#endif
