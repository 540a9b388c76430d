/*
 * Predicts the memory that a write to strings will take, before it is logged. A prediction lets a
 * cache evict in advance, and protects clusters whose entries have no budget yet (executor.h).
 */
#ifndef STATE_TYPES_STRING_GROWTH_H
#define STATE_TYPES_STRING_GROWTH_H

#include "base/bytes.h"

struct map;

/*
 * Returns how much memory the largest BITOP result in an encoded write or batch will take, if that
 * is a large string. `map` is NULL while the keys cannot be read; then the result is UINT64_MAX if
 * there is any BITOP. A JOIN carries the prediction of the server that uploaded its commands.
 */
uint64_t bitop_growth(const struct map *map, struct slice write);

/* Returns how much an encoded write adds by COPY and by writes at an offset, such as SETBIT. Below
 * LEVEL_BUDGETS nothing else limits these. `map` may be NULL. */
uint64_t transaction_growth(const struct map *map, struct slice write);

#endif
