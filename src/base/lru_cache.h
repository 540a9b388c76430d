/* A map from bytes to bytes that drops its least recently used entries. All operations take
 * constant time. */
#ifndef BASE_LRU_CACHE_H
#define BASE_LRU_CACHE_H

#include "base/bytes.h"
#include "base/hash_table.h"
#include "base/list.h"

/* A zeroed struct is an empty cache. It must not move once it has entries. */
struct lru_cache {
    struct hash_table table;
    struct list by_use; /* the least recently used entry first */
    size_t size;        /* bytes of memory */
};

/* Frees all entries. The cache remains usable. */
void lru_cache_clear(struct lru_cache *cache);

/* Drops entries until the cache takes at most `size_max` bytes. */
void lru_cache_trim(struct lru_cache *cache, size_t size_max);

/* Adds or replaces an entry, and returns its value for the caller to fill. */
uint8_t *lru_cache_put(struct lru_cache *cache, struct slice key, size_t value_size);

/* The value is borrowed until an entry is replaced or dropped. */
bool lru_cache_find(struct lru_cache *cache, struct slice key, struct slice *ret_value);

#endif
