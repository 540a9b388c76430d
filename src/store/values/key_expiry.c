/*
 * Deletes expired keys and hash fields, the earliest first. Until then they are stored, but hidden
 * from commands (map.h).
 *
 * Keys expire by the cluster time in log entries, so all servers delete the same ones. Each entry
 * deletes a few before its command is executed, and a PURGE deletes many (store/kv/kv.c). The
 * leader logs a PURGE when a key expires and nothing else is written (cluster/propose/propose.c).
 * The commands that set an expiry are in store/commands/expiry.c and hash_expiry.c.
 */
#include "store/values/field_expiry.h"
#include "store/values/map.h"

/* A source deletes its expired keys itself. */
static unsigned first_to_purge(const struct map *map)
{
    return (map->followed & FOLLOWED_REDIS) != 0 ? DATABASES : 0;
}

uint64_t map_next_expiry(const struct map *map)
{
    uint64_t next_ms = UINT64_MAX;
    for (unsigned i = first_to_purge(map); i < map->database_count; i++) {
        const uint64_t earliest_ms = items_earliest(&map->databases[i].items);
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
