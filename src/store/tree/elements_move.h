/*
 * The walk of a compaction (base/slabs.h): passes the nodes and values of a tree of items to
 * slabs_move, with the trees in those values. What other trees share cannot move, and is skipped.
 */
#ifndef STORE_TREE_ELEMENTS_MOVE_H
#define STORE_TREE_ELEMENTS_MOVE_H

#include "store/tree/items.h"

enum { MOVE_DEPTHS = 3 }; /* items, their collections, and large elements in those */

/* Where the walk continues. A zeroed struct is at the beginning. */
struct move_cursor {
    struct buf key;               /* of the next item, since ranks change between steps */
    uint64_t ranks[MOVE_DEPTHS];  /* of the next element */
    uint64_t counts[MOVE_DEPTHS]; /* of the elements when that rank was noted */
    int64_t work_left;            /* of the present step */
};

/* Does a short step, and returns true after the last item. The tree may change between steps. */
bool items_move_step(struct items *items, struct move_cursor *cursor);

/* Frees the cursor's memory, and puts it at the beginning. */
void move_cursor_reset(struct move_cursor *cursor);

#endif
