/*
 * Allocates the nodes and values of trees, and counts their bytes. Trees share nodes, so the sum of
 * their sizes does not show how much memory a frozen tree retains. This count does.
 */
#ifndef STORE_TREE_TREE_MEMORY_H
#define STORE_TREE_TREE_MEMORY_H

#include <stddef.h>
#include <stdint.h>

struct slabs;

/* Counts this thread's subsequent allocations in `*counter`, as measured by allocation_footprint.
 * NULL turns counting off. */
void tree_memory_count(uint64_t *counter);

/* Takes this thread's subsequent allocations from `slabs`, which must outlive them. NULL: from
 * malloc, so that they cannot be compacted. */
void tree_memory_use(struct slabs *slabs);

/* Memory must be freed with the `size` that it was allocated with. */
void *tree_memory_new(size_t size);
void *tree_memory_grow(void *memory, size_t size, size_t new_size);
void tree_memory_free(void *memory, size_t size);

#endif
