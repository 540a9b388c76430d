/*
 * Allocates the nodes and values of trees, and counts their bytes. Trees share nodes, so the sum of
 * their sizes does not tell how much memory a frozen tree keeps from being freed. This count does.
 */
#ifndef STATE_TREE_TREE_MEMORY_H
#define STATE_TREE_TREE_MEMORY_H

#include <stddef.h>
#include <stdint.h>

/* From now on, this thread's allocations are counted there, as allocation_footprint does. NULL:
 * they are not counted. */
void tree_memory_count(uint64_t *counter);

/* `size` is the same when the memory is allocated and freed. */
void *tree_memory_new(size_t size);
void *tree_memory_grow(void *memory, size_t size, size_t new_size);
void tree_memory_free(void *memory, size_t size);

#endif
