#include "base/lru_cache.h"

#include "base/hash.h"
#include "base/memory.h"

#include <stdlib.h>

struct lru_entry {
    struct hash_node node;
    struct list link;
    size_t key_size;
    size_t value_size;
    uint8_t bytes[]; /* the key, then the value */
};

static bool has_key(const struct lru_entry *entry, struct slice key)
{
    return slice_equal(slice_of(entry->bytes, entry->key_size), key);
}

/* Hashing a long key takes longer than comparing it, so the newest entries are tried first. */
static struct lru_entry *find(const struct lru_cache *cache, struct slice key)
{
    enum { TRIED_MAX = 4 };
    struct list *link = cache->by_use.prev;
    for (size_t i = 0; i < TRIED_MAX && i < cache->table.count; i++, link = link->prev) {
        struct lru_entry *entry = CONTAINER_OF(link, struct lru_entry, link);
        if (has_key(entry, key)) {
            return entry;
        }
    }
    for (struct hash_node *node = hash_table_find(&cache->table, hash_bytes(key.data, key.size));
         node != NULL; node = hash_node_next(node)) {
        struct lru_entry *entry = CONTAINER_OF(node, struct lru_entry, node);
        if (has_key(entry, key)) {
            return entry;
        }
    }
    return NULL;
}

static void drop(struct lru_cache *cache, struct lru_entry *entry)
{
    hash_table_remove(&cache->table, &entry->node);
    list_remove(&entry->link);
    cache->size -= sizeof *entry + entry->key_size + entry->value_size;
    free(entry);
}

void lru_cache_trim(struct lru_cache *cache, size_t size_max)
{
    while (cache->size > size_max) {
        struct list *oldest = list_pop(&cache->by_use);
        CHECK(oldest != NULL);
        drop(cache, CONTAINER_OF(oldest, struct lru_entry, link));
    }
}

void lru_cache_clear(struct lru_cache *cache)
{
    lru_cache_trim(cache, 0);
    hash_table_done(&cache->table);
    *cache = (struct lru_cache){0};
}

uint8_t *lru_cache_put(struct lru_cache *cache, struct slice key, size_t value_size)
{
    struct lru_entry *old = find(cache, key);
    if (old != NULL) {
        drop(cache, old);
    }
    if (cache->size == 0) {
        list_init(&cache->by_use);
    }
    const size_t size = sizeof(struct lru_entry) + key.size + value_size;
    struct lru_entry *entry = memory_grow(NULL, size);
    *entry = (struct lru_entry){.key_size = key.size, .value_size = value_size};
    memcpy(entry->bytes, key.data, key.size);
    list_push_new(&cache->by_use, &entry->link);
    hash_table_insert(&cache->table, &entry->node, hash_bytes(key.data, key.size));
    cache->size += size;
    return entry->bytes + key.size;
}

bool lru_cache_find(struct lru_cache *cache, struct slice key, struct slice *ret_value)
{
    struct lru_entry *entry = find(cache, key);
    if (entry != NULL) {
        list_move_node(&cache->by_use, &entry->link);
        *ret_value = slice_of(entry->bytes + entry->key_size, entry->value_size);
    }
    return entry != NULL;
}
