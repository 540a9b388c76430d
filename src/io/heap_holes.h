/*
 * `ulimit` counts address space, so it also counts the holes that freed blocks leave in the heap,
 * even after a trim. A hole can hold only blocks that are smaller than itself. To make its address
 * space available for blocks of any size, this module allocates the hole and unmaps its pages. This
 * must be done by the thread that freed the blocks.
 */
#ifndef IO_HEAP_HOLES_H
#define IO_HEAP_HOLES_H

#include "io/io.h"

/* Allocates blocks of this size until the holes run out, for a few milliseconds at most. Returns a
 * list in which each block begins with the address of the next one. The caller frees them. */
void *heap_holes_take(size_t size);

/* The holes whose pages are unmapped, oldest first. Zeroed: there are none. */
struct unmapped_holes {
    struct unmapped_hole *first;
    struct unmapped_hole *last;
    size_t count;
};

/* Frees about `wanted` bytes of address space if the heap has such holes, in a few milliseconds at
 * most. Returns the number of bytes freed. Temporarily uses some of the memory that is available
 * under `limit`. */
uint64_t heap_holes_unmap(struct unmapped_holes *holes, uint64_t wanted,
                          const struct io_memory_limit *limit);

/* Gives the holes back to malloc. */
void heap_holes_done(struct unmapped_holes *holes);

/* Returns the bytes in all holes. Takes time in proportion to their number. */
uint64_t heap_holes_size(void);

#endif
