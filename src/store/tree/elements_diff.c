#include "store/tree/elements_diff.h"

#include "base/pause.h"
#include "store/tree/elements_node.h"

enum { PAUSE_COMPARISON = 20 };

void elements_diff_begin(struct elements_diff *diff, const struct elements *before,
                         const struct elements *after)
{
    diff->before.elements = before;
    diff->after.elements = after;
    elements_diff_skip(&diff->before, 0);
    elements_diff_skip(&diff->after, 0);
}

void elements_diff_skip(struct elements_diff_side *side, uint64_t count)
{
    elements_seek(side->elements, count, &side->place);
}

/* Moves the place past the last element below the node at this depth of its path. */
static void move_to_end(struct elements_place *place, unsigned depth)
{
    for (; depth < place->leaf; depth++) {
        const struct elements_inner *inner = inner_of(place->nodes[depth]);
        place->slots[depth] = (uint16_t)(inner->node.count - 1);
        place->nodes[depth + 1] = inner->children[place->slots[depth]];
    }
    place->index = place->nodes[depth]->count;
    place->offset = leaf_of(place->nodes[depth])->size;
}

/* Returns the next sibling of the node at this depth of the path, or NULL. */
static struct elements_node *next_sibling(const struct elements_place *place, unsigned depth)
{
    if (depth == 0) {
        return NULL;
    }
    const struct elements_inner *parent = inner_of(place->nodes[depth - 1]);
    const unsigned slot = place->slots[depth - 1] + 1u;
    return slot < parent->node.count ? parent->children[slot] : NULL;
}

/* If both places are at the same element of a shared leaf, moves them past the largest shared
 * subtree that contains it, and past the shared siblings that follow. */
static bool skip_shared(struct elements_place *a, struct elements_place *b)
{
    unsigned depth_a = a->leaf;
    unsigned depth_b = b->leaf;
    if (a->nodes[depth_a] != b->nodes[depth_b] || a->offset != b->offset) {
        return false;
    }
    while (depth_a > 0 && depth_b > 0 && a->nodes[depth_a - 1] == b->nodes[depth_b - 1]) {
        depth_a--;
        depth_b--;
    }
    for (struct elements_node *next;
         (next = next_sibling(a, depth_a)) != NULL && next == next_sibling(b, depth_b);) {
        a->slots[depth_a - 1]++;
        b->slots[depth_b - 1]++;
        a->nodes[depth_a] = next;
        b->nodes[depth_b] = next;
    }
    move_to_end(a, depth_a);
    move_to_end(b, depth_b);
    return true;
}

static bool are_equal(const struct element *a, const struct element *b)
{
    return a->expires_ms == b->expires_ms && a->is_large == b->is_large &&
           slice_equal(a->value, b->value) && slice_equal(a->key, b->key);
}

static bool peek(struct elements_diff_side *side)
{
    side->has_element = elements_at(side->elements, &side->place, &side->element);
    return side->has_element;
}

static void advance(struct elements_diff_side *side)
{
    if (side->has_element) {
        (void)elements_next(side->elements, &side->place, &side->element);
    }
}

bool elements_diff_next(struct elements_diff *diff)
{
    struct elements_diff_side *before = &diff->before;
    struct elements_diff_side *after = &diff->after;
    const bool are_trees = before->elements->root != NULL && after->elements->root != NULL;
    for (;;) {
        pause_point(PAUSE_COMPARISON);
        const bool has_before = peek(before);
        const bool has_both = peek(after) && has_before;
        if (has_both && are_trees && skip_shared(&before->place, &after->place)) {
            continue;
        }
        const bool is_equal = has_both && are_equal(&before->element, &after->element);
        if (has_both && !is_equal && before->elements->is_sorted) {
            const int order = slice_compare(before->element.key, after->element.key);
            before->has_element = order <= 0;
            after->has_element = order >= 0;
        }
        advance(before);
        advance(after);
        if (!is_equal) {
            return before->has_element || after->has_element;
        }
    }
}
