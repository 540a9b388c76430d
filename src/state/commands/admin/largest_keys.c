#include "state/commands/admin/largest_keys.h"

#include "state/values/string_value.h"

#include "state/values/map.h"

static void free_keys(struct large_keys *keys)
{
    for (size_t i = 0; i < LARGEST_KEYS_MAX; i++) {
        buf_done(&keys->at[i].key);
    }
}

void largest_keys_done(struct largest_keys *largest)
{
    free_keys(&largest->last);
    free_keys(&largest->present);
    buf_done(&largest->from);
}

/* Puts the key into its place, and drops the smallest one if there are too many. */
static void insert(struct large_keys *keys, unsigned database, const struct item *item,
                   uint64_t size)
{
    const bool is_full = keys->count == LARGEST_KEYS_MAX;
    size_t at = is_full ? LARGEST_KEYS_MAX - 1 : keys->count++;
    struct large_key large = {
        .key = keys->at[at].key, /* its memory */
        .database = database,
        .type = item->type & ITEM_TYPE,
        .size = size,
    };
    buf_clear(&large.key);
    buf_append_slice(&large.key, item->key);
    for (; at > 0 && keys->at[at - 1].size < size; at--) {
        keys->at[at] = keys->at[at - 1];
    }
    keys->at[at] = large;
}

static void look_at(struct large_keys *keys, unsigned database, const struct item *item)
{
    const uint64_t size =
        item_is_string(item) ? string_value_of(item).size : item_value_memory(item);
    if (keys->count < LARGEST_KEYS_MAX || size > keys->at[LARGEST_KEYS_MAX - 1].size) {
        insert(keys, database, item, size);
    }
}

/* Begins the next walk with the memory of the last one. */
static void begin(struct largest_keys *largest)
{
    largest->is_over = false;
    largest->database = 0;
    largest->visited = 0;
    largest->present.count = 0;
    buf_clear(&largest->from);
}

static void end(struct largest_keys *largest)
{
    const struct large_keys last = largest->last;
    largest->last = largest->present;
    largest->present = last;
    largest->is_over = true;
    largest->has_last = true;
}

bool largest_keys_step(struct largest_keys *largest, const struct map *map, size_t count)
{
    if (largest->is_over) {
        begin(largest);
    }
    /* The databases behind these are not those of clients. */
    const unsigned databases = map->database_count < DATABASES ? map->database_count : DATABASES;
    if (largest->database >= databases) {
        end(largest);
        return true;
    }
    const struct items *items = &map->databases[largest->database].items;
    struct elements_place place;
    struct item room;
    const struct item *item = NULL;
    items_seek(items, buf_slice(&largest->from), &place);
    for (size_t i = 0; i < count && (item = items_next(items, &place, &room)) != NULL; i++) {
        largest->visited++;
        if (!map_is_expired(map, item)) {
            look_at(&largest->present, largest->database, item);
        }
    }
    buf_clear(&largest->from);
    if (item == NULL) {
        largest->database++;
    } else {
        buf_append_slice(&largest->from, item->key);
        buf_put_u8(&largest->from, 0); /* the least key behind it */
    }
    return false;
}

const struct large_keys *largest_keys_found(const struct largest_keys *largest)
{
    return largest->has_last ? &largest->last : &largest->present;
}
