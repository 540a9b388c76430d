/*
 * Predicts the memory that a write to strings will take, before it is logged. A prediction lets a
 * cache evict in advance, and protects clusters whose entries have no budget yet (executor.h).
 */
#ifndef STATE_COMMANDS_STRING_GROWTH_H
#define STATE_COMMANDS_STRING_GROWTH_H

#include "base/bytes.h"

struct map;

/*
 * Returns how much memory the large results of BITOP in an encoded write or batch will take. `map`
 * is NULL while the keys cannot be read; then the result is UINT64_MAX if there is any BITOP. A
 * JOIN has the number from the server that has uploaded its commands.
 */
uint64_t bitop_growth(const struct map *map, struct slice write);

/* Returns how much an encoded write adds by COPY and by writes at an offset, such as SETBIT. Below
 * LEVEL_BUDGETS nothing else limits these. `map` may be NULL. */
uint64_t transaction_growth(const struct map *map, struct slice write);

#endif
