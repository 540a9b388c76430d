/* Searches the nodes of a sorted tree. Every read and write of a key does this, so it is inline. */
#ifndef STORE_TREE_ELEMENTS_SEARCH_H
#define STORE_TREE_ELEMENTS_SEARCH_H

#include "base/compare.h"
#include "store/tree/elements_node.h"

STATIC_CHECK(INNER_SLOTS <= 64, "find_head takes at most six steps");

/* Returns the first key below a node. */
static inline struct slice first_key(const struct elements_node *node)
{
    while (node->level > 0) {
        node = inner_of(node)->children[0];
    }
    struct slice key;
    (void)element_read_part(leaf_of(node)->bytes, &key);
    return key;
}

/* Returns the eight bytes after the prefix as a number. A shorter key is padded with zeros. */
static inline uint64_t head_of(const struct elements_inner *inner, struct slice key)
{
    const size_t size = key.size - inner->prefix_size;
    const uint8_t *at = key.data + inner->prefix_size;
    uint64_t head = 0;
    if (size >= sizeof head) {
        memcpy(&head, at, sizeof head);
    } else if (size > 0 && key.size >= sizeof head) { /* faster than copying a few bytes */
        memcpy(&head, at + size - sizeof head, sizeof head);
        return be64toh(head) << 8 * (sizeof head - size);
    } else if (size > 0) {
        memcpy(&head, at, size);
    }
    return be64toh(head);
}

/* Whether the key comes before all keys with the node's prefix (<0), has the prefix (0), or comes
 * after them (>0). */
static inline int compare_with_prefix(const struct elements_inner *inner, struct slice key)
{
    if (key.size < inner->prefix_size) {
        return slice_compare(key, slice_of(inner->prefix, inner->prefix_size));
    }
    return compare_bytes(key.data, inner->prefix, inner->prefix_size);
}

/* A step of a binary search. With PGO, `?:` becomes a branch that the CPU cannot predict. */
static inline size_t step_if(bool condition, size_t step)
{
    return step & -(size_t)condition;
}

/* Returns the last child whose head is not greater, or else the first child. The node has at least
 * two children. */
static inline size_t find_head(const struct elements_inner *inner, uint64_t head)
{
    const size_t count = inner->node.count;
    const size_t span = (size_t)1 << (31 - __builtin_clz((unsigned)count - 1));
    size_t slot = step_if(inner->heads[count - span] <= head, count - span);
#pragma GCC unroll 5
    for (size_t step = 16; step > 0; step /= 2) {
        if (step < span) {
            slot += step_if(inner->heads[slot + step] <= head, step);
        }
    }
    return slot;
}

/* Guesses the key's child, for a prefetch. Unlike inner_search, it reads no other node, so it may
 * be wrong if the key's head equals a child's. */
static inline size_t inner_guess(const struct elements_inner *inner, struct slice key)
{
    const int order = inner->node.count == 1 ? -1 : compare_with_prefix(inner, key);
    if (order != 0) {
        return order < 0 ? 0 : inner->node.count - 1u;
    }
    return find_head(inner, head_of(inner, key));
}

/* Returns the child that the key belongs to. */
static inline __attribute__((always_inline)) size_t inner_search(const struct elements_inner *inner,
                                                                 struct slice key)
{
    const int order = inner->node.count == 1 ? -1 : compare_with_prefix(inner, key);
    if (order != 0) {
        return order < 0 ? 0 : inner->node.count - 1u;
    }
    const uint64_t head = head_of(inner, key);
    size_t to = find_head(inner, head);
    if (to == 0 || inner->heads[to] != head) {
        return to;
    }
    size_t from = to - 1; /* The key is in one of the children from `from` to `to`. */
    while (from > 0 && inner->heads[from] == head) {
        from--;
    }
    while (from < to) {
        const size_t middle = to - (to - from) / 2;
        if (slice_compare(first_key(inner->children[middle]), key) <= 0) {
            from = middle;
        } else {
            to = middle - 1;
        }
    }
    return from;
}

#endif
