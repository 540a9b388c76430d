#include "store/values/tombstones.h"

#include "base/hash.h"

enum { SLOT_NAME_SIZE = 3 };

static const char GUARD[] = "g";
static const char ALL[] = "a";

static struct slice slot_name(enum tombstone_kind kind, unsigned database, struct slice key,
                              uint8_t room[SLOT_NAME_SIZE])
{
    room[0] = (uint8_t)kind;
    put_u16(room + 1, (uint16_t)hash_bytes_seeded(key.data, key.size, database));
    return slice_of(room, SLOT_NAME_SIZE);
}

static uint64_t revision_of(const struct map *map, struct slice name)
{
    struct item room;
    const struct item *item = map_find_stored(map, TOMBSTONES_DATABASE, name, &room);
    return item == NULL ? 0 : item->facts.modify;
}

static void put(struct map *map, struct slice name, struct slice value)
{
    struct database *selected = map->database;
    if (revision_of(map, name) != map->revision) {
        map_put_in(map, TOMBSTONES_DATABASE, name, value);
    }
    map->database = selected;
}

/* Returns the revision of the last guard, or 0 if tombstones are not kept anymore. */
static uint64_t guard_revision(const struct map *map)
{
    struct item room;
    const struct item *guard =
        map_find_stored(map, TOMBSTONES_DATABASE, slice_of_string(GUARD), &room);
    return guard != NULL && map->time_ms < get_u64(guard->value.data) ? guard->facts.modify : 0;
}

static bool are_kept(const struct map *map)
{
    return guard_revision(map) != 0;
}

bool tombstones_are_renewed(const struct map *map)
{
    return guard_revision(map) == map->revision;
}

void tombstones_keep(struct map *map)
{
    uint8_t until[sizeof(uint64_t)];
    if (tombstones_are_renewed(map)) {
        return;
    }
    if (!are_kept(map)) {
        put(map, slice_of_string(ALL), slice_of(NULL, 0));
    }
    put_u64(until, map->time_ms + TOMBSTONES_KEPT_MS);
    put(map, slice_of_string(GUARD), slice_of(until, sizeof until));
}

/* The first write that finds the tombstones outdated drops them. */
static void add(struct map *map, struct slice name)
{
    if (!are_kept(map)) {
        struct database *selected = map->database;
        map_select(map, TOMBSTONES_DATABASE);
        (void)map_clear(map);
        map->database = selected;
    } else if (!tombstones_are_renewed(map)) {
        put(map, name, slice_of(NULL, 0));
    }
}

void tombstones_add(struct map *map, enum tombstone_kind kind, unsigned database, struct slice key)
{
    uint8_t room[SLOT_NAME_SIZE];
    if (tombstones_exist(map)) {
        add(map, slot_name(kind, database, key, room));
    }
}

void tombstones_add_all(struct map *map)
{
    if (tombstones_exist(map)) {
        add(map, slice_of_string(ALL));
    }
}

bool tombstones_have(const struct map *map, unsigned database, struct slice key, uint64_t revision,
                     bool or_created)
{
    uint8_t room[SLOT_NAME_SIZE];
    return !are_kept(map) || revision_of(map, slice_of_string(ALL)) > revision ||
           revision_of(map, slot_name(TOMBSTONE_REMOVAL, database, key, room)) > revision ||
           (or_created &&
            revision_of(map, slot_name(TOMBSTONE_CREATION, database, key, room)) > revision);
}
