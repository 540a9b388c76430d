#include "redis/client_state/watched_keys.h"

#include "base/hash.h"
#include "base/memory.h"
#include "cluster/interface/observe.h"
#include "redis/connection.h"
#include "server/connections/front.h"
#include "store/encoding/command.h"

#include <stdlib.h>

struct watched_key {
    struct hash_node node; /* Only the first entry for a key is in the table. */
    struct hash_node absent_node;
    struct watched_key *older;
    uint64_t revision;
    uint32_t size;
    uint8_t database;
    bool is_absent; /* It is in the table of struct absent_keys. */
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

struct slice watched_keys_newest(const struct watched_keys *keys, uint8_t *ret_database)
{
    *ret_database = keys->newest->database;
    return slice_of(keys->newest->name, keys->newest->size);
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

void watched_keys_put_guards(const struct watched_keys *keys, const struct kv *kv,
                             uint32_t command_count, struct buf *commands)
{
    int64_t skipped = (int64_t)keys->count + command_count;
    for (const struct watched_key *key = keys->newest; key != NULL; key = key->older) {
        skipped--;
        const uint64_t revision =
            key->is_absent && keys->kv != kv ? REVISION_APPEARED : key->revision;
        /* A guard cannot skip 0 commands. */
        struct command guard =
            command_guard(slice_of(key->name, key->size), revision, skipped == 0 ? 1 : skipped);
        guard.database = key->database;
        command_encode_into_batch(&guard, commands);
    }
}

void watched_keys_clear(struct watched_keys *keys)
{
    while (keys->newest != NULL) {
        struct watched_key *key = keys->newest;
        keys->newest = key->older;
        if (key->is_absent) {
            hash_table_remove(&keys->absent->table, &key->absent_node);
        }
        free(key);
    }
    if (keys->absent != NULL) {
        list_remove(&keys->link);
    }
    hash_table_done(&keys->table);
    *keys = (struct watched_keys){0};
}

/* ---- absent keys ---- */

/* A snapshot turns the list off, and so does the last client that stops tracking keys. */
static void list_writes(struct front *front)
{
    const struct map *map = kv_map_unchecked(view_keys(front->node));
    front->redis->absent_keys.lists_writes = true;
    if (!journal_notes(&map->journal, JOURNAL_TRACKING)) {
        observe_written_keys(front->node, true);
        front->redis->absent_keys.has_missed_any = true;
    }
}

void watched_keys_add_absent(struct watched_keys *keys, struct front *front, uint8_t database,
                             struct slice name)
{
    if (keys->absent == NULL) {
        keys->absent = &front->redis->absent_keys;
        keys->kv = view_keys(front->node);
        list_push_new(&keys->absent->owners, &keys->link);
    }
    watched_keys_add(keys, database, name, 0);
    keys->newest->is_absent = true;
    hash_table_insert(&keys->absent->table, &keys->newest->absent_node,
                      hash_bytes_seeded(name.data, name.size, database));
    list_writes(front);
}

static void check_key(struct absent_keys *absent, const struct map *map, struct watched_key *key)
{
    struct item room;
    const struct item *item =
        map_find_stored(map, key->database, slice_of(key->name, key->size), &room);
    if (item != NULL && !map_is_expired(map, item)) {
        hash_table_remove(&absent->table, &key->absent_node);
        key->is_absent = false;
        key->revision = REVISION_APPEARED;
    }
}

static void check_all_keys(struct absent_keys *absent, const struct map *map)
{
    LIST_EACH (struct watched_keys, keys, &absent->owners, link) {
        struct watched_key *key = keys->newest;
        for (; key != NULL; key = key->older) {
            if (key->is_absent) {
                check_key(absent, map, key);
            }
        }
    }
}

static void on_applied(struct kvapp_node *node, const struct applied_entry *entry)
{
    struct front *front = front_of(node);
    struct absent_keys *absent = &front->redis->absent_keys;
    if (absent->table.count == 0) {
        if (absent->lists_writes && front->redis->tracking.count == 0) {
            observe_written_keys(node, false);
        }
        absent->lists_writes = false;
        return;
    }
    const struct map *map = kv_map_unchecked(view_keys(node));
    list_writes(front);
    for (struct reader written = reader_of(entry->written); written.left > 0;) {
        const uint8_t database = reader_u8(&written);
        const struct slice name = reader_sized(&written);
        absent->has_missed_any |= database == WRITTEN_ALL;
        struct hash_node *at =
            hash_table_find(&absent->table, hash_bytes_seeded(name.data, name.size, database));
        while (at != NULL) {
            struct watched_key *key = CONTAINER_OF(at, struct watched_key, absent_node);
            at = hash_node_next(at);
            check_key(absent, map, key);
        }
    }
    if (absent->has_missed_any) {
        absent->has_missed_any = false;
        check_all_keys(absent, map);
    }
}

const struct observer watched_keys_observer = {.before_reply = on_applied};
