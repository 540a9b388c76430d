#include "front/redis/clients/watched_keys.h"

#include "base/hash.h"
#include "base/memory.h"
#include "command/command.h"

#include <stdlib.h>

struct watched_key {
    struct hash_node node; /* Only the first entry for a key is in the table. */
    struct watched_key *older;
    uint64_t revision;
    uint32_t size;
    uint8_t database;
    uint8_t name[];
};

bool watched_keys_has(const struct watched_keys *keys, uint8_t database, struct slice name)
{
    const struct hash_node *at =
        hash_table_find(&keys->table, hash_bytes_seeded(name.data, name.size, database));
    for (; at != NULL; at = hash_node_next(at)) {
        const struct watched_key *key = CONTAINER_OF(at, struct watched_key, node);
        if (key->database == database && slice_equal(slice_of(key->name, key->size), name)) {
            return true;
        }
    }
    return false;
}

void watched_keys_add(struct watched_keys *keys, uint8_t database, struct slice name,
                      uint64_t revision)
{
    struct watched_key *key = memory_new(1, sizeof *key + name.size);
    key->older = keys->newest;
    key->revision = revision;
    key->size = (uint32_t)name.size;
    key->database = database;
    memcpy(key->name, name.data, name.size);
    if (!watched_keys_has(keys, database, name)) {
        hash_table_insert(&keys->table, &key->node,
                          hash_bytes_seeded(name.data, name.size, database));
    }
    keys->newest = key;
    keys->count++;
    keys->size += WATCHED_KEY_COST + name.size;
}

void watched_keys_put_guards(const struct watched_keys *keys, uint32_t command_count,
                             struct buf *commands)
{
    int64_t skipped = (int64_t)keys->count + command_count;
    for (const struct watched_key *key = keys->newest; key != NULL; key = key->older) {
        skipped--;
        /* A guard cannot skip 0 commands. */
        struct command guard = command_guard(slice_of(key->name, key->size), key->revision,
                                             skipped == 0 ? 1 : skipped);
        guard.database = key->database;
        command_encode_into_batch(&guard, commands);
    }
}

void watched_keys_clear(struct watched_keys *keys)
{
    while (keys->newest != NULL) {
        struct watched_key *key = keys->newest;
        keys->newest = key->older;
        free(key);
    }
    hash_table_done(&keys->table);
    *keys = (struct watched_keys){0};
}
