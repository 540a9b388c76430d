/*
 * Each function returns false if the step's work is used up. The cursor then has the rank at which
 * to continue, for its own depth and those below. The recursion is bounded by ELEMENTS_DEPTH_MAX
 * and MOVE_DEPTHS.
 */
#include "store/tree/elements_move.h"

#include "base/amounts.h"
#include "base/slabs.h"
#include "store/tree/elements_node.h"
#include "store/tree/item_record.h"
#include "store/tree/large_element.h"

enum {
    STEP_WORK = LIMIT(2048, 16), /* blocks, which take a fraction of a millisecond */
    COPIED_PER_WORK = 512,       /* bytes */
};

static void *move_block(struct move_cursor *cursor, void *block, size_t size)
{
    void *moved = slabs_move(block, size);
    cursor->work_left -= 1 + (int64_t)(moved == block ? 0 : size / COPIED_PER_WORK);
    return moved;
}

/* NOLINTBEGIN(misc-no-recursion) */

static bool move_node(struct move_cursor *cursor, unsigned depth, struct elements_node **link,
                      uint64_t first);

/* Moves the one or two trees of a value. The ranks of the second one follow those of the first. */
static bool move_trees(struct move_cursor *cursor, unsigned depth, struct item_trees *trees)
{
    CHECK(depth < MOVE_DEPTHS);
    const uint64_t count = trees->count + trees->members_count;
    /* The elements that were removed since the last step may have been before the cursor. */
    cursor->ranks[depth] = minus(cursor->ranks[depth], minus(cursor->counts[depth], count));
    cursor->counts[depth] = count;
    const bool is_done = move_node(cursor, depth, &trees->elements, 0) &&
                         move_node(cursor, depth, &trees->members, trees->count);
    cursor->ranks[depth] = is_done ? 0 : cursor->ranks[depth];
    return is_done;
}

static bool move_outside_value(struct move_cursor *cursor, struct slice record)
{
    struct outside_value *outside;
    uint8_t *link = record_outside_link(record);
    if (link == NULL) {
        return true;
    }
    memcpy(&outside, link, sizeof outside);
    if (outside->references > 1) {
        return true;
    }
    outside = move_block(cursor, outside, sizeof *outside + outside->size);
    memcpy(link, &outside, sizeof outside);
    if ((record.data[0] & RECORD_HAS_TREES) == 0) {
        return true;
    }
    struct item_trees trees;
    memcpy(&trees, outside->bytes, sizeof trees);
    const bool is_done = move_trees(cursor, 1, &trees);
    memcpy(outside->bytes, &trees, sizeof trees);
    return is_done;
}

static bool move_outside_values(struct move_cursor *cursor, const struct elements_leaf *leaf,
                                uint64_t first)
{
    struct element element;
    const uint8_t *at = leaf->bytes;
    for (uint64_t rank = first; rank < first + leaf->node.count; rank++) {
        at = element_read(at, true, &element);
        if (rank >= cursor->ranks[0] && !move_outside_value(cursor, element.value)) {
            cursor->ranks[0] = rank;
            return false;
        }
    }
    return true;
}

/* Ranks count only the handles here. A leaf has no more of those than elements. */
static bool move_large_elements(struct move_cursor *cursor, unsigned depth,
                                const struct elements_leaf *leaf, uint64_t first)
{
    struct slice rest = slice_of(leaf->bytes, leaf->size);
    uint64_t rank = first;
    for (struct large_element large; large_elements_next(&rest, &large); rank++) {
        if (rank < cursor->ranks[depth]) {
            continue;
        }
        struct item_trees trees = {.elements = large.root, .count = large.count};
        const bool is_done = move_trees(cursor, depth + 1, &trees);
        large.root = trees.elements;
        memcpy((uint8_t *)rest.data - sizeof large, &large, sizeof large);
        if (!is_done) {
            cursor->ranks[depth] = rank;
            return false;
        }
    }
    return true;
}

/* `first` is the rank of the first element below the node. */
static bool move_node(struct move_cursor *cursor, unsigned depth, struct elements_node **link,
                      uint64_t first)
{
    if (*link == NULL || (*link)->references > 1) {
        return true;
    }
    struct elements_node *node = *link = move_block(cursor, *link, elements_node_size(*link));
    if (node->level == 0 && (node->holds & HOLDS_OUTSIDE) != 0) {
        return move_outside_values(cursor, leaf_of(node), first);
    }
    if (node->level == 0) {
        return (node->holds & HOLDS_LARGE) == 0 ||
               move_large_elements(cursor, depth, leaf_of(node), first);
    }
    struct elements_inner *inner = inner_of(node);
    for (unsigned slot = 0; slot < node->count; first += inner->counts[slot++]) {
        if (first + inner->counts[slot] <= cursor->ranks[depth]) {
            continue;
        }
        if (cursor->work_left <= 0 && first > cursor->ranks[depth]) {
            cursor->ranks[depth] = first;
            return false;
        }
        if (!move_node(cursor, depth, &inner->children[slot], first)) {
            return false;
        }
    }
    return true;
}

/* NOLINTEND(misc-no-recursion) */

bool items_move_step(struct items *items, struct move_cursor *cursor)
{
    struct item room;
    if (items_get(items, buf_slice(&cursor->key), &room) == NULL) {
        memset(cursor->ranks, 0, sizeof cursor->ranks);
    }
    cursor->ranks[0] = items_rank(items, buf_slice(&cursor->key));
    cursor->work_left = STEP_WORK;
    items->known.is_found = false;
    if (move_node(cursor, 0, &items->elements.root, 0)) {
        move_cursor_reset(cursor);
        return true;
    }
    struct elements_place place;
    elements_seek(&items->elements, cursor->ranks[0], &place);
    buf_set(&cursor->key, items_at(items, &place, &room)->key);
    return false;
}

void move_cursor_reset(struct move_cursor *cursor)
{
    buf_done(&cursor->key);
    *cursor = (struct move_cursor){0};
}
