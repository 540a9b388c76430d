#include "store/values/item_digest.h"

#include "base/pause.h"

static uint64_t provisional_digest(const struct item *item)
{
    const struct item without_value = {.key = item->key, .facts = item->facts};
    return ~item_digest_compute(&without_value, false);
}

static bool is_provisional(const struct item *item)
{
    return item_is_long_string(item) && item->digest == provisional_digest(item);
}

bool item_digest_covers_string(const struct item *item)
{
    return item_is_long_string(item) && !is_provisional(item);
}

uint64_t item_digest_defer(struct map *map, const struct item_place *place, const struct item *item)
{
    if (!item_is_long_string(item) || !map_is_for_clients(map) ||
        !(map->defers_digests || map->changes.is_fork)) {
        return item_digest_compute(item, false);
    }
    if (map->defers_digests && !(place->is_found && is_provisional(&place->item))) {
        buf_put_sized(&map->unsettled_keys, item->key);
    }
    return provisional_digest(item);
}

static void settle(struct database *database, struct slice key, struct elements_garbage *garbage)
{
    struct item_place place;
    if (items_count(&database->items) == 0 ||
        !is_provisional(items_find(&database->items, key, &place))) {
        return;
    }
    struct item item = place.item;
    pause_point(item.value.size / PAUSE_COPIED_BYTES);
    item.digest = item_digest_compute(&item, false);
    database->items_digest += item.digest - place.item.digest;
    items_put(&database->items, &place, &item, garbage);
}

void item_digests_settle(struct map *map)
{
    for (struct reader keys = reader_of(buf_slice(&map->unsettled_keys)); keys.left > 0;) {
        const struct slice key = reader_sized(&keys);
        /* SWAPDB may have moved the key to any database. */
        for (unsigned i = 0; i < map->database_count && i < DATABASES; i++) {
            settle(&map->databases[i], key, &map->garbage);
        }
    }
    buf_done(&map->unsettled_keys);
}
