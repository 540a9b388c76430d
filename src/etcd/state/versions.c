#include "etcd/state/versions.h"

#include "etcd/state/layout.h"

const struct items *etcd_current_keys(const struct map *map)
{
    return map_items(map, ETCD_KEYS_DATABASE);
}

struct etcd_version etcd_version_of(const struct item *item)
{
    const struct pair pair = pair_of(item->key, item);
    return (struct etcd_version){.value = pair.value,
                                 .create = pair.create,
                                 .modify = pair.modify,
                                 .version = pair.version,
                                 .lease = pair.lease};
}

/* Reads the item of HISTORY with this rank, if it is a version of the key. */
static bool read_older(const struct items *history, uint64_t rank, struct slice key,
                       struct etcd_version *ret_version)
{
    struct elements_place place;
    struct key_room key_room;
    struct item room;
    elements_seek(&history->elements, rank, &place);
    const struct item *item = items_at(history, &place, &room);
    if (item == NULL || !slice_equal(history_key_read(item->key, &key_room), key)) {
        return false;
    }
    *ret_version = etcd_version_of(item);
    ret_version->until = history_key_until(item->key, key);
    return true;
}

bool etcd_version_find(const struct map *map, struct slice key, int64_t revision,
                       struct etcd_version *ret_version)
{
    struct item room;
    const struct item *item = items_get(etcd_current_keys(map), key, &room);
    if (item != NULL && (int64_t)item->facts.modify <= revision) {
        *ret_version = etcd_version_of(item);
        return true;
    }
    const struct items *history = map_items(map, ETCD_HISTORY_DATABASE);
    const int64_t newest = etcd_revision(map);
    struct key_room key_room;
    struct etcd_version older;
    /* The version at this rank outlived the revision. If it is too new, the key was absent then. */
    const uint64_t rank = items_rank(
        history, history_key(key, (revision < newest ? revision : newest) + 1, &key_room));
    const bool is_found = (read_older(history, rank, key, &older) && older.modify <= revision) ||
                          (rank > 0 && read_older(history, rank - 1, key, &older));
    if (!is_found || older.until <= etcd_compacted(map)) {
        return false;
    }
    *ret_version = older;
    return true;
}
