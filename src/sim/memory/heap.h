/*
 * Counts the bytes that each simulated process has allocated: heap blocks at their requested size,
 * and the writable part of mappings, such as fiber stacks. The count is that of `ulimit -d` with an
 * allocator that wastes nothing, so it is the same in every build.
 *
 * Allocations reach the count through base/memory.h. The linker redirects free() to heap.c.
 */
#ifndef SIM_MEMORY_HEAP_H
#define SIM_MEMORY_HEAP_H

#include <stdint.h>

enum { HEAP_LARGEST_BLOCKS = 12 };

struct heap_count {
    uint64_t bytes;
    uint64_t peak;
    uint64_t ceiling;
    uint32_t largest[HEAP_LARGEST_BLOCKS]; /* the block sizes when it was first exceeded */
    uint32_t generation;                   /* Blocks of earlier processes no longer count. */
};

/* One thread can have one ledger at a time. */
struct heap_ledger *heap_ledger_new(void);
void heap_ledger_free(struct heap_ledger *ledger);

/* Charges the following allocations to `count`; NULL: to nobody. A block is credited to its owner
 * whenever it is freed. */
void heap_ledger_charge(struct heap_ledger *ledger, struct heap_count *count);

/* Begins the count of a new process. */
void heap_count_reset(struct heap_count *count);

#endif
