/*
 * Reduces a tree's memory use without changing its elements. Each step repacks the leaves of one
 * parent, if they are underfull.
 */
#include "store/tree/elements_node.h"

/* New leaves, and the elements of the next one. */
struct packer {
    struct elements_node *leaves[INNER_SLOTS];
    size_t leaf_count;
    uint8_t bytes[RUN_SIZE_MAX];
    size_t size;
    size_t count;
    unsigned holds;
};

static void end_packed_leaf(struct elements *elements, struct packer *packer)
{
    if (packer->count > 0) {
        struct elements_node *leaf =
            leaf_new(slice_of(packer->bytes, packer->size), packer->count, packer->holds);
        leaf_set_waypoints(leaf, elements->has_values);
        elements->memory += elements_node_footprint(leaf);
        packer->leaves[packer->leaf_count++] = leaf;
    }
    packer->size = 0;
    packer->count = 0;
    packer->holds = 0;
}

/* Moves the elements of a leaf into new ones. A shared or oversized leaf stays as it is. */
static void pack_leaf(struct elements *elements, struct packer *packer, struct elements_node *node)
{
    const struct elements_leaf *leaf = leaf_of(node);
    if (node->references > 1 || leaf->size > RUN_SIZE_MAX) {
        end_packed_leaf(elements, packer);
        packer->leaves[packer->leaf_count++] = node;
        return;
    }
    for (const uint8_t *at = leaf->bytes; at < leaf->bytes + leaf->size;) {
        const size_t size = (size_t)(element_skip(at, 1, elements->has_values) - at);
        if (packer->size + size > RUN_SIZE_MAX) {
            end_packed_leaf(elements, packer);
        }
        memcpy(packer->bytes + packer->size, at, size);
        packer->size += size;
        packer->count++;
        packer->holds |= node->holds;
        at += size;
    }
    elements_free_node(elements, node);
}

/* Whether the leaves of the parent are less than half full. Packing fuller ones costs more than it
 * saves, since their holes are too small for the new leaves. */
static bool has_thin_leaves(const struct elements_inner *parent)
{
    size_t size = 0;
    for (unsigned slot = 0; slot < parent->node.count; slot++) {
        size += leaf_of(parent->children[slot])->size;
    }
    return size < (size_t)(parent->node.count - 1) * RUN_SIZE_MAX / 2;
}

/* Replaces the parent at the end of the path by one with fewer leaves. */
static void pack_leaves(struct elements *elements, struct elements_place *path)
{
    struct elements_inner *old = inner_of(path->nodes[path->leaf]);
    struct packer packer = {.leaf_count = 0};
    for (unsigned slot = 0; slot < old->node.count; slot++) {
        pack_leaf(elements, &packer, old->children[slot]);
    }
    end_packed_leaf(elements, &packer);
    elements_free_node(elements, &old->node);
    struct elements_node *parent =
        inner_new(1, packer.leaves, packer.leaf_count, elements->is_sorted);
    elements->memory += elements_node_footprint(parent);
    elements_set_node(elements, path, path->leaf, parent);
}

uint64_t elements_pack(struct elements *elements, uint64_t rank)
{
    if (elements->root == NULL || elements->root->level == 0 || rank >= elements->count) {
        return UINT64_MAX;
    }
    struct elements_place path;
    elements_seek(elements, rank, &path);
    path.leaf--; /* The path now ends at the parent of the leaves. */
    struct elements_inner *parent = inner_of(path.nodes[path.leaf]);
    uint64_t end = rank - path.index;
    for (unsigned slot = path.slots[path.leaf]; slot < parent->node.count; slot++) {
        end += parent->counts[slot];
    }
    for (unsigned depth = 0; depth <= path.leaf; depth++) {
        if (path.nodes[depth]->references > 1) {
            return end;
        }
    }
    if (has_thin_leaves(parent)) {
        pack_leaves(elements, &path);
        elements_tidy_path(elements, &path);
    }
    return end;
}

/* ---- merging after removals ---- */

/* Merges nodes that removals have left nearly empty: see elements_write.c. */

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
        left->count = (uint16_t)(left->count + right->count);
        left = leaf_splice(left, before, 0, size);
        memcpy(leaf_of(left)->bytes + before, leaf_of(right)->bytes, size);
        left->holds |= right->holds;
        leaf_set_waypoints(left, elements->has_values);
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
