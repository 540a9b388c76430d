/*
 * The keys that clients may have cached (CLIENT TRACKING), each with the ids of those clients. When
 * a key is written, its clients get an invalidation, and the key is removed from the table. The id
 * of a disconnected client stays until then, which avoids a search for its keys.
 */
#ifndef REDIS_CLIENT_STATE_TRACKED_KEYS_H
#define REDIS_CLIENT_STATE_TRACKED_KEYS_H

#include "base/bytes.h"
#include "base/hash_table.h"
#include "base/list.h"

struct tracked_key {
    struct hash_node node;
    struct list link;  /* in tracked_keys.all or dropped */
    uint64_t *clients; /* ids, the smallest first */
    uint32_t client_count;
    uint32_t client_capacity;
    uint32_t size;
    uint8_t key[];
};

struct tracked_keys {
    struct hash_table table;
    struct list all;     /* struct tracked_key, the oldest first */
    struct list dropped; /* the same: not in the table any more, and not yet freed */
    uint64_t item_count; /* clients of all keys */
    uint64_t size;       /* bytes of memory */
};

void tracked_keys_init(struct tracked_keys *keys);
void tracked_keys_done(struct tracked_keys *keys);

static inline struct slice tracked_key_name(const struct tracked_key *key)
{
    return slice_of(key->key, key->size);
}

/* Records that a client has cached the key. */
void tracked_keys_add(struct tracked_keys *keys, struct slice key, uint64_t client);

struct tracked_key *tracked_keys_find(const struct tracked_keys *keys, struct slice key);

/* Returns the key that was added first, or NULL. */
struct tracked_key *tracked_keys_oldest(const struct tracked_keys *keys);

/* tracked_keys_remove drops the key with all its clients. tracked_keys_keep_one makes `client` the
 * key's only client. */
void tracked_keys_remove(struct tracked_keys *keys, struct tracked_key *key);
void tracked_keys_keep_one(struct tracked_keys *keys, struct tracked_key *key, uint64_t client);

/* tracked_keys_clear removes all keys without freeing them. tracked_keys_free_step frees up to
 * `count` removed keys, and returns true when none is left. */
void tracked_keys_clear(struct tracked_keys *keys);
bool tracked_keys_free_step(struct tracked_keys *keys, size_t count);

#endif
