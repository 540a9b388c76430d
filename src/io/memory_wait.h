/*
 * Lets a background thread survive a command that takes all memory. Only the main thread can
 * release the reserve (base/memory.h), which it does when that command has to wait.
 */
#ifndef IO_MEMORY_WAIT_H
#define IO_MEMORY_WAIT_H

#include "base/pause.h"

struct memory_wait {
    struct pauser pauser;
    int64_t allocations; /* pausing.allocations at the last failure; each attempt subtracts 1 */
    unsigned retries;
};

/* Until pause_end, the calling thread retries a failed allocation for a few seconds before it
 * aborts the process. */
void memory_wait_begin(struct memory_wait *wait);

#endif
