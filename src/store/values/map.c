/* Changes the items and their digest together. */
#include "store/values/map.h"

#include "base/hash.h"
#include "store/values/collection.h"
#include "store/values/item_digest.h"
#include "store/values/usage.h"
#include "store/values/value_kind.h"

enum {
    /* Nodes that a clear frees at once. So small trees do not add up, even if a batch fills and
     * clears the map over and over. */
    CLEAR_NODES_MAX = 64,
};

static const uint64_t seed_database = 0x6461746100000000;

static uint64_t digest_of(const struct item *item)
{
    return item->digest != 0 ? item->digest : item_digest_compute(item, false);
}

/* Computes the sum of the digests of all items again, from all bytes of their values. */
static uint64_t recompute_items_digest(const struct database *database)
{
    uint64_t digest = 0;
    struct elements_place place;
    struct item room;
    items_seek(&database->items, slice_of(NULL, 0), &place);
    for (const struct item *item; (item = items_next(&database->items, &place, &room)) != NULL;) {
        digest += item_digest_compute(item, true);
    }
    return digest;
}

/* ---- databases ---- */

void map_fork(struct map *fork, const struct map *map)
{
    for (unsigned i = 0; i < map->database_count; i++) {
        fork->databases[i] = map->databases[i];
        elements_share(map->databases[i].items.elements.root);
    }
    fork->database_count = map->database_count;
    fork->revision = map->revision;
    fork->time_ms = map->time_ms;
    memcpy(fork->settings, map->settings, sizeof map->settings);
    fork->followed = map->followed;
    shard_state_copy(&fork->shard, &map->shard);
    fork->usage = map->usage;
    fork->changes.is_fork = true;
}

void map_create_databases(struct map *map, unsigned count)
{
    CHECK(count <= STORED_DATABASES);
    for (; map->database_count < count; map->database_count++) {
        map->databases[map->database_count] = (struct database){.items = items_new()};
    }
}

/*
 * Adds up the databases. The first one counts with its own sum, as it did before there were others.
 * The sum of another one is hashed with its number, so that keys which move between databases
 * change the digest.
 */
static uint64_t combine_digests(const struct map *map, bool recompute)
{
    uint64_t digest = 0;
    for (unsigned i = 0; i < map->database_count; i++) {
        const struct database *database = &map->databases[i];
        const uint64_t items =
            recompute ? recompute_items_digest(database) : database->items_digest;
        uint8_t bytes[8];
        put_u64(bytes, items);
        const bool is_hashed = i > 0 && items != 0; /* An unused database changes nothing. */
        digest += is_hashed ? hash_bytes_seeded(bytes, sizeof bytes, seed_database + i) : items;
    }
    return digest;
}

uint64_t map_digest(const struct map *map)
{
    return combine_digests(map, false);
}

uint64_t map_digest_recompute(const struct map *map)
{
    return combine_digests(map, true);
}

/* ---- keys ---- */

bool map_may_evict(const struct map *map, unsigned database, struct slice key)
{
    return database < DATABASES && !changes_is_stream(map, database, key);
}

bool map_is_foreign(const struct map *map, const struct database *database, struct slice key)
{
    return map->shard.has_foreign_keys && database == map->databases &&
           !shard_state_owns_key(&map->shard, key);
}

uint64_t map_count(const struct map *map)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < map->database_count; i++) {
        count += items_count(&map->databases[i].items);
    }
    return count;
}

uint64_t map_weight(const struct map *map)
{
    uint64_t weight = 0;
    for (unsigned i = 0; i < map->database_count; i++) {
        weight += map->databases[i].items.weight;
    }
    return weight;
}

__attribute__((cold, noinline)) static const struct item *unless_foreign(const struct map *map,
                                                                         const struct item *item)
{
    return map_is_foreign(map, map->database, item->key) ? NULL : item;
}

/* Like map_is_expired, but its only call is a tail call, so that lookups save no registers. */
static inline const struct item *if_live(const struct map *map, const struct item *item)
{
    if (item == NULL || (item->facts.expires_ms != 0 && map_is_past(map, item->facts.expires_ms))) {
        return NULL;
    }
    return map->shard.has_foreign_keys ? unless_foreign(map, item) : item;
}

const struct item *map_find(const struct map *map, struct slice key, struct item *room)
{
    return if_live(map, items_get(&map->database->items, key, room));
}

const struct items *map_items(const struct map *map, unsigned database)
{
    static const struct items none = {
        .elements = {.is_sorted = true, .has_values = true, .has_items = true}};
    return database < map->database_count ? &map->databases[database].items : &none;
}

const struct item *map_find_stored(const struct map *map, unsigned database, struct slice key,
                                   struct item *room)
{
    return database < map->database_count ? items_get(&map->databases[database].items, key, room)
                                          : NULL;
}

const struct item *map_next_stored(const struct map *map, unsigned database, struct slice after,
                                   struct item *room)
{
    if (database >= map->database_count) {
        return NULL;
    }
    const struct items *items = &map->databases[database].items;
    struct elements_place place;
    items_seek(items, after, &place);
    const struct item *item = items_next(items, &place, room);
    return item != NULL && slice_equal(item->key, after) ? items_next(items, &place, room) : item;
}

void map_count_read(struct map *map, const struct item *item)
{
    uint64_t *count = item == NULL ? &map->counts.misses : &map->counts.hits;
    (*count)++;
}

const struct item *map_read(struct map *map, struct slice key, struct item *room)
{
    const struct item *item = map_find(map, key, room);
    map_count_read(map, item);
    return item;
}

const struct item *map_locate(const struct map *map, struct slice key, struct item_place *ret_place)
{
    return if_live(map, items_find(&map->database->items, key, ret_place));
}

const struct item *map_locate_known(struct map *map, struct slice key,
                                    struct item_place **ret_place)
{
    struct item_place *place = items_find_known(&map->database->items, key);
    *ret_place = place;
    return if_live(map, place->is_found ? &place->item : NULL);
}

static inline bool has_consumers(const struct map *map)
{
    return (map->journal.noted | map->notify) != 0 || map_has_change_stream(map);
}

/* Every write that clients can see comes here. */
static inline void note(struct map *map, struct map_write write)
{
    if (has_consumers(map)) {
        journal_note(map, &write);
    }
}

/* Counts an item that is added to a database (1) or removed from it (-1). */
static inline void count_item(struct database *database, unsigned type, int change)
{
    if (type != TYPE_STRING) {
        *(type == TYPE_LARGE_STRING ? &database->large_strings : &database->collections) +=
            (uint64_t)change;
        if ((type & ITEM_TYPE) >= LATER_TYPE_FIRST) {
            database->of_later_types[(type & ITEM_TYPE) - LATER_TYPE_FIRST] += (uint64_t)change;
        }
    }
}

/* Sets the item's digest and stores the item. */
static void store(struct map *map, struct item_place *place, struct item *item)
{
    item->digest = item->outside != NULL ? item_digest_defer(map, place, item)
                                         : item_digest_compute(item, false);
    map->database->items_digest += item->digest;
    count_item(map->database, item->type, 1);
    items_put(&map->database->items, place, item, &map->garbage);
}

/* Adds a new value to `allocated`. The previous value is subtracted only if the same log entry
 * allocated it and its memory is freed immediately. */
static void count_allocated(struct map *map, const struct item_place *place,
                            const struct item *item)
{
    const struct item *before = &place->item;
    const bool replaces =
        place->is_found && before->facts.modify == map->revision && !item_has_trees(before);
    const uint64_t freed = replaces ? item_weight(before) : 0;
    const uint64_t weight = item_weight(item);
    map->allocated += weight > freed ? weight - freed : 0;
}

/* Writes the key with the value and type of `item`, as map_put says. */
static void put(struct map *map, struct item_place *place, struct item *item, uint64_t expires_ms)
{
    CHECK(expires_ms == 0 || expires_ms > map_expiry_time(map));
    item->facts = (struct item_facts){
        .create = map->revision, .modify = map->revision, .version = 1, .expires_ms = expires_ms};
    bool replaces_stream = false;
    if (place->is_found) {
        const struct item *before = &place->item;
        map->database->items_digest -= digest_of(before);
        count_item(map->database, before->type, -1);
        if (!map_is_expired(map, before)) {
            item->facts.create = before->facts.create;
            item->facts.version = before->facts.version + 1;
        }
        replaces_stream = (before->type & ITEM_TYPE) == TYPE_STREAM;
    }
    store(map, place, item);
    note(map, (struct map_write){.kind = MAP_PUT,
                                 .key = item->key,
                                 .type = item->type,
                                 .is_new = item->facts.version == 1,
                                 .replaces_stream = replaces_stream});
}

void map_put(struct map *map, struct item_place *place, struct slice key, struct slice value,
             uint64_t expires_ms)
{
    map_put_typed(map, place, key, value, TYPE_STRING, expires_ms, 0);
}

void map_put_in(struct map *map, unsigned database, struct slice key, struct slice value)
{
    struct item_place place;
    map_select(map, database);
    (void)map_locate(map, key, &place);
    map_put(map, &place, key, value, 0);
}

void map_put_typed(struct map *map, struct item_place *place, struct slice key, struct slice value,
                   unsigned type, uint64_t expires_ms, uint64_t fields_ms)
{
    struct item item = {.key = key, .value = value, .fields_ms = fields_ms, .type = (uint8_t)type};
    if (map->keeps_old_root) {
        count_allocated(map, place, &item);
    }
    put(map, place, &item, expires_ms);
}

void map_put_copy(struct map *map, struct item_place *place, struct slice key,
                  const struct item *source, uint64_t expires_ms)
{
    struct item item = *source;
    item.key = key;
    put(map, place, &item, expires_ms);
}

void map_put_with_facts(struct map *map, struct item_place *place, const struct item *item)
{
    struct item copy = *item;
    if (place->is_found) {
        map->database->items_digest -= digest_of(&place->item);
        count_item(map->database, place->item.type, -1);
    }
    store(map, place, &copy);
}

void map_update_trees(struct map *map, struct item_place *place, const struct item_trees *trees,
                      uint64_t fields_ms)
{
    struct item item = place->item;
    map->database->items_digest -= digest_of(&item);
    note(map, (struct map_write){.kind = MAP_UPDATED, .key = item.key, .type = item.type});
    item.facts.modify = map->revision;
    item.facts.version++;
    item.fields_ms = fields_ms;
    item.value = slice_of(trees, sizeof *trees);
    if (map->keeps_old_root && item_weight(&item) > item_weight(&place->item)) {
        map->allocated += item_weight(&item) - item_weight(&place->item);
    }
    item.digest = item_digest_compute(&item, false);
    map->database->items_digest += item.digest;
    items_set_trees(&map->database->items, place, &item);
}

uint8_t *map_edit_string(struct map *map, struct item_place *place, size_t size)
{
    const struct item *item = items_own_value(&map->database->items, place, &map->garbage);
    CHECK(item_is_long_string(item));
    if (size > item->value.size) {
        if (map->keeps_old_root && item->facts.modify == map->revision) {
            map->allocated += size - item->value.size; /* count_allocated will see no growth. */
        }
        items_grow_string(&map->database->items, place, size);
    }
    return item->outside->bytes;
}

void map_put_edited(struct map *map, struct item_place *place, struct slice key)
{
    if (map->keeps_old_root) {
        count_allocated(map, place, &place->item);
    }
    map_put_copy(map, place, key, &place->item, place->item.facts.expires_ms);
}

void map_delete(struct map *map, const struct item *item)
{
    struct item_place place;
    CHECK(items_find(&map->database->items, item->key, &place) != NULL);
    map_delete_at(map, &place);
}

void map_delete_at(struct map *map, struct item_place *place)
{
    const struct item *item = &place->item;
    note(map, (struct map_write){.kind = MAP_DELETED, .key = item->key, .type = item->type});
    map->database->items_digest -= digest_of(item);
    count_item(map->database, item->type, -1);
    items_remove(&map->database->items, place, &map->garbage);
}

void map_load(struct map *map, struct items_loader *loader, struct slice key, struct slice value,
              unsigned type, const struct item_facts *facts, uint64_t fields_ms)
{
    struct item item = {
        .key = key, .value = value, .facts = *facts, .fields_ms = fields_ms, .type = (uint8_t)type};
    item.digest = item_digest_compute(&item, false);
    map->database->items_digest += item.digest;
    count_item(map->database, type, 1);
    items_load(&map->database->items, loader, &item);
}

/* ---- deleted trees ---- */

void map_drop(struct map *map)
{
    for (; map->database_count > 0; map->database_count--) {
        elements_drop(map->databases[map->database_count - 1].items.elements.root, &map->garbage);
    }
}

static void drop_cleared(struct map *map, const struct items *items)
{
    size_t nodes = CLEAR_NODES_MAX;
    elements_drop(items->elements.root, &map->garbage);
    (void)elements_free_step(&map->garbage, &nodes);
}

uint64_t map_clear(struct map *map)
{
    note(map, (struct map_write){.kind = MAP_CLEARED});
    const uint64_t count = items_count(&map->database->items);
    drop_cleared(map, &map->database->items);
    *map->database = (struct database){.items = items_new()};
    return count;
}

/* Returns the items of a database, which stay as they are until elements_drop. */
static struct items freeze(const struct database *database)
{
    elements_share(database->items.elements.root);
    return database->items;
}

/* Lets the key of the selected database be what it is among other items. That is no change. */
static void put_back(struct map *map, const struct items *from, struct slice key)
{
    struct item_place place;
    struct item item;
    const struct item *present = items_find(&map->database->items, key, &place);
    const struct item *wanted = items_get(from, key, &item);
    if (present != NULL) {
        map->database->items_digest -= digest_of(present);
        count_item(map->database, present->type, -1);
    }
    if (wanted != NULL) {
        item = *wanted;
        item.key = key;
        store(map, &place, &item);
    } else if (present != NULL) {
        items_remove(&map->database->items, &place, &map->garbage);
    }
}

uint64_t map_flush(struct map *map)
{
    const struct slice name = changes_name(map);
    struct item room;
    const struct item *item =
        changes_is_stream(map, map_selected(map), name) ? map_find(map, name, &room) : NULL;
    if (item == NULL || (item->type & ITEM_TYPE) != TYPE_STREAM) {
        return map_clear(map);
    }
    const struct items before = freeze(map->database);
    const uint64_t count = map_clear(map);
    put_back(map, &before, name);
    drop_cleared(map, &before);
    return count - 1;
}

void map_swap(struct map *map, unsigned first, unsigned second)
{
    map_create_databases(map, (first > second ? first : second) + 1);
    const struct database before = map->databases[first];
    map->databases[first] = map->databases[second];
    map->databases[second] = before;
    map_select(map, first);
    note(map, (struct map_write){.kind = MAP_SWAPPED, .other_database = second});
    if (map_has_change_stream(map) && (first == 0) != (second == 0)) {
        const unsigned numbers[] = {first, second};
        const struct items swapped[] = {freeze(&map->databases[second]),
                                        freeze(&map->databases[first])};
        for (size_t i = 0; i < 2; i++) {
            map_select(map, numbers[i]);
            put_back(map, &swapped[i], changes_name(map));
            elements_drop(swapped[i].elements.root, &map->garbage);
        }
    }
}

bool map_lazy_free_step(struct map *map, size_t nodes)
{
    return map->garbage.count == 0 || elements_free_step(&map->garbage, &nodes);
}

/* ---- checks ---- */

static void check_database(const struct database *database)
{
    items_check(&database->items);
    struct database counted = {0};
    struct elements_place place;
    struct item room;
    items_seek(&database->items, slice_of(NULL, 0), &place);
    for (const struct item *item; (item = items_next(&database->items, &place, &room)) != NULL;) {
        count_item(&counted, item->type, 1);
        collection_check(item);
        CHECK(digest_of(item) == item_digest_compute(item, true));
    }
    CHECK(counted.collections == database->collections);
    CHECK(counted.large_strings == database->large_strings);
    for (size_t i = 0; i < LATER_TYPES; i++) {
        CHECK(counted.of_later_types[i] == database->of_later_types[i]);
    }
    CHECK(database->items_digest == recompute_items_digest(database));
}

void map_check(const struct map *map)
{
    for (unsigned i = 0; i < map->database_count; i++) {
        check_database(&map->databases[i]);
    }
}
