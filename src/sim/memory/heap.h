/*
 * Counts the bytes that each simulated process has allocated: heap blocks at their requested size,
 * and the writable part of mappings, such as fiber stacks. This is what `ulimit -d` would count if
 * the allocator had no overhead, so it is the same in every build.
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
    uint32_t largest[HEAP_LARGEST_BLOCKS]; /* block sizes when `ceiling` was first exceeded */
    uint32_t generation;                   /* Blocks of earlier processes no longer count. */
};

/* One thread can have one ledger at a time. */
struct heap_ledger *heap_ledger_new(void);
void heap_ledger_free(struct heap_ledger *ledger);

/* Charges subsequent allocations to `count`, or to no process if it is NULL. A freed block is
 * always credited to the process that allocated it. */
void heap_ledger_charge(struct heap_ledger *ledger, struct heap_count *count);

/* Resets the count for a new process. */
void heap_count_reset(struct heap_count *count);

#endif
