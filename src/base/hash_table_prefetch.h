/* For code that knows its next lookups in a hash table that is much larger than the CPU cache. */
#ifndef BASE_HASH_TABLE_PREFETCH_H
#define BASE_HASH_TABLE_PREFETCH_H

#include "base/hash_table.h"

enum { HASH_PREFETCH_MAX = 32 };

/* Loads what finding and then inserting up to HASH_PREFETCH_MAX hashes will read: their buckets,
 * those that the insertions split, and the entries of both. The cache misses overlap. */
void hash_table_prefetch(const struct hash_table *table, const uint64_t hashes[], size_t count);

#endif
