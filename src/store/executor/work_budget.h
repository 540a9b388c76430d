/*
 * Limits the work that one log entry may cause, since a server does nothing else meanwhile. Most
 * commands cause work in proportion to their own size, which is limited anyway. Others depend on
 * stored data: the value that they copy, or the keys that they look at. These spend work from the
 * budget first, and are rejected if it is not enough:
 *
 *     own       for each command, so that small values and a few keys always fit
 *     shared    for all commands of the entry: executor.h says how much that is
 *
 * Work is counted from sizes, never measured as time, so all servers reject the same commands. A
 * unit stands for half a nanosecond of CPU time; test/redis/clients/test_work.py calibrates
 * that. Entries of released feature levels keep the estimates of their release: work.h.
 */
#ifndef STORE_EXECUTOR_WORK_BUDGET_H
#define STORE_EXECUTOR_WORK_BUDGET_H

#include "base/limits.h"

#include <stdint.h>

enum {
    /* the shared budget of a pipeline, which takes 20 to 100 ms */
    WORK_SHARED_MAX = LIMIT(128 * 1024 * 1024, 64 * 1024),
    WORK_OWN_MAX = 4 * 1024,
    WORK_PER_MS = LIMIT(2 * 1000 * 1000, 8),
    WORK_KEY = 100,          /* the work of looking at a key */
    WORK_KEY_DELETED = 1024, /* the work of deleting a key of a range */
    WORK_ELEMENT = 1024,     /* the work of adding or removing an element of a collection */
    WORK_ELEMENT_READ = 100, /* the work of looking at an element */
    WORK_NEW_BYTE =
        3, /* added for each byte that a value grows: its memory may be used for the first time */
};

/* Below LEVEL_WORK: the shared budget of a transaction. */
static const uint64_t WORK_TRANSACTION_MAX = LIMIT(UINT64_C(1) << 32, 256 * 1024);

/* Below LEVEL_WORK, a single command gets more for each byte of the state, up to 16 times
 * the work of a transaction. */
enum { WORK_PER_STORED_BYTE = LIMIT(256, 1), WORK_SINGLE_FACTOR = 16 };

/* Converts a time limit to work. A limit of 0 means none. */
static inline uint64_t work_of_time_limit(uint32_t limit_ms)
{
    return (uint64_t)(limit_ms == 0 ? UINT32_MAX : limit_ms) * WORK_PER_MS;
}

struct work_budget {
    uint64_t own;
    uint64_t shared;
    uint64_t spent;   /* work that was spent from `own` and `shared` together */
    uint64_t noted;   /* note_work */
    bool must_finish; /* Cancelling the task does not stop this work. */
};

/* Spends work from the budget. Returns false, and spends nothing, if the budget is too small. */
static inline bool work_budget_spend(struct work_budget *work, uint64_t units)
{
    uint64_t own = units < work->own ? units : work->own;
    if (units - own > work->shared) {
        return false;
    }
    work->own -= own;
    work->shared -= units - own;
    work->spent += units;
    return true;
}

#endif
