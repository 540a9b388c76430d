#include "store/slots/shared_items.h"

#include "base/amounts.h"
#include "base/key_hash.h"
#include "base/mutation.h"
#include "store/encoding/shard_assembly.h"
#include "store/feature.h"
#include "store/records/trust.h"
#include "store/slots/records.h"
#include "store/users/user.h"
#include "store/values/map.h"

#include <stdlib.h>

enum { PAGE_SIZE = LIMIT(256 * 1024, 512) }; /* A page ends with the item that exceeds this. */

enum kind { NOTIFY = 'n', SETTING = 's', TRUST = 't', USER = 'u', CATALOG = 'v' };

struct shared_item {
    uint8_t kind;
    struct slice key;
    struct slice value;
};

static unsigned database_of(uint8_t kind)
{
    return kind == SETTING ? SETTINGS_DATABASE
           : kind == TRUST ? TRUST_DATABASE
           : kind == USER  ? USERS_DATABASE
                           : INDEXES_DATABASE;
}

static struct shared_item item_named(struct slice name)
{
    if (name.size == 0) {
        return (struct shared_item){0};
    }
    return (struct shared_item){.kind = name.data[0],
                                .key = slice_of(name.data + 1, name.size - 1)};
}

static int compare(const struct shared_item *a, const struct shared_item *b)
{
    return a->kind != b->kind ? a->kind - b->kind : slice_compare(a->key, b->key);
}

/* Moves to the next item that is stored in a database. Returns false after the last one. */
static bool next_stored(const struct map *map, struct shared_item *at)
{
    if (at->kind < SETTING) {
        *at = (struct shared_item){.kind = SETTING};
    }
    while (at->kind <= CATALOG) {
        struct item room;
        const struct item *item = map_next_stored(map, database_of(at->kind), at->key, &room);
        if (item == NULL) {
            *at = (struct shared_item){.kind = (uint8_t)(at->kind + 1)};
            continue;
        }
        at->key = item->key;
        at->value = item->value;
        if (at->kind != TRUST || trust_item_kind(item->key) != TRUST_ITEM_OF_SHARD) {
            return true;
        }
    }
    return false;
}

/* ---- reading ---- */

static void put_item(const struct shared_item *item, struct buf *out)
{
    buf_put_u32(out, (uint32_t)(1 + item->key.size));
    buf_put_u8(out, item->kind);
    buf_append_slice(out, item->key);
    buf_put_sized(out, item->value);
}

void shared_items_put_page(const struct map *map, struct slice after, struct buf *out)
{
    const size_t begin = out->size;
    struct shared_item at = item_named(after);
    buf_put_u8(out, false);
    if (at.kind < NOTIFY) {
        struct buf letters = {0};
        event_classes_format(map->notify, &letters);
        put_item(&(struct shared_item){.kind = NOTIFY, .value = buf_slice(&letters)}, out);
        buf_done(&letters);
    }
    while (out->size - begin < PAGE_SIZE) {
        if (!next_stored(map, &at)) {
            out->data[begin] = true;
            return;
        }
        const size_t size = out->size - begin;
        if (at.kind == CATALOG && size > 1 && size + at.value.size > SHARED_VALUE_SIZE_MAX) {
            return; /* It needs a page of its own. */
        }
        put_item(&at, out);
    }
}

/* ---- checking ---- */

bool shared_items_fit_pages(const struct map *map)
{
    for (struct item item = {0}; map_next_stored(map, INDEXES_DATABASE, item.key, &item) != NULL;) {
        if (features_catalog() == NULL || features_catalog()->size(&item) > SHARED_VALUE_SIZE_MAX) {
            return false;
        }
    }
    return true;
}

static struct shared_item read_item(struct reader *page)
{
    struct shared_item item = item_named(reader_sized(page));
    item.value = reader_sized(page);
    return item;
}

static bool is_valid(const struct shared_item *item)
{
    uint32_t classes;
    switch (item->kind) {
    case NOTIFY:
        return item->key.size == 0 && event_classes_parse(item->value, &classes);
    case SETTING:
        return setting_item_is_valid(item->key, item->value);
    case TRUST:
        return trust_item_kind(item->key) > TRUST_ITEM_OF_SHARD;
    case USER:
        return item->key.size > 0 && item->key.size <= USER_NAME_SIZE_MAX &&
               !access_has_blanks(item->key) && item->value.size <= USER_RULES_SIZE_MAX;
    case CATALOG:
        return features_catalog() != NULL && features_catalog()->is_valid(item->key, item->value);
    default:
        return false;
    }
}

bool shared_items_page_is_valid(struct slice after, struct slice page)
{
    struct reader reader = reader_of(page);
    const uint8_t is_last = reader_u8(&reader);
    bool is_sound = is_last == 1 || (is_last == 0 && reader.left > 0);
    for (struct shared_item before = item_named(after); is_sound && reader.left > 0;) {
        const struct shared_item item = read_item(&reader);
        is_sound = !reader.failed && compare(&before, &item) < 0 && is_valid(&item);
        before = item;
    }
    return is_sound && reader_finished(&reader);
}

/* ---- writing ---- */

/* `value` is NULL to delete the item. The key must not belong to the map. */
static void write_item(struct map *map, const struct shared_item *item, const struct slice *value)
{
    const unsigned database = database_of(item->kind);
    struct item room;
    if (item->kind == SETTING && setting_find(item->key) == SETTING_CHANGES_STREAM &&
        features_change_stream() != NULL) {
        features_change_stream()->will_rename(map, value == NULL ? slice_of(NULL, 0) : *value);
    }
    const struct item *old = map_find_stored(map, database, item->key, &room);
    if (value == NULL) {
        map_select(map, database);
        map_delete(map, old);
    } else if (old == NULL || !slice_equal(old->value, *value)) {
        map_put_in(map, database, item->key, *value);
    }
}

/* Deletes the items between two others. Without `end`, deletes all that follow. */
static void delete_between(struct map *map, struct shared_item at, const struct shared_item *end)
{
    struct buf key = {0};
    while (next_stored(map, &at) && (end == NULL || compare(&at, end) < 0)) {
        buf_clear(&key);
        buf_append_slice(&key, at.key);
        at.key = buf_slice(&key);
        if (at.kind != TRUST || trust_item_kind(at.key) != TRUST_ITEM_REVOCATION) {
            write_item(map, &at, NULL);
        }
    }
    buf_done(&key);
}

/* Deletes a changed definition, so that its index is rebuilt. Overwriting it would look like
 * FT.ALTER, but the skipped versions may have dropped the index and created it again. */
static void drop_if_redefined(struct map *map, const struct shared_item *item)
{
    struct item room;
    const struct item *old = map_find_stored(map, INDEXES_DATABASE, item->key, &room);
    if (old != NULL && !slice_equal(old->value, item->value)) {
        write_item(map, item, NULL);
    }
}

/* Returns the name of the page's last item, or an empty slice if no page follows. */
static struct slice replace_range(struct map *map, struct slice after, struct slice page,
                                  bool skips_versions)
{
    struct reader reader = reader_of(page);
    const bool is_last = reader_u8(&reader) != 0;
    struct shared_item before = item_named(after);
    while (reader.left > 0) {
        const struct shared_item item = read_item(&reader);
        delete_between(map, before, &item);
        if (item.kind == CATALOG && skips_versions) {
            drop_if_redefined(map, &item);
        }
        if (item.kind == NOTIFY) {
            CHECK(event_classes_parse(item.value, &map->notify));
        } else {
            write_item(map, &item, &item.value);
        }
        before = item;
    }
    if (is_last && !MUTATION(keep_deleted_users)) {
        delete_between(map, before, NULL);
    }
    CHECK(settings_load(map));
    return is_last ? slice_of(NULL, 0) : slice_of(before.key.data - 1, before.key.size + 1);
}

bool shared_items_take_page(struct map *map, uint64_t version, struct slice after,
                            struct slice page)
{
    struct users_version own = shard_users_version(map);
    const bool is_source = map->shard.number == 0 && map->shard.is_ready;
    if (is_source || version < own.newest || version <= own.complete ||
        !slice_equal(after, own.cursor)) {
        return false;
    }
    own.begun = after.size == 0 ? version : own.begun;
    own.newest = version;
    own.cursor = replace_range(map, after, page, version > own.complete + 1);
    own.complete = own.cursor.size == 0 ? own.begun : own.complete;
    shard_store_users_version(map, &own);
    return true;
}

/* ---- versions ---- */

void shared_items_update_version(struct map *map)
{
    if (!map->shard.is_set || map->shard.number != 0 || !map->shard.is_ready) {
        return;
    }
    struct shard_directory *directory = shard_directory_decode(shard_stored_directory(map));
    const uint64_t first = users_version_of_epoch(directory->rows[0].epoch);
    const bool is_replaced = directory->rows[0].identity != shard_stored_own(map).identity;
    free(directory);
    if (is_replaced) {
        return; /* Only the new shard 0 may create versions in the new epoch. */
    }
    const struct users_version old = shard_users_version(map);
    const uint64_t digest = map_items_digest(map, USERS_DATABASE) + trust_digest(map) +
                            map_items_digest(map, SETTINGS_DATABASE) +
                            map_items_digest(map, INDEXES_DATABASE) + map->notify;
    if (digest != old.digest || old.complete < first) {
        const uint64_t next = larger(old.newest + 1, first);
        shard_store_users_version(
            map, &(struct users_version){.complete = next, .newest = next, .digest = digest});
    }
}
