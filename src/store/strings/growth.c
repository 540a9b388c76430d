#include "store/strings/growth.h"

#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "store/values/map.h"
#include "store/values/string_value.h"

/* ---- BITOP ---- */

static uint64_t growth_of_command(const struct map *map, struct slice bytes)
{
    struct command call;
    if (bytes.data[0] != OPERATION_CALL || command_decode(bytes, &call) != 0 ||
        !command_is_bitop(&call)) {
        return 0;
    }
    if (map == NULL) {
        return UINT64_MAX;
    }
    struct reader arguments = reader_of(call.arguments);
    const bool fills_gaps = slice_is_word(reader_sized(&arguments), "not");
    uint64_t size = 0;
    uint64_t stored = 0;
    for ((void)reader_sized(&arguments); arguments.left > 0;) {
        struct item room;
        const struct item *item =
            map_find_stored(map, call.database, reader_sized(&arguments), &room);
        if (item != NULL && item->type == TYPE_LARGE_STRING) {
            const struct string_value string = string_value_of(item);
            size = string.size > size ? string.size : size;
            stored += string.blocks.memory;
        }
    }
    return fills_gaps || size < stored ? size : stored;
}

static bool has_large_strings(const struct map *map)
{
    uint64_t count = 0;
    for (unsigned i = 0; i < map->database_count; i++) {
        count += map->databases[i].large_strings;
    }
    return count > 0;
}

uint64_t result_growth(const struct map *map, struct slice write)
{
    const unsigned operation = write.data[0];
    if (operation == OPERATION_JOIN) {
        struct command join;
        return command_decode(write, &join) == 0 ? join.expected_revision : 0;
    }
    if ((operation != OPERATION_CALL && operation != OPERATION_BATCH) ||
        (map != NULL && !has_large_strings(map))) {
        return 0;
    }
    /* The largest result is enough. The entry's memory budget limits the sum. */
    uint64_t most = 0;
    struct command_iterator commands = command_iterator_of_encoded(write);
    for (struct slice one; command_next_encoded(&commands, &one);) {
        const uint64_t growth = growth_of_command(map, one);
        most = growth > most ? growth : most;
    }
    return most;
}
