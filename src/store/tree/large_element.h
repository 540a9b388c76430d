/*
 * Large elements. Instead of their bytes, a leaf stores a handle: a reference to a tree of blocks
 * (store/values/string_value.h). So moving, copying or hashing a large element takes constant
 * time.
 *
 * Every leaf owns one reference for each handle in it. Inserting an element adds that reference,
 * and removing the element drops it. A handle is valid only in this process, so elements with
 * handles are never stored as a run.
 */
#ifndef STORE_TREE_LARGE_ELEMENT_H
#define STORE_TREE_LARGE_ELEMENT_H

#include "store/tree/elements.h"

/* A handle. `size` is that of the element; the other fields are those of its tree. */
struct large_element {
    struct elements_node *root;
    uint64_t count;
    uint64_t memory;
    uint64_t bytes;
    uint64_t digest;
    uint64_t size;
};

static inline struct large_element large_element_read(struct slice handle)
{
    struct large_element large;
    memcpy(&large, handle.data, sizeof large);
    return large;
}

/* Returns what the blocks add to the `bytes` of a collection. The result always exceeds
 * RUN_SIZE_MAX, even if all blocks are gaps. */
static inline uint64_t large_element_weight(const struct large_element *large)
{
    return RUN_SIZE_MAX + 1 + elements_weight(large->count, large->bytes);
}

/* Returns the sum of the sizes of all large elements. Visits every leaf. */
uint64_t large_elements_size(const struct elements *elements);

/* Whether the last element may be large. Checks only the flags of the last leaf. */
bool large_elements_may_end(const struct elements *elements);

/* ---- for the tree ---- */

/* Adds a reference for a handle that is written to a leaf, and counts its blocks. */
void large_element_add(struct elements *elements, struct slice handle);

/* Undoes large_element_add for all handles in packed elements, which are about to be removed. */
void large_elements_remove(struct elements *elements, struct slice packed);

/* Add and drop the references of a leaf that is copied or freed. */
void large_elements_share(struct slice leaf);
void large_elements_drop(struct slice leaf, struct elements_garbage *garbage);

/* Finds the next handle in packed elements. Returns false at their end. */
bool large_elements_next(struct slice *packed, struct large_element *ret_large);

#endif
