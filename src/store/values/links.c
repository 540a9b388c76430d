#include "store/values/links.h"

#include "base/fixed_text.h"
#include "base/number.h"

#include <stdio.h>

static const char prefix[] = "link:";

enum { PREFIX_SIZE = sizeof prefix - 1, KEY_ROOM = PREFIX_SIZE + LINK_TEXT_SIZE };

void link_set_text(char text[LINK_TEXT_SIZE], struct slice bytes)
{
    text_copy_printable(text, LINK_TEXT_SIZE, bytes);
}

static struct slice key_of(const char *name, char room[KEY_ROOM])
{
    (void)snprintf(room, KEY_ROOM, "%s%s", prefix, name);
    return slice_of_string(room);
}

static struct slice name_of(const struct item *item)
{
    return slice_of(item->key.data + PREFIX_SIZE, item->key.size - PREFIX_SIZE);
}

/* Returns whether the item is well-formed. */
static bool decode(const struct item *item, struct source_link *link)
{
    struct reader reader = reader_of(item->value);
    link_set_text(link->name, name_of(item));
    link->keyspace = (enum followed_keyspace)reader_u8(&reader);
    link->epoch = reader_u64(&reader);
    link->lag = reader_u64(&reader);
    link->noted_ms = reader_u64(&reader);
    link_set_text(link->source, reader_sized(&reader));
    link_set_text(link->position, reader_sized(&reader));
    link_set_text(link->phase, reader_sized(&reader));
    link_set_text(link->error, reader_sized(&reader));
    return !reader.failed && item->type == TYPE_STRING &&
           slice_equal_string(name_of(item), link->name) &&
           (link->keyspace == FOLLOWED_REDIS || link->keyspace == FOLLOWED_ETCD);
}

/* Returns the first item whose key is not below this one, or NULL. */
static const struct item *item_from(const struct map *map, struct slice key, struct item *ret_item)
{
    if (map->database_count <= MIGRATION_DATABASE) {
        return NULL;
    }
    struct elements_place place;
    const struct items *items = &map->databases[MIGRATION_DATABASE].items;
    items_seek(items, key, &place);
    return items_at(items, &place, ret_item);
}

/* Returns the item of the first link after the one with this name, or NULL. */
static const struct item *item_after(const struct map *map, const char *name, struct item *ret_item)
{
    char room[KEY_ROOM];
    struct slice from = key_of(name, room);
    from.size++; /* With its zero byte, it is the smallest key after the name. */
    const struct item *item = item_from(map, from, ret_item);
    const bool is_link = item != NULL && item->key.size > PREFIX_SIZE &&
                         memcmp(item->key.data, prefix, PREFIX_SIZE) == 0;
    return is_link ? item : NULL;
}

bool link_find(const struct map *map, const char *name, struct source_link *ret_link)
{
    char key[KEY_ROOM];
    struct item room;
    const struct item *item = map_find_stored(map, MIGRATION_DATABASE, key_of(name, key), &room);
    return item != NULL && decode(item, ret_link);
}

bool link_next(const struct map *map, struct source_link *link)
{
    struct item room;
    const struct item *item = item_after(map, link->name, &room);
    return item != NULL && decode(item, link);
}

size_t links_count(const struct map *map, unsigned keyspaces, struct source_link *ret_last)
{
    size_t count = 0;
    for (struct source_link link = {0}; link_next(map, &link);) {
        if ((link.keyspace & keyspaces) == 0) {
            continue;
        }
        count++;
        if (ret_last != NULL) {
            *ret_last = link;
        }
    }
    return count;
}

bool link_position_is_partial(enum followed_keyspace keyspace, const char *position)
{
    return keyspace == FOLLOWED_ETCD
               ? strchr(position, ' ') != strrchr(position, ' ')
               : slice_has_prefix(slice_of_string(position), slice_of_string("copy "));
}

bool links_are_partial(const struct map *map)
{
    for (struct source_link link = {0}; link_next(map, &link);) {
        if (link_position_is_partial(link.keyspace, link.position)) {
            return true;
        }
    }
    return false;
}

static unsigned followed_bits(const struct source_link *link)
{
    const bool is_partial = link->keyspace == FOLLOWED_REDIS &&
                            link_position_is_partial(link->keyspace, link->position);
    return link->keyspace | (is_partial ? FOLLOWED_PARTIAL : 0);
}

bool links_load(struct map *map)
{
    struct source_link link = {0};
    struct item room;
    map->followed = 0;
    for (const struct item *item; (item = item_after(map, link.name, &room)) != NULL;) {
        if (!decode(item, &link)) {
            return false;
        }
        map->followed |= followed_bits(&link);
    }
    return true;
}

void link_store(struct map *map, const struct source_link *link)
{
    struct buf value = {0};
    buf_put_u8(&value, (uint8_t)link->keyspace);
    buf_put_u64(&value, link->epoch);
    buf_put_u64(&value, link->lag);
    buf_put_u64(&value, link->noted_ms);
    buf_put_sized(&value, slice_of_string(link->source));
    buf_put_sized(&value, slice_of_string(link->position));
    buf_put_sized(&value, slice_of_string(link->phase));
    buf_put_sized(&value, slice_of_string(link->error));
    char room[KEY_ROOM];
    map_put_in(map, MIGRATION_DATABASE, key_of(link->name, room), buf_slice(&value));
    map->followed |= followed_bits(link);
    if ((map->followed & ~followed_bits(link) & FOLLOWED_PARTIAL) != 0) {
        CHECK(links_load(map)); /* This link may have been the last partial one. */
    }
    buf_done(&value);
}

static void remove_item(struct map *map, struct slice key)
{
    struct item_place place;
    map_select(map, MIGRATION_DATABASE);
    if (map_locate(map, key, &place) != NULL) {
        map_delete_at(map, &place);
    }
}

void link_remove(struct map *map, const char *name)
{
    char room[KEY_ROOM];
    struct buf record = {0};
    struct buf value = {0};
    while (link_next_record(map, name, &record, &value)) {
        link_record(map, name, buf_slice(&record), slice_of(NULL, 0));
    }
    buf_done(&record);
    buf_done(&value);
    remove_item(map, key_of(name, room));
    CHECK(links_load(map));
}

/* ---- records ---- */

static struct buf record_key(const char *link, struct slice name)
{
    struct buf key = {0};
    buf_print(&key, "record:%s", link);
    buf_put_u8(&key, 0);
    buf_append_slice(&key, name);
    return key;
}

void link_record(struct map *map, const char *link, struct slice name, struct slice value)
{
    struct buf key = record_key(link, name);
    if (value.size == 0) {
        remove_item(map, buf_slice(&key));
    } else {
        map_put_in(map, MIGRATION_DATABASE, buf_slice(&key), value);
    }
    buf_done(&key);
}

bool link_find_number(const struct map *map, const char *link, const char *name,
                      uint64_t *ret_number)
{
    struct buf key = record_key(link, slice_of_string(name));
    struct item room;
    const struct item *item = map_find_stored(map, MIGRATION_DATABASE, buf_slice(&key), &room);
    buf_done(&key);
    return item != NULL && item->type == TYPE_STRING &&
           number_parse_digits(item->value, ret_number);
}

bool link_next_record(const struct map *map, const char *link, struct buf *name, struct buf *value)
{
    struct buf from = record_key(link, buf_slice(name));
    const size_t name_at = from.size - name->size;
    struct item room;
    buf_put_u8(&from, 0);
    const struct item *item = item_from(map, buf_slice(&from), &room);
    const bool exists = item != NULL && item->type == TYPE_STRING &&
                        slice_has_prefix(item->key, slice_of(from.data, name_at));
    if (exists) {
        buf_clear(name);
        buf_append(name, item->key.data + name_at, item->key.size - name_at);
        buf_set(value, item->value);
    }
    buf_done(&from);
    return exists;
}

/* ---- splits ---- */

static bool has_nonzero_record(const struct map *map, const char *link, const char *name)
{
    uint64_t number = 0;
    return link_find_number(map, link, name, &number) && number != 0;
}

bool links_allow_split(const struct map *map)
{
    for (struct source_link link = {0}; link_next(map, &link);) {
        if (link.keyspace == FOLLOWED_REDIS &&
            !has_nonzero_record(map, link.name, LINK_RECORD_SPLITS)) {
            return false;
        }
    }
    return map->followed != FOLLOWED_ETCD;
}

bool links_are_being_cut_over(const struct map *map)
{
    for (struct source_link link = {0}; link_next(map, &link);) {
        if (has_nonzero_record(map, link.name, LINK_RECORD_FENCED)) {
            return true;
        }
    }
    return false;
}

bool link_passes_record(struct slice name)
{
    return slice_has_prefix(name, slice_of_string(LINK_RECORD_SKIP)) ||
           slice_is_one_of(name, LINK_RECORD_SITE " " LINK_RECORD_SPLITS " " LINK_RECORD_GUARDED
                                                  " " LINK_RECORD_ORIGIN " " LINK_RECORD_SLOTS);
}

void links_revoke(struct map *map)
{
    for (struct source_link link = {0}; link_next(map, &link);) {
        if (link.keyspace == FOLLOWED_REDIS) {
            link.epoch = map->revision;
            link_store(map, &link);
        }
    }
}

static void save_item(const struct map *map, struct slice key, struct buf *out)
{
    struct item room;
    const struct item *item = map_find_stored(map, MIGRATION_DATABASE, key, &room);
    if (item != NULL && item->type == TYPE_STRING) {
        buf_put_sized(out, key);
        buf_put_sized(out, item->value);
    }
}

static void save_record(const struct map *map, const char *link, struct slice name, struct buf *out)
{
    struct buf key = record_key(link, name);
    save_item(map, buf_slice(&key), out);
    buf_done(&key);
}

void links_save_for_child(const struct map *map, struct buf *out)
{
    char room[KEY_ROOM];
    struct buf name = {0};
    struct buf value = {0};
    save_record(map, "", slice_of_string(RECORD_HISTORY_ID), out);
    for (struct source_link link = {0}; link_next(map, &link);) {
        if (link.keyspace != FOLLOWED_REDIS) {
            continue;
        }
        save_item(map, key_of(link.name, room), out);
        for (buf_clear(&name); link_next_record(map, link.name, &name, &value);) {
            if (link_passes_record(buf_slice(&name))) {
                save_record(map, link.name, buf_slice(&name), out);
            }
        }
    }
    buf_done(&name);
    buf_done(&value);
}

void links_inherit(struct map *map, struct slice saved)
{
    for (struct reader items = reader_of(saved); items.left > 0;) {
        const struct slice key = reader_sized(&items);
        map_put_in(map, MIGRATION_DATABASE, key, reader_sized(&items));
    }
    CHECK(links_load(map));
}

bool links_have_history_id(const struct map *map)
{
    return has_nonzero_record(map, "", RECORD_HISTORY_ID);
}
