/*
 * Loads the keys of upcoming commands into the CPU cache. In a large database, a lookup mostly
 * waits for memory, and prefetching lets the cache misses of many lookups overlap.
 *
 * Prefetching far ahead would evict the first keys again. So a long batch prefetches its own
 * commands as it goes, and only short batches and single commands are prefetched together.
 */
#ifndef STORE_EXECUTOR_PREFETCH_H
#define STORE_EXECUTOR_PREFETCH_H

#include "base/bytes.h"

struct map;

enum { PREFETCH_SHORT_BATCH_SIZE = 256 }; /* bytes of commands */

/* Whether the data is large enough that prefetching can pay off. */
bool prefetch_is_useful(const struct map *map);

/* Prefetches at most PREFETCH_MAX keys. */
void prefetch_keys(const struct map *map, unsigned database, const struct slice keys[],
                   size_t count);

/* Prefetches for the first of these encoded commands, which may be unchecked. Returns how many need
 * no further prefetching: at least one, if there is any. */
size_t prefetch_entries(const struct map *map, const struct slice commands[], size_t count);

/* The same for the content of a batch. */
size_t prefetch_batch(const struct map *map, struct slice commands);

#endif
