#include "store/executor/prefetch.h"

#include "store/encoding/command_iterator.h"
#include "store/values/collection.h"
#include "store/values/map.h"
#include "store/values/usage.h"

/* What the next commands will look up in one database. */
struct lookups {
    const struct map *map;
    unsigned database;
    struct slice keys[PREFETCH_MAX]; /* without one that is equal to the key before it */
    size_t key_count;
    struct slice elements[PREFETCH_MAX]; /* in the collection of the last key */
    size_t element_count;
};

static void begin(struct lookups *lookups, const struct map *map)
{
    lookups->map = map;
    lookups->database = 0;
    lookups->key_count = 0;
    lookups->element_count = 0;
}

/* One lookup of the collection is worthwhile for several elements. */
static void flush_elements(struct lookups *lookups)
{
    if (lookups->element_count > 1) {
        collection_prefetch(map_items(lookups->map, lookups->database),
                            lookups->keys[lookups->key_count - 1], lookups->elements,
                            lookups->element_count);
    }
    lookups->element_count = 0;
}

void prefetch_keys(const struct map *map, unsigned database, const struct slice keys[],
                   size_t count)
{
    for (size_t i = 0; map->notes_usage && i < count; i++) {
        usage_prefetch(map->usage, database, keys[i]);
    }
    elements_prefetch(&map_items(map, database)->elements, keys, count);
}

static void flush(struct lookups *lookups)
{
    flush_elements(lookups);
    prefetch_keys(lookups->map, lookups->database, lookups->keys, lookups->key_count);
    lookups->key_count = 0;
}

/* Adds the key of an encoded command, which is not a batch. */
static void add(struct lookups *lookups, struct slice bytes)
{
    struct slice element;
    const struct slice key = command_key(bytes, &element);
    if (key.size == 0) {
        return;
    }
    if (bytes.data[DATABASE_OFFSET] != lookups->database) {
        flush(lookups);
        lookups->database = bytes.data[DATABASE_OFFSET];
    }
    if (element.size == 0 || lookups->key_count == 0 ||
        !slice_equal(key, lookups->keys[lookups->key_count - 1])) {
        flush_elements(lookups);
        lookups->keys[lookups->key_count++] = key;
    }
    lookups->elements[lookups->element_count++] = element;
}

/* Returns how many of the commands it has added. */
static size_t add_some(struct lookups *lookups, struct command_iterator commands, size_t count_max)
{
    size_t count = 0;
    for (struct slice one; count < count_max && command_next_encoded(&commands, &one); count++) {
        add(lookups, one);
    }
    return count;
}

bool prefetch_is_useful(const struct map *map)
{
    uint64_t memory = 0;
    for (unsigned i = 0; i < map->database_count; i++) {
        memory += items_memory(&map->databases[i].items);
    }
    return memory > CACHED_MEMORY_MAX;
}

size_t prefetch_entries(const struct map *map, const struct slice commands[], size_t count)
{
    if (!prefetch_is_useful(map)) {
        return count;
    }
    struct lookups lookups;
    begin(&lookups, map);
    size_t done = 0;
    for (size_t added = 0; done < count && added < PREFETCH_MAX; done++) {
        const struct command_iterator entry = command_iterator_of_encoded(commands[done]);
        if (command_iterator_rest(&entry).size > PREFETCH_SHORT_BATCH_SIZE) {
            done++;
            break;
        }
        added += add_some(&lookups, entry, PREFETCH_MAX - added);
    }
    flush(&lookups);
    return done;
}

size_t prefetch_batch(const struct map *map, struct slice commands)
{
    struct lookups lookups;
    begin(&lookups, map);
    const size_t count = add_some(&lookups, command_iterator_of_batch(commands), PREFETCH_MAX);
    flush(&lookups);
    return count;
}
