#include "store/strings/growth.h"

#include "base/amounts.h"
#include "base/number.h"
#include "store/commands/call.h"
#include "store/commands/internal_call.h"
#include "store/encoding/command_iterator.h"
#include "types/bitmap/bitmap.h"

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
    /* The largest result is enough. Below LEVEL_BUDGETS the work budget stops a batch after it, and
     * from then on the entry's memory budget limits the sum. */
    uint64_t most = 0;
    struct command_iterator commands = command_iterator_of_encoded(write);
    for (struct slice one; command_next_encoded(&commands, &one);) {
        const uint64_t growth = growth_of_command(map, one);
        most = growth > most ? growth : most;
    }
    return most;
}

/* ---- transactions ---- */

static uint64_t stored_weight(const struct map *map, unsigned database, struct slice key)
{
    struct item room;
    const struct item *item = map == NULL ? NULL : map_find_stored(map, database, key, &room);
    return item == NULL ? 0 : item_weight(item);
}

/* Returns the last byte that a command writes at an offset, or 0. For SETBIT and BITFIELD, the
 * largest number among the arguments stands for the offset. */
static uint64_t last_byte(const struct command *command)
{
    if (command->operation == OPERATION_SET_RANGE) {
        return (uint64_t)command->number;
    }
    if (command->operation != OPERATION_CALL || command_is_bitop(command) ||
        command_is_internal(command) || strcmp(call_row(command->number)->group, "bitmap") != 0) {
        return 0;
    }
    int64_t largest = 0;
    struct reader arguments = reader_of(command->arguments);
    for ((void)reader_sized(&arguments); arguments.left > 0;) {
        int64_t number = 0;
        if (number_parse(reader_sized(&arguments), &number) && number > largest) {
            largest = number;
        }
    }
    return (uint64_t)largest / 8;
}

/* `previous_key` is the last key that was extended, which counts only once. */
static uint64_t copied_or_padded(const struct map *map, const struct command *command,
                                 struct slice *previous_key)
{
    if (command->operation == OPERATION_COPY) {
        return stored_weight(map, command->database, command->key);
    }
    const uint64_t byte = last_byte(command);
    struct slice key;
    if (byte == 0 || !command_first_key(command, &key) || slice_equal(key, *previous_key)) {
        return 0;
    }
    *previous_key = key;
    /* A larger string stores only the blocks that are written. */
    const uint64_t size = byte < VALUE_SIZE_MAX ? byte : STRING_BLOCK_SIZE;
    return minus(size, stored_weight(map, command->database, key));
}

uint64_t transaction_growth(const struct map *map, struct slice write)
{
    struct command_iterator commands = command_iterator_of_encoded(write);
    struct slice previous_key = {0};
    uint64_t growth = 0;
    for (struct command command; command_next(&commands, &command);) {
        growth += copied_or_padded(map, &command, &previous_key);
    }
    return growth;
}
