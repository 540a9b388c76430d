#include "scripts/state/publish.h"

#include "scripts/state/functions.h"
#include "store/values/map.h"
#include "store/values/shared_libraries.h"

enum { DELETIONS_MAX = LIMIT(1000, 3), PREFIX_SIZE = sizeof SHARED_LIBRARY_PREFIX - 1 };

static const struct slice flush_key = {(const uint8_t *)SHARED_LIBRARY_PREFIX, PREFIX_SIZE};

static const struct item *find(const struct map *map, struct slice name, struct buf *key,
                               struct item *room)
{
    buf_set(key, flush_key);
    buf_append_slice(key, name);
    return map_find_stored(map, SETTINGS_DATABASE, buf_slice(key), room);
}

/* Returns the item after `key`, and moves `key` to it. Returns NULL after the last library. */
static const struct item *next(const struct map *map, struct buf *key, struct item *room)
{
    const struct item *item = map_next_stored(map, SETTINGS_DATABASE, buf_slice(key), room);
    if (item == NULL || !key_is_shared_library(item->key)) {
        return NULL;
    }
    buf_set(key, item->key);
    return item;
}

static struct slice record_of(const struct item *item)
{
    return slice_after(item->value, SHARED_LIBRARY_HEADER_SIZE);
}

static void delete_item(struct map *map, const struct buf *key)
{
    struct item room;
    map_select(map, SETTINGS_DATABASE);
    map_delete(map, map_find(map, buf_slice(key), &room));
}

/* ---- shard 0 ---- */

static void limit_deletions(struct map *map)
{
    struct buf key = {0};
    struct buf oldest = {0};
    uint64_t oldest_revision = UINT64_MAX;
    size_t count = 0;
    struct item room;
    buf_set(&key, flush_key);
    for (const struct item *item; (item = next(map, &key, &room)) != NULL;) {
        count += record_of(item).size == 0;
        if (record_of(item).size == 0 && get_u64(item->value.data) <= oldest_revision) {
            oldest_revision = get_u64(item->value.data);
            buf_set(&oldest, item->key);
        }
    }
    if (count > DELETIONS_MAX) {
        delete_item(map, &oldest);
    }
    buf_done(&key);
    buf_done(&oldest);
}

void library_publish(struct map *map, struct slice name, struct slice record, bool replaces)
{
    struct buf key = {0};
    struct buf value = {0};
    struct item room;
    /* A shard that has been down may not have seen the deletion before this change. */
    const bool is_known = find(map, name, &key, &room) != NULL;
    buf_put_u64(&value, map->revision);
    buf_put_u8(&value, replaces || is_known);
    buf_append_slice(&value, record);
    map_put_in(map, SETTINGS_DATABASE, buf_slice(&key), buf_slice(&value));
    buf_done(&key);
    buf_done(&value);
    if (record.size == 0) {
        limit_deletions(map);
    }
}

void libraries_publish_flush(struct map *map)
{
    struct buf key = {0};
    buf_set(&key, flush_key);
    for (struct item room; next(map, &key, &room) != NULL;) {
        delete_item(map, &key);
    }
    buf_done(&key);
    library_publish(map, slice_of(NULL, 0), slice_of(NULL, 0), true);
}

bool library_was_deleted(const struct map *map, struct slice name)
{
    struct buf key = {0};
    struct item room;
    const struct item *item = find(map, name, &key, &room);
    buf_done(&key);
    return name.size > 0 && item != NULL && record_of(item).size == 0;
}

/* ---- the other shards ---- */

/* Shard 0 has checked the names of the functions. Here, one may still belong to a library whose
 * change comes later in the copy, or that only this shard has. */
static void install(struct map *map, const struct item *item, bool was_loaded)
{
    const struct slice name = slice_after(item->key, PREFIX_SIZE);
    const bool replaces = was_loaded || item->value.data[SHARED_LIBRARY_HEADER_SIZE - 1] != 0;
    if (!function_name_is_valid(name) || (!replaces && library_exists(map, name))) {
        return;
    }
    (void)library_delete(map, name);
    if (record_of(item).size == 0) {
        return;
    }
    struct reader functions = reader_of(record_of(item));
    (void)reader_sized(&functions);
    for (struct library_function function;
         library_next_function(&functions, &function) && function_name_is_valid(function.name);) {
        function_store(map, name, &function);
    }
    map_put_in(map, LIBRARIES_DATABASE, name, record_of(item));
}

/* A copy in several pages may have brought libraries that are newer than the flush. */
static void install_flush(struct map *map)
{
    struct buf key = {0};
    struct item room;
    libraries_clear(map);
    buf_set(&key, flush_key);
    for (const struct item *item; (item = next(map, &key, &room)) != NULL;) {
        install(map, item, false);
    }
    buf_done(&key);
}

void library_install_published(struct map *map, struct slice key, bool was_loaded)
{
    struct item room;
    const struct item *item = map_find_stored(map, SETTINGS_DATABASE, key, &room);
    if (item == NULL && was_loaded) {
        (void)library_delete(map, slice_after(key, PREFIX_SIZE));
    } else if (item != NULL && key.size == PREFIX_SIZE) {
        install_flush(map);
    } else if (item != NULL) {
        install(map, item, was_loaded);
    }
}
