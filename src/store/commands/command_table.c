/* Subcommands have rows of their own, with names such as "client|list". */
#include "store/commands/command_table.h"

#include "base/assert.h"
#include "base/hash.h"
#include "store/commands/call.h"

#include <stdio.h>

enum { NAME_SIZE_MAX = sizeof((struct command_row *)NULL)->name };

/* ---- finding ---- */

/* Returns the place in the hash table that has a name in lower case, or else a free one. */
static size_t place_of(const struct redis_index *index, const char *name, size_t size)
{
    size_t place = hash_bytes(name, size) % REDIS_PLACES;
    while (index->places[place] != 0 &&
           strcmp(index->rows[index->places[place] - 1]->name, name) != 0) {
        place = (place + 1) % REDIS_PLACES;
    }
    return place;
}

static void add_rows(struct redis_index *index, const struct command_rows *table)
{
    for (size_t i = 0; i < table->count; i++) {
        const struct command_row *row = &table->rows[i];
        const size_t place = place_of(index, row->name, strlen(row->name));
        CHECK(index->count < REDIS_ROWS_MAX && index->places[place] == 0);
        index->rows[index->count++] = row;
        index->places[place] = (uint16_t)index->count;
    }
}

void redis_index_init(struct redis_index *index, const struct command_rows *const *tables)
{
    *index = (struct redis_index){.count = 0};
    for (size_t i = 0; i < command_rows_count(); i++) {
        add_rows(index, command_rows_at(i));
    }
    for (; *tables != NULL; tables++) {
        add_rows(index, *tables);
    }
}

bool redis_names(const struct command_row *row, struct slice name)
{
    if (name.size >= sizeof row->name || row->name[name.size] != '\0' ||
        (row->flags & ROW_CONTAINER) != 0) {
        return false;
    }
    for (size_t i = 0; i < name.size; i++) {
        const uint8_t lower = name.data[i] | ('a' - 'A');
        if (lower != (uint8_t)row->name[i] ||
            ((lower < 'a' || lower > 'z') && name.data[i] != '.')) {
            return false;
        }
    }
    return true;
}

size_t redis_row_index(const struct redis_index *index, const struct command_row *row)
{
    return index->places[place_of(index, row->name, strlen(row->name))] - 1u;
}

/* Finds a name that does not contain the byte `excluded`. */
static const struct command_row *find_without(const struct redis_index *index, struct slice name,
                                              char excluded)
{
    char lower[NAME_SIZE_MAX];
    if (name.size >= sizeof lower) {
        return NULL;
    }
    for (size_t i = 0; i < name.size; i++) {
        const char byte = (char)name.data[i];
        if (byte == excluded || byte == '\0') {
            return NULL;
        }
        lower[i] = (char)(byte >= 'A' && byte <= 'Z' ? byte + 'a' - 'A' : byte);
    }
    lower[name.size] = '\0';
    const size_t position = index->places[place_of(index, lower, name.size)];
    return position == 0 ? NULL : index->rows[position - 1];
}

const struct command_row *redis_find_name(const struct redis_index *index, struct slice name)
{
    return find_without(index, name, '\0');
}

/* Finds the command by the first argument. Excludes '|', because a client must not write
 * "client|list" as one word. */
static const struct command_row *find_first(const struct redis_index *index,
                                            const struct resp_request *request)
{
    return find_without(index, request->arguments[0], '|');
}

const struct command_row *redis_find(const struct redis_index *index,
                                     const struct resp_request *request)
{
    if (request->count == 0) {
        return NULL;
    }
    const struct command_row *row = find_first(index, request);
    if (row == NULL || request->count == 1 || (row->flags & ROW_CONTAINER) == 0) {
        return row;
    }
    char name[NAME_SIZE_MAX];
    int size = snprintf(name, sizeof name, "%s|", row->name);
    struct slice second = request->arguments[1];
    if (second.size > sizeof name - (size_t)size) {
        return NULL;
    }
    slice_copy(name + size, second);
    return redis_find_name(index, slice_of(name, (size_t)size + second.size));
}

/* ---- keys ---- */

/* Returns the place of the key behind the last option STORE, or STOREDIST of GEORADIUS. */
static struct key_range stored_key(const struct command_row *row,
                                   const struct resp_request *request)
{
    const bool is_geo = strcmp(row->group, "geo") == 0;
    for (size_t place = request->count - 1; place > 2; place--) {
        if (slice_is_word(request->arguments[place - 1], "store") ||
            (is_geo && slice_is_word(request->arguments[place - 1], "storedist"))) {
            return (struct key_range){.first = place, .step = 1, .count = 1};
        }
    }
    return (struct key_range){0};
}

struct key_places redis_key_places(const struct command_row *row,
                                   const struct resp_request *request)
{
    if (!command_row_fits_arity(row, request->count)) {
        return (struct key_places){0};
    }
    size_t word_at = 0;
    for (size_t i = 1; row->keys_behind.word != NULL && word_at == 0 && i < request->count; i++) {
        word_at = command_row_is_word(row, i, request->arguments[i]) ? i : 0;
    }
    struct key_places places =
        command_row_keys(row, request->count, request->arguments[row->key_count_at], word_at);
    if ((row->flags & ROW_STORES) != 0) {
        places.ranges[1] = stored_key(row, request);
    }
    return places;
}
