#include "scripts/state/functions.h"

#include "store/values/map.h"

/* ---- records ---- */

static const char *const flag_names[] = {"no-writes", "allow-oom", "allow-stale", "no-cluster",
                                         "allow-cross-slot-keys"};

const char *function_flag_name(size_t bit)
{
    return bit < sizeof flag_names / sizeof flag_names[0] ? flag_names[bit] : NULL;
}

uint8_t function_flag_named(struct slice name)
{
    for (size_t bit = 0; function_flag_name(bit) != NULL; bit++) {
        if (slice_is_word(name, function_flag_name(bit))) {
            return (uint8_t)(1u << bit);
        }
    }
    return 0;
}

void library_put_function(const struct library_function *function, struct buf *record)
{
    buf_put_u8(record, function->flags);
    buf_put_sized(record, function->name);
    buf_put_sized(record, function->description);
}

bool library_next_function(struct reader *functions, struct library_function *ret_function)
{
    if (functions->left == 0) {
        return false;
    }
    ret_function->flags = reader_u8(functions);
    ret_function->name = reader_sized(functions);
    ret_function->description = reader_sized(functions);
    return !functions->failed;
}

bool function_name_is_valid(struct slice name)
{
    bool is_valid = name.size > 0 && name.size <= FUNCTION_NAME_SIZE_MAX;
    for (size_t i = 0; is_valid && i < name.size; i++) {
        const uint8_t byte = name.data[i];
        is_valid = (byte >= '0' && byte <= '9') || (byte >= 'a' && byte <= 'z') ||
                   (byte >= 'A' && byte <= 'Z') || byte == '_';
    }
    return is_valid;
}

/* ---- reading the state ---- */

struct slice function_key(struct slice name, uint8_t room[FUNCTION_NAME_SIZE_MAX])
{
    CHECK(name.size <= FUNCTION_NAME_SIZE_MAX);
    for (size_t i = 0; i < name.size; i++) {
        room[i] = function_letter(name.data[i]);
    }
    return slice_of(room, name.size);
}

/* Returns the value of an item, or false. */
static bool find(const struct map *map, unsigned database, struct slice key,
                 struct slice *ret_value)
{
    struct item room;
    const struct item *item = map_find_stored(map, database, key, &room);
    *ret_value = item == NULL ? slice_of(NULL, 0) : item->value;
    return item != NULL;
}

bool functions_find(const struct map *map, struct slice name, struct stored_function *ret_function)
{
    uint8_t room[FUNCTION_NAME_SIZE_MAX];
    struct slice value;
    if (name.size == 0 || name.size > FUNCTION_NAME_SIZE_MAX ||
        !find(map, FUNCTIONS_DATABASE, function_key(name, room), &value)) {
        return false;
    }
    struct reader reader = reader_of(value);
    ret_function->flags = reader_u8(&reader);
    ret_function->name = reader_sized(&reader);
    ret_function->library = reader_bytes(&reader, reader.left);
    if (!find(map, LIBRARIES_DATABASE, ret_function->library, &value)) {
        return false;
    }
    reader = reader_of(value);
    ret_function->text = reader_sized(&reader);
    return !reader.failed;
}

bool library_exists(const struct map *map, struct slice name)
{
    struct slice record;
    return find(map, LIBRARIES_DATABASE, name, &record);
}

bool library_next(const struct map *map, struct slice after, struct slice *ret_name,
                  struct slice *ret_record)
{
    struct item room;
    const struct item *item = map_next_stored(map, LIBRARIES_DATABASE, after, &room);
    if (item != NULL) {
        *ret_name = item->key;
        *ret_record = item->value;
    }
    return item != NULL;
}

struct slice function_library(const struct map *map, struct slice name)
{
    uint8_t room[FUNCTION_NAME_SIZE_MAX];
    struct slice value;
    if (!function_name_is_valid(name) ||
        !find(map, FUNCTIONS_DATABASE, function_key(name, room), &value)) {
        return slice_of(NULL, 0);
    }
    struct reader reader = reader_of(value);
    (void)reader_u8(&reader);
    (void)reader_sized(&reader);
    return reader_bytes(&reader, reader.left);
}

/* ---- changing the state ---- */

void libraries_clear(struct map *map)
{
    map_select(map, FUNCTIONS_DATABASE);
    (void)map_clear(map);
    map_select(map, LIBRARIES_DATABASE);
    (void)map_clear(map);
}

bool library_delete(struct map *map, struct slice name)
{
    struct item library_room;
    map_select(map, LIBRARIES_DATABASE);
    const struct item *library = map_find(map, name, &library_room);
    if (library == NULL) {
        return false;
    }
    struct reader record = reader_of(library->value);
    (void)reader_sized(&record);
    map_select(map, FUNCTIONS_DATABASE);
    for (struct library_function function; library_next_function(&record, &function);) {
        uint8_t key[FUNCTION_NAME_SIZE_MAX];
        struct item room;
        /* Two names may differ only in case, and a library of shard 0 may have taken the name. */
        if (slice_equal(function_library(map, function.name), name)) {
            map_delete(map, map_find(map, function_key(function.name, key), &room));
        }
    }
    map_select(map, LIBRARIES_DATABASE);
    map_delete(map, library);
    return true;
}

void function_store(struct map *map, struct slice library, const struct library_function *function)
{
    uint8_t room[FUNCTION_NAME_SIZE_MAX];
    struct buf value = {0};
    buf_put_u8(&value, function->flags);
    buf_put_sized(&value, function->name);
    buf_append_slice(&value, library);
    map_put_in(map, FUNCTIONS_DATABASE, function_key(function->name, room), buf_slice(&value));
    buf_done(&value);
}
