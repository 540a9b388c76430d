#include "store/slots/scope.h"

#include "base/slots.h"
#include "store/encoding/command_iterator.h"
#include "store/records/machines.h"
#include "store/records/trust.h"
#include "store/slots/records.h"
#include "store/values/shared_libraries.h"

static bool changes_shared(const struct command *command)
{
    if (command->operation == OPERATION_CALL && row_changes_catalog(call_row(command->number))) {
        return !command_is_deletion_step(command);
    }
    if (command->operation == OPERATION_CALL && row_changes_libraries(call_row(command->number))) {
        return (command->last & LIBRARY_IS_SHARED) != 0;
    }
    if (command->operation != OPERATION_CALL || command->number == SHARD_NUMBER ||
        (call_row(command->number)->flags & (ROW_CHANGES_USERS | ROW_CHANGES_SETTINGS)) == 0) {
        return false;
    }
    /* Each shard records the protections and the placements of its own members. */
    struct reader arguments = reader_of(command->arguments);
    const struct slice word = reader_sized(&arguments);
    if (command->number == MACHINE_NUMBER) {
        return !slice_is_word(word, "place");
    }
    return command->number != TRUST_NUMBER ||
           !(slice_is_word(word, "protect") || slice_is_word(word, "accept"));
}

bool command_changes_shared_items(const struct command *command)
{
    struct command_iterator commands = command_iterator_of(command);
    for (struct command one; command_next(&commands, &one);) {
        if (changes_shared(&one)) {
            return true;
        }
    }
    return false;
}

static bool uses_indexes(const struct command_row *row)
{
    return row_is_of_catalog(row) || (row->traits & READS_INDEX) != 0;
}

bool command_uses_indexes(const struct command *command)
{
    struct command_iterator commands = command_iterator_of(command);
    for (struct command one; command_next(&commands, &one);) {
        if (uses_indexes(command_row(&one))) {
            return true;
        }
    }
    return false;
}

bool batch_searches_all_shards(const struct command *command)
{
    struct command_iterator commands = command_iterator_of(command);
    for (struct command one;
         operation_is_batch(command->operation) && command_next(&commands, &one);) {
        if (command_searches_all_shards(&one)) {
            return true;
        }
    }
    return false;
}

/* Clients use such a delete to put an entry into the log, as kvapp_cancel does. */
static bool has_no_effect(const struct command *command)
{
    return command->operation == OPERATION_DELETE && command->has_expected &&
           command->expected_revision >= INT64_MAX;
}

void command_slots_begin(struct command_slots *slots, const struct command *command,
                         const struct pins *pins)
{
    slots->pins = pins;
    command_keys_begin_without_position(&slots->keys, command);
    slots->keys.is_left[0] &= !has_no_effect(command);
    slots->needs_first_shard =
        (command->database != 0 && command->database != ALL_DATABASES) || changes_shared(command);
}

bool command_slots_next(struct command_slots *slots, unsigned *ret_slot)
{
    slots->is_key = false;
    if (slots->needs_first_shard) {
        slots->needs_first_shard = false;
        *ret_slot = SLOT_OF_FIRST_SHARD;
        return true;
    }
    for (struct slice key; command_keys_next(&slots->keys, &key);) {
        if (slots->keys.database != 0) {
            *ret_slot = SLOT_OF_FIRST_SHARD;
            return true;
        }
        if (!key_is_local(key)) {
            slots->is_key = true;
            slots->key = key;
            *ret_slot = pins_slot(slots->pins, key);
            return true;
        }
    }
    return false;
}

/* Whether a command without slots reads or changes data, and not just a session or an upload. */
static bool covers_shard(const struct command *command)
{
    const struct command_row *row = command_row(command);
    if (!command_is_call(command->operation)) {
        return command->operation == OPERATION_OUTCOME ||
               (row->traits & (IS_OF_SESSION | CHANGES_UPLOAD | RUNS_UPLOAD)) == 0;
    }
    return row->number != SHARDS_NUMBER && (row->flags & ROW_ADMIN) == 0 && !uses_indexes(row);
}

int command_shard(const struct command *command, const uint8_t *owners, const struct pins *pins)
{
    struct command_iterator commands = command_iterator_of(command);
    int shard = SHARD_ANY;
    bool covers = false;
    for (struct command one; command_next(&commands, &one);) {
        struct command_slots slots;
        bool has_slots = false;
        command_slots_begin(&slots, &one, pins);
        for (unsigned slot; command_slots_next(&slots, &slot); has_slots = true) {
            if (shard != SHARD_ANY && shard != owners[slot]) {
                return SHARD_SEVERAL;
            }
            shard = owners[slot];
        }
        covers |= !has_slots && covers_shard(&one);
    }
    return shard == SHARD_ANY && covers ? SHARD_EACH : shard;
}

bool command_is_blocked(const struct command *command, const struct pins *pins)
{
    struct command_iterator commands = command_iterator_of(command);
    for (struct command one; pins->is_changing && command_next(&commands, &one);) {
        struct command_slots slots;
        command_slots_begin(&slots, &one, pins);
        for (unsigned slot; command_slots_next(&slots, &slot);) {
            if (slots.is_key && pins_block(pins, slots.key)) {
                return true;
            }
        }
    }
    return false;
}

/* ---- dropping an index with its documents ---- */

enum { DROP_IF_EXISTS = 4605, DROPINDEX_IF_EXISTS = 4606, DROP = 4613, DROPINDEX = 4614 };

/* Returns the first number of the call's row, or 0 if it is no drop. */
static int64_t drop_number(const struct command *command)
{
    const struct command_row *row =
        command->operation == OPERATION_CALL ? call_row(command->number) : NULL;
    const int64_t number = row != NULL ? row->number : 0;
    const bool is_drop = number == DROP || number == DROP_IF_EXISTS || number == DROPINDEX ||
                         number == DROPINDEX_IF_EXISTS;
    return is_drop ? number : 0;
}

bool command_drops_documents(const struct command *command)
{
    struct reader arguments = reader_of(command->arguments);
    (void)reader_sized(&arguments);
    const struct slice option = reader_sized(&arguments);
    const int64_t number = drop_number(command);
    const bool deletes_by_default = number == DROP || number == DROP_IF_EXISTS;
    return number != 0 && command->database == 0 && arguments.left == 0 &&
           (option.size == 0 ? deletes_by_default : slice_is_word(option, "dd"));
}

bool command_is_deletion_step(const struct command *command)
{
    return search_step_of((uint64_t)command->last) == SEARCH_FIRST && drop_number(command) != 0;
}
