/*
 * How commands count their work (work_budget.h). The executor counts what follows from the sizes of
 * a request and its reply. A command counts the rest: in advance with spend_work if it could take
 * long, or afterwards with note_work if one pass over a value bounds it.
 */
#ifndef STORE_EXECUTOR_WORK_H
#define STORE_EXECUTOR_WORK_H

#include "store/executor/executor.h"

enum { WORK_COMMAND = LIMIT(2000, 100) }; /* the fixed cost of each command of a transaction */

/* Arguments and a reply of this size together are part of the fixed cost of a command. */
enum { WORK_FREE_SIZE = 256 };

/* Chooses between two estimates of the same work. An entry of a released feature level must fail
 * exactly where it failed in its release, so it keeps the old one. */
static inline uint64_t work_estimate(const struct store *store, uint64_t calibrated,
                                     uint64_t released)
{
    return executor_has_work_limit(store) ? calibrated : released;
}

/* Counts work without checking the budget first. The command finishes, but a batch that has
 * exceeded its budget executes no further command. */
void note_work(struct store *store, uint64_t units);

/* As note_work, for work that released feature levels do not count. */
static inline void note_new_work(struct store *store, uint64_t units)
{
    note_work(store, work_estimate(store, units, 0));
}

/* Notes the work for the arguments of a call, and for its reply in store->page. */
void note_call_work(struct store *store, const struct command_row *row, const struct command *call);

/* Returns the work of changing `size` bytes or the facts of an item in place. `item` may be NULL.
 */
uint64_t item_edit_work(const struct store *store, const struct item *item, size_t size);

/* Returns the work of copying and hashing the bytes of `count` average elements. */
uint64_t element_bytes_work(const struct elements *elements, uint64_t count);

/* Returns the work of taking one element from a merge or a sort of `count` sources. */
static inline uint64_t merge_work(uint64_t count)
{
    enum { WORK_COMPARISON = 25 };
    return WORK_COMPARISON * (uint64_t)(64 - __builtin_clzll(count | 1));
}

#endif
