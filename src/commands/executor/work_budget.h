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
 * unit takes up to half a nanosecond. It is a byte of a value that is written again, a cell of an
 * LCS, or a step of matching a key with a pattern.
 */
#ifndef COMMANDS_WORK_BUDGET_H
#define COMMANDS_WORK_BUDGET_H

#include "base/limits.h"

#include <stdbool.h>
#include <stdint.h>

enum {
    /* the shared budget of a pipeline, which takes 20 to 100 ms */
    WORK_SHARED_MAX = LIMIT(128 * 1024 * 1024, 64 * 1024),
    WORK_OWN_MAX = 4 * 1024,
    WORK_KEY = 100,          /* the work of looking at a key */
    WORK_KEY_DELETED = 1024, /* the work of deleting a key of a range */
    WORK_ELEMENT = 1024,     /* the work of adding or removing an element of a collection */
    WORK_ELEMENT_READ = 100, /* the work of looking at an element */
    WORK_NEW_BYTE =
        3, /* added for each byte that a value grows: its memory may be used for the first time */
};

/* The shared budget of a transaction, which takes 1 to 3 s. */
static const uint64_t WORK_TRANSACTION_MAX = LIMIT(UINT64_C(1) << 32, 256 * 1024);

/* A single command may visit all data, so it gets more for each byte of the state, up to 16 times
 * the work of a transaction. */
enum { WORK_PER_STORED_BYTE = LIMIT(256, 1), WORK_SINGLE_FACTOR = 16 };

struct work_budget {
    uint64_t own;
    uint64_t shared;
    uint64_t spent; /* work that was spent from `own` and `shared` together */
    uint64_t noted; /* work_budget_note */
};

/* Counts work that a command has done without asking first, since released versions did not limit
 * it. The command finishes, but a batch that has noted too much executes no further call. */
static inline void work_budget_note(struct work_budget *work, uint64_t units)
{
    work->noted += units;
}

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
