/*
 * Deletes expired keys and hash fields, the earliest first. Until then they are stored, but hidden
 * from commands (map.h).
 *
 * Keys expire by the cluster time in log entries, so all servers delete the same ones. Each entry
 * deletes a few before its command is executed, and a PURGE deletes many (store/kv/kv.c). The
 * leader logs a PURGE when a key expires and nothing else is written (cluster/propose/propose.c).
 * The commands that set an expiry are in store/commands/expiry.c and types/hash/hash_expiry.c.
 */
#include "store/values/expiry.h"

#include "base/assert.h"
#include "store/values/map.h"

/* A tree knows only its earliest expiry, so an expired key that waits for its source hides the
 * later ones. The cluster time must then advance at this interval. */
enum { FOLLOWED_TICK_MS = 100 };

/* A source deletes its expired keys itself. */
static unsigned first_to_purge(const struct map *map)
{
    return (map->followed & FOLLOWED_REDIS) != 0 ? DATABASES : 0;
}

uint64_t map_next_expiry(const struct map *map)
{
    uint64_t next_ms = UINT64_MAX;
    for (unsigned i = 0; i < map->database_count; i++) {
        uint64_t earliest_ms = items_earliest(&map->databases[i].items);
        if (earliest_ms <= map->time_ms && i < first_to_purge(map)) {
            earliest_ms = map->time_ms + FOLLOWED_TICK_MS;
        }
        next_ms = earliest_ms < next_ms ? earliest_ms : next_ms;
    }
    return next_ms;
}

/* Removes expired keys and fields of the selected database. */
static uint64_t purge_database(struct map *map, uint64_t count_max)
{
    uint64_t count = 0;
    while (count < count_max) {
        struct item room;
        const struct item *item = items_first_to_expire(&map->database->items, &room);
        if (item == NULL || item_earliest(item) > map->time_ms) {
            break;
        }
        if (map_is_expired(map, item)) {
            event_begin(map, NULL, "expired", EVENT_EXPIRED);
            map_delete(map, item);
            map->counts.expired += map_is_for_clients(map);
            count++;
        } else {
            count += fields_purge(map, item->key, count_max - count);
        }
    }
    return count;
}

uint64_t map_purge(struct map *map, uint64_t count_max)
{
    uint64_t count = 0;
    if (map->shard.phase == SPLIT_FROZEN) {
        return 0; /* Otherwise both sides of the split could report the same expiry. */
    }
    for (unsigned i = first_to_purge(map); i < map->database_count; i++) {
        map_select(map, i);
        count += purge_database(map, count_max - count);
    }
    return count;
}

/* ---- fields that expire ---- */

bool field_find(const struct collection *hash, struct slice field, struct element *ret_field)
{
    struct elements_place place;
    struct element element;
    if (!elements_find(&hash->elements, field, &place) ||
        !elements_at(&hash->elements, &place, &element) || !field_exists(hash, &element)) {
        return false;
    }
    *ret_field = element;
    return true;
}

uint64_t fields_count(const struct collection *hash)
{
    uint64_t count = 0;
    struct elements_place place;
    struct element element;
    if (hash->expired_ms == 0) {
        return elements_count(&hash->elements);
    }
    elements_seek(&hash->elements, 0, &place);
    while (elements_next(&hash->elements, &place, &element)) {
        count += field_exists(hash, &element);
    }
    return count;
}

struct collection fields_without_expired(const struct collection *hash)
{
    struct collection copy = collection_new(hash->type);
    struct elements_place place;
    struct element element;
    elements_seek(&hash->elements, 0, &place);
    while (elements_next(&hash->elements, &place, &element)) {
        if (field_exists(hash, &element)) {
            struct elements_place end;
            (void)elements_find(&copy.elements, element.key, &end);
            elements_insert(&copy.elements, &end, &element);
        }
    }
    return copy;
}

/* Returns how many fields from the place on have expired, at most `count_max`. */
static uint64_t count_expired(const struct collection *hash, struct elements_place place,
                              uint64_t time_ms, uint64_t count_max)
{
    uint64_t count = 0;
    struct element field;
    while (count < count_max && elements_next(&hash->elements, &place, &field) &&
           field.expires_ms != 0 && field.expires_ms <= time_ms) {
        count++;
    }
    return count;
}

/* Which fields go does not depend on the nodes: the one that expired first, and those that follow
 * it in their order and have expired, too. Mostly these are many. */
uint64_t fields_purge(struct map *map, struct slice key, uint64_t work_max)
{
    enum { FIELDS_AT_ONCE = 32 }; /* as fast as one */
    struct buf name = {0};        /* The key is in a leaf, which may move. */
    struct collection hash;
    struct elements_place place;
    uint64_t work = 0;
    buf_append_slice(&name, key);
    CHECK(collection_open(map, buf_slice(&name), TYPE_HASH, &hash));
    while (work < work_max && elements_first_to_expire(&hash.elements, &place)) {
        const uint64_t count =
            count_expired(&hash, place, map->time_ms, (work_max - work) * FIELDS_AT_ONCE);
        if (count == 0) {
            break;
        }
        elements_remove_range(&hash.elements, elements_rank(&hash.elements, &place), count);
        map->counts.expired_fields += count;
        work += (count + FIELDS_AT_ONCE - 1) / FIELDS_AT_ONCE;
    }
    CHECK(work > 0);
    event_begin(map, "hexpired", "del", 0);
    collection_close(map, &hash);
    buf_done(&name);
    return work;
}
