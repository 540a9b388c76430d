#include "store/slots/records.h"

#include "store/values/map.h"

#include <stdlib.h>

static struct slice stored(const struct map *map, const char *name)
{
    struct item room;
    const struct item *item = map_find_stored(map, SHARDS_DATABASE, slice_of_string(name), &room);
    return item == NULL ? slice_of(NULL, 0) : item->value;
}

/* Frees `value`. */
static void store(struct map *map, const char *name, struct buf *value)
{
    map_put_in(map, SHARDS_DATABASE, slice_of_string(name), buf_slice(value));
    buf_done(value);
}

struct slice shard_stored_directory(const struct map *map)
{
    return stored(map, "directory");
}

void shard_store_directory(struct map *map, const struct shard_directory *directory)
{
    struct buf value = {0};
    shard_directory_encode(directory, &value);
    store(map, "directory", &value);
}

struct shard_own shard_stored_own(const struct map *map)
{
    struct reader reader = reader_of(stored(map, "own"));
    struct shard_own own = {.number = reader_u32(&reader)};
    own.identity = reader_u64(&reader);
    return own;
}

void shard_store_own(struct map *map, struct shard_own own)
{
    struct buf value = {0};
    buf_put_u32(&value, own.number);
    buf_put_u64(&value, own.identity);
    store(map, "own", &value);
}

struct users_version shard_users_version(const struct map *map)
{
    struct reader reader = reader_of(stored(map, "users"));
    struct users_version version = {.complete = reader_u64(&reader)};
    version.newest = reader_u64(&reader);
    version.begun = reader_u64(&reader);
    version.digest = reader_u64(&reader);
    version.cursor = reader_bytes(&reader, reader.left);
    return version;
}

void shard_store_users_version(struct map *map, const struct users_version *version)
{
    struct buf value = {0};
    buf_put_u64(&value, version->complete);
    buf_put_u64(&value, version->newest);
    buf_put_u64(&value, version->begun);
    buf_put_u64(&value, version->digest);
    buf_append_slice(&value, version->cursor);
    store(map, "users", &value);
}

struct shard_split shard_stored_split(const struct map *map)
{
    struct reader reader = reader_of(stored(map, "split"));
    struct shard_split split = {.ticket = reader_u64(&reader)};
    split.phase = reader_u8(&reader);
    split.generation = reader_u64(&reader);
    split.index = reader_u64(&reader);
    split.time_ms = reader_u64(&reader);
    split.directory = reader_bytes(&reader, reader.left);
    return split;
}

void shard_store_split(struct map *map, const struct shard_split *split)
{
    struct buf value = {0};
    buf_put_u64(&value, split->ticket);
    buf_put_u8(&value, (uint8_t)split->phase);
    buf_put_u64(&value, split->generation);
    buf_put_u64(&value, split->index);
    buf_put_u64(&value, split->time_ms);
    buf_append_slice(&value, split->directory);
    store(map, "split", &value);
}

struct slice shard_sweep_cursor(const struct map *map)
{
    return stored(map, "sweep");
}

static const struct item *find_sweep(const struct map *map, struct item *room)
{
    return map_find_stored(map, SHARDS_DATABASE, slice_of_string("sweep"), room);
}

void shard_store_sweep_cursor(struct map *map, const struct slice *cursor)
{
    struct item room;
    if (cursor != NULL) {
        map_put_in(map, SHARDS_DATABASE, slice_of_string("sweep"), *cursor);
    } else if (find_sweep(map, &room) != NULL) {
        map_select(map, SHARDS_DATABASE);
        map_delete(map, &(struct item){.key = slice_of_string("sweep")});
    }
}

struct slice shard_stored_pins(const struct map *map)
{
    struct item room;
    const struct item *item =
        map_find_stored(map, SETTINGS_DATABASE, slice_of_string(PINS_KEY), &room);
    return item == NULL ? slice_of(NULL, 0) : item->value;
}

void shard_store_pins(struct map *map, const struct pins *pins)
{
    struct buf value = {0};
    pins_encode(pins, &value);
    map_put_in(map, SETTINGS_DATABASE, slice_of_string(PINS_KEY), buf_slice(&value));
    buf_done(&value);
}

static bool is_valid_split(const struct shard_split *split, const struct shard_directory *directory)
{
    struct shard_directory *after = shard_directory_decode(split->directory);
    const bool is_valid =
        split->phase == SPLIT_NONE || (split->phase < SPLIT_PHASES && after != NULL &&
                                       shard_directory_is_related(directory, after));
    free(after);
    return is_valid;
}

static void load_slots(struct map *map, const struct shard_directory *directory,
                       struct shard_own own)
{
    const struct shard_row *row = &directory->rows[own.number];
    struct shard_state *shard = &map->shard;
    memset(shard, 0, offsetof(struct shard_state, pins));
    shard->is_set = true;
    shard->is_ready =
        row->identity == own.identity && shard_users_version(map).complete >= row->users_min;
    shard->number = (uint8_t)own.number;
    shard->phase = (uint8_t)shard_stored_split(map).phase;
    for (unsigned other = own.number + 1; other < directory->count; other++) {
        shard->has_children |= shard_directory_descends(directory, other, own.number);
    }
    struct item room;
    /* A shard that is not ready owns no slots, but must keep its keys. */
    shard->has_foreign_keys = shard->is_ready && find_sweep(map, &room) != NULL;
    for (unsigned slot = 0; shard->is_ready && slot <= SLOT_OF_FIRST_SHARD; slot++) {
        shard_state_set(shard, slot, directory->owners[slot] == own.number);
    }
}

bool shard_records_load(struct map *map)
{
    static const struct shard_state none;
    shard_state_copy(&map->shard, &none);
    if (!pins_decode(shard_stored_pins(map), &map->shard.pins)) {
        return false;
    }
    if (map_items_digest(map, SHARDS_DATABASE) == 0) {
        return true;
    }
    struct shard_directory *directory = shard_directory_decode(shard_stored_directory(map));
    const struct shard_own own = shard_stored_own(map);
    const struct shard_split split = shard_stored_split(map);
    if (directory != NULL && own.number < directory->count && is_valid_split(&split, directory)) {
        load_slots(map, directory, own);
    }
    free(directory);
    return map->shard.is_set;
}
