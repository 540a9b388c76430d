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

#include "base/assert.h"
#include "base/bytes.h"
#include "base/pause.h"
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

/* ---- the heap of members ---- */

/*
 * A min-heap for merging sorted collections, which holds the next member of each. Equal members are
 * ordered by the number of their collection.
 */

struct next_member {
    struct slice member; /* borrowed from the collection */
    size_t source;       /* the number of the collection */
};

/* A zeroed struct is empty. */
struct member_heap {
    struct next_member *first; /* NULL: none was added yet */
    size_t count;
};

/* Initialize the heap for `count_max` collections, then add the first member of each non-empty
 * one. */
void member_heap_init(struct member_heap *heap, size_t count_max);
void member_heap_add(struct member_heap *heap, struct slice member, size_t source);

void member_heap_done(struct member_heap *heap);

static inline bool next_member_is_before(const struct next_member *a, const struct next_member *b)
{
    const int order = slice_compare(a->member, b->member);
    return order != 0 ? order < 0 : a->source < b->source;
}

/* These functions run for each member of each collection, so they are inline. */

/* Puts a member at the vacant root, and sifts it down to its position. */
static inline void member_heap_sift_down(struct member_heap *heap, struct next_member next)
{
    struct next_member *members = heap->first;
    size_t place = 0;
    for (;;) {
        pause_point(PAUSE_COMPARE + next.member.size / PAUSE_COPIED_BYTES);
        size_t child = 2 * place + 1;
        if (child + 1 < heap->count &&
            next_member_is_before(&members[child + 1], &members[child])) {
            child++;
        }
        if (child >= heap->count || !next_member_is_before(&members[child], &next)) {
            break;
        }
        members[place] = members[child];
        place = child;
    }
    members[place] = next;
}

/* Replaces the first member by the next one of the same collection. */
static inline void member_heap_replace_first(struct member_heap *heap, struct slice member)
{
    CHECK(heap->count > 0);
    member_heap_sift_down(heap, (struct next_member){member, heap->first[0].source});
}

/* Removes the first member, when its collection is exhausted. */
static inline void member_heap_remove_first(struct member_heap *heap)
{
    CHECK(heap->count > 0);
    heap->count--;
    if (heap->count > 0) {
        member_heap_sift_down(heap, heap->first[heap->count]);
    }
}

#endif
