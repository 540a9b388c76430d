#include "redis/client_state/tracked_keys.h"

#include "base/hash.h"
#include "base/memory.h"

#include <stdlib.h>

enum { CLIENTS_MIN = 1 /* most keys are read by one client */ };

static size_t memory_of(const struct tracked_key *key)
{
    return sizeof *key + key->size + key->client_capacity * sizeof key->clients[0];
}

void tracked_keys_init(struct tracked_keys *keys)
{
    *keys = (struct tracked_keys){0};
    list_init(&keys->all);
    list_init(&keys->dropped);
}

void tracked_keys_done(struct tracked_keys *keys)
{
    tracked_keys_clear(keys);
    (void)tracked_keys_free_step(keys, SIZE_MAX);
}

struct tracked_key *tracked_keys_find(const struct tracked_keys *keys, struct slice key)
{
    struct hash_node *at = hash_table_find(&keys->table, hash_bytes(key.data, key.size));
    for (; at != NULL; at = hash_node_next(at)) {
        struct tracked_key *found = CONTAINER_OF(at, struct tracked_key, node);
        if (slice_equal(tracked_key_name(found), key)) {
            return found;
        }
    }
    return NULL;
}

struct tracked_key *tracked_keys_oldest(const struct tracked_keys *keys)
{
    return list_empty(&keys->all) ? NULL : CONTAINER_OF(keys->all.next, struct tracked_key, link);
}

static struct tracked_key *new_key(struct tracked_keys *keys, struct slice name)
{
    struct tracked_key *key = memory_new(1, sizeof *key + name.size);
    key->size = (uint32_t)name.size;
    slice_copy(key->key, name);
    list_push_new(&keys->all, &key->link);
    hash_table_insert(&keys->table, &key->node, hash_bytes(name.data, name.size));
    keys->size += memory_of(key);
    return key;
}

/* Returns the place of the first client whose id is not smaller. */
static uint32_t place_of(const struct tracked_key *key, uint64_t client)
{
    uint32_t low = 0;
    uint32_t high = key->client_count;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (key->clients[middle] < client) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

void tracked_keys_add(struct tracked_keys *keys, struct slice name, uint64_t client)
{
    struct tracked_key *key = tracked_keys_find(keys, name);
    if (key == NULL) {
        key = new_key(keys, name);
    }
    const uint32_t place = place_of(key, client);
    if (place < key->client_count && key->clients[place] == client) {
        return;
    }
    if (key->client_count == key->client_capacity) {
        keys->size -= memory_of(key);
        key->client_capacity = key->client_capacity == 0 ? CLIENTS_MIN : 2 * key->client_capacity;
        key->clients = memory_grow(key->clients, key->client_capacity * sizeof key->clients[0]);
        keys->size += memory_of(key);
    }
    memmove(key->clients + place + 1, key->clients + place,
            (key->client_count - place) * sizeof key->clients[0]);
    key->clients[place] = client;
    key->client_count++;
    keys->item_count++;
}

static void free_key(struct tracked_key *key)
{
    free(key->clients);
    free(key);
}

void tracked_keys_remove(struct tracked_keys *keys, struct tracked_key *key)
{
    hash_table_remove(&keys->table, &key->node);
    list_remove(&key->link);
    keys->item_count -= key->client_count;
    keys->size -= memory_of(key);
    free_key(key);
}

void tracked_keys_keep_one(struct tracked_keys *keys, struct tracked_key *key, uint64_t client)
{
    CHECK(key->client_count > 0);
    keys->item_count -= key->client_count - 1;
    key->clients[0] = client;
    key->client_count = 1;
}

void tracked_keys_clear(struct tracked_keys *keys)
{
    list_move(&keys->dropped, &keys->all);
    hash_table_done(&keys->table);
    keys->item_count = 0;
    keys->size = 0;
}

bool tracked_keys_free_step(struct tracked_keys *keys, size_t count)
{
    for (struct list *at = keys->dropped.next, *next; count > 0 && at != &keys->dropped; count--) {
        next = at->next;
        list_remove(at);
        free_key(CONTAINER_OF(at, struct tracked_key, link));
        at = next;
    }
    return list_empty(&keys->dropped);
}
