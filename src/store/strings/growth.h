/*
 * Predicts the memory that a write to strings will take, before it is logged. A prediction lets a
 * cache evict in advance, and protects clusters whose entries have no budget yet (executor.h).
 */
#ifndef STORE_STRINGS_GROWTH_H
#define STORE_STRINGS_GROWTH_H

#include "base/bytes.h"

struct map;

/*
 * Returns how much memory the large string that an encoded write or batch creates will take: the
 * largest BITOP result, or for a JOIN, the prediction of the server that uploaded its commands.
 * `map` is NULL while the keys cannot be read; then any BITOP yields UINT64_MAX.
 */
uint64_t result_growth(const struct map *map, struct slice write);

#endif
