#include "store/values/changes.h"

#include "base/mutation.h"
#include "base/number.h"
#include "store/values/map.h"
#include "store/values/value_kind.h"

void changes_done(struct change_notes *changes)
{
    buf_done(&changes->scratch);
}

struct slice changes_name(const struct map *map)
{
    const struct setting *name = &map->settings[SETTING_CHANGES_STREAM];
    return slice_of(name->text, (size_t)name->number);
}

bool changes_is_stream(const struct map *map, unsigned database, struct slice key)
{
    return map_has_change_stream(map) && database == 0 && slice_equal(key, changes_name(map));
}

struct changes_size changes_size(const struct map *map)
{
    struct item room;
    const struct item *item = map_has_change_stream(map)
                                  ? items_get(&map->databases[0].items, changes_name(map), &room)
                                  : NULL;
    if (item == NULL || (item->type & ITEM_TYPE) != TYPE_STREAM) {
        return (struct changes_size){0};
    }
    const struct collection collection = collection_of_item(item, map->time_ms);
    return (struct changes_size){.length = value_kind(TYPE_STREAM)->length(&collection),
                                 .memory = item_value_memory(item)};
}

/* ---- noting ---- */

/* Sets the size that stands at `at` to that of all bytes behind it. */
static void set_size(struct buf *out, size_t at)
{
    put_u32(out->data + at, (uint32_t)(out->size - at - sizeof(uint32_t)));
}

static void put_field(struct buf *out, const char *name, struct slice value)
{
    buf_put_sized(out, slice_of_string(name));
    buf_put_sized(out, value);
}

static void put_number_field(struct buf *out, const char *name, int64_t number)
{
    put_field(out, name, slice_of(NULL, 0));
    const size_t at = out->size - sizeof(uint32_t);
    number_format(number, out);
    set_size(out, at);
}

void change_encode(struct buf *out, const struct change_note *change)
{
    const size_t at = out->size;
    buf_put_u32(out, 0);
    put_number_field(out, "db", change->database);
    put_field(out, "event", slice_of_string(change->event));
    put_field(out, "key", change->key);
    put_number_field(out, "revision", (int64_t)change->revision);
    if (change->with != NULL) {
        put_number_field(out, "with", *change->with);
    }
    set_size(out, at);
}

static void note(struct map *map, const struct change_note *change)
{
    if (map_has_change_stream(map) && (!map->changes.is_fork || map->changes.is_adoptable)) {
        change_encode(&map->journal.sections[JOURNAL_CHANGES], change);
    }
}

void changes_note_gap(struct map *map)
{
    map->changes.needs_reset = map_has_change_stream(map);
}

static void note_key(struct map *map, enum map_change kind, struct slice key)
{
    const bool is_deleted = kind == MAP_DELETED;
    if (changes_is_stream(map, map_selected(map), key)) {
        map->changes.is_written = true;
        map->changes.needs_reset = map->changes.needs_reset || kind != MAP_UPDATED;
    } else if (map_is_for_clients(map) &&
               !(is_deleted && (map->event.is_replacing || MUTATION(unstreamed_deletes)))) {
        const char *event = is_deleted ? map->event.deleted : map->event.written;
        const char *unnamed = is_deleted ? "del" : "set";
        note(map, &(struct change_note){.database = map_selected(map),
                                        .event = event != NULL ? event : unnamed,
                                        .key = key,
                                        .revision = is_deleted ? 0 : map->revision});
    }
}

void changes_on_write(struct map *map, const struct map_write *write, struct buf *)
{
    if (!map_has_change_stream(map)) {
        return;
    }
    if (write->kind == MAP_SWAPPED) {
        note(map, &(struct change_note){.database = map_selected(map),
                                        .event = "swapdb",
                                        .with = &write->other_database});
    } else if (write->kind != MAP_CLEARED) { /* changes_note_flush notes FLUSHALL only once. */
        note_key(map, write->kind, write->key);
    }
}

void changes_note_flush(struct map *map, int database)
{
    note(map, &(struct change_note){.database = database,
                                    .event = database < 0 ? "flushall" : "flushdb"});
}
