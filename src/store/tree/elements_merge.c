/* Merges nodes that removals have left nearly empty: see elements_write.c. */
#include "store/tree/elements_node.h"

static bool is_small(const struct elements_node *node)
{
    return node->level == 0 ? leaf_of(node)->size < RUN_SIZE_MAX / 4
                            : node->count < INNER_SLOTS / 4;
}

static bool can_merge(const struct elements_node *left, const struct elements_node *right)
{
    if (left->level == 0) {
        return leaf_of(left)->size + leaf_of(right)->size <= RUN_SIZE_MAX / 4 * 3;
    }
    return left->count + right->count <= INNER_SLOTS / 4 * 3;
}

/* Moves everything from the right node into the left one. Both may be changed. Returns the left
 * one, which may have moved. */
static struct elements_node *merge_nodes(struct elements *elements, struct elements_node *left,
                                         struct elements_node *right)
{
    elements->memory -= elements_node_footprint(left);
    if (left->level == 0) {
        const size_t before = leaf_of(left)->size;
        const size_t size = leaf_of(right)->size;
        left = leaf_splice(left, before, 0, size);
        memcpy(leaf_of(left)->bytes + before, leaf_of(right)->bytes, size);
        left->count = (uint16_t)(left->count + right->count);
        left->holds |= right->holds;
    } else {
        struct elements_node *children[INNER_SLOTS];
        const size_t count = left->count + right->count;
        memcpy(children, inner_of(left)->children, left->count * sizeof children[0]);
        memcpy(&children[left->count], inner_of(right)->children,
               right->count * sizeof children[0]);
        const unsigned level = left->level;
        elements_node_free(left);
        left = inner_new(level, children, count, elements->is_sorted);
    }
    elements->memory += elements_node_footprint(left);
    elements_free_node(elements, right);
    return left;
}

/* Merges the node at this depth with a neighbour if possible. */
static void merge(struct elements *elements, const struct elements_place *path, unsigned depth)
{
    struct elements_inner *parent = inner_of(path->nodes[depth - 1]);
    const unsigned slot = path->slots[depth - 1];
    for (unsigned left = slot == 0 ? 0 : slot - 1; left <= slot && left + 1u < parent->node.count;
         left++) {
        if (can_merge(parent->children[left], parent->children[left + 1])) {
            struct elements_node *right = elements_node_own(parent->children[left + 1]);
            parent->counts[left] += parent->counts[left + 1];
            parent->children[left] =
                merge_nodes(elements, elements_node_own(parent->children[left]), right);
            if (has_earliest(&parent->node)) {
                parent->earliest[left] = node_earliest(parent->children[left]);
            }
            inner_remove(parent, left + 1);
            return;
        }
    }
}

void elements_tidy_path(struct elements *elements, struct elements_place *path)
{
    for (unsigned depth = path->leaf; depth > 0; depth--) {
        struct elements_node *node = path->nodes[depth];
        if (node->count == 0) {
            inner_remove(inner_of(path->nodes[depth - 1]), path->slots[depth - 1]);
            elements_free_node(elements, node);
        } else if (is_small(node)) {
            merge(elements, path, depth);
        } else {
            break;
        }
    }
    while (elements->root->level > 0 && elements->root->count <= 1) {
        struct elements_node *root = elements->root;
        elements->root = root->count == 1
                             ? inner_of(root)->children[0]
                             : leaf_new(slice_of(NULL, 0), 0, root->holds & HOLDS_ITEMS);
        elements->memory += root->count == 1 ? 0 : elements_node_footprint(elements->root);
        elements_free_node(elements, root);
    }
}
