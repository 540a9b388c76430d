#include "types/effects/verbatim.h"

#include "store/commands/call.h"
#include "store/values/value_kind.h"
#include "types/effects/compare.h"

/* ---- operations ---- */

static struct emitter_key key_of(const struct command *command)
{
    return (struct emitter_key){command->database, command->key};
}

/* Returns the item of the command's key. If the write has deleted it, emits DEL instead. */
static const struct item *find_or_delete(struct emitter *out, const struct executed_write *write,
                                         struct item *room)
{
    const struct emitter_key key = key_of(write->command);
    const struct item *item = map_find_stored(write->map, key.database, key.name, room);
    if (item == NULL) {
        emitter_key_command(out, "DEL", key);
    }
    return item;
}

static void verbatim_string(struct emitter *out, const struct executed_write *write)
{
    struct item room;
    const struct item *item = find_or_delete(out, write, &room);
    if (item != NULL) {
        emit_value(out, key_of(write->command), item);
    }
}

static void verbatim_expiry(struct emitter *out, const struct executed_write *write)
{
    struct item room;
    const struct item *item = find_or_delete(out, write, &room);
    if (item != NULL) {
        emit_expiry(out, key_of(write->command), item);
    }
}

static void verbatim_append(struct emitter *out, const struct executed_write *write)
{
    emitter_key_command(out, "APPEND", key_of(write->command));
    emitter_bytes(out, write->command->value);
}

static void verbatim_set_range(struct emitter *out, const struct executed_write *write)
{
    emitter_key_command(out, "SETRANGE", key_of(write->command));
    emitter_number(out, write->command->number);
    emitter_bytes(out, write->command->value);
}

static void verbatim_copy(struct emitter *out, const struct executed_write *write)
{
    const struct command *command = write->command;
    const uint8_t database = command_target_database(command);
    if (database != command->database || !slice_equal(command->key, command->target)) {
        emitter_key_command(out, "COPY", key_of(command));
        emitter_bytes(out, command->target);
        if (database != command->database) {
            emitter_word(out, "DB");
            emitter_number(out, database);
        }
        emitter_word(out, "REPLACE");
    }
}

static void verbatim_rename(struct emitter *out, const struct executed_write *write)
{
    const struct command *command = write->command;
    const uint8_t database = command_target_database(command);
    if (database == command->database) {
        emitter_key_command(out, "RENAME", key_of(command));
        emitter_bytes(out, command->target);
    } else if ((command->options & OPTION_ABSENT) != 0 &&
               slice_equal(command->key, command->target)) {
        emitter_key_command(out, "MOVE", key_of(command));
        emitter_number(out, database);
    } else {
        verbatim_copy(out, write);
        emitter_key_command(out, "DEL", key_of(command));
    }
}

static const struct verbatim operations[OPERATIONS] = {
    [OPERATION_PUT] = {.emit = verbatim_string, .emits_result = true},
    [OPERATION_DELETE] = {.emit = verbatim_string, .emits_result = true},
    [OPERATION_ADD] = {.emit = verbatim_string, .emits_result = true},
    [OPERATION_ADD_FLOAT] = {.emit = verbatim_string, .emits_result = true},
    [OPERATION_APPEND] = {.emit = verbatim_append},
    [OPERATION_SET_RANGE] = {.emit = verbatim_set_range},
    [OPERATION_EXPIRE] = {.emit = verbatim_expiry, .emits_result = true},
    [OPERATION_RENAME] = {.emit = verbatim_rename},
    [OPERATION_COPY] = {.emit = verbatim_copy},
};

/* ---- calls ---- */

void verbatim_arguments(struct emitter *out, const struct command *call, size_t skipped,
                        size_t count)
{
    struct reader arguments = reader_of(call->arguments);
    for (size_t i = 0; arguments.left > 0 && (i < skipped || i - skipped < count); i++) {
        const struct slice argument = reader_sized(&arguments);
        if (i >= skipped) {
            emitter_bytes(out, argument);
        }
    }
}

void verbatim_call_as(struct emitter *out, const struct command *call, const char *name,
                      size_t skipped, size_t count)
{
    emitter_command_in(out, call->database, name);
    verbatim_arguments(out, call, skipped, count);
}

void verbatim_call(struct emitter *out, const struct executed_write *write)
{
    const struct command_row *row = call_row(write->command->number);
    const struct value_kind *module = module_kind_of_group(row->group);
    if (module != NULL) {
        out->state.needs |= type_bit(value_type_named(slice_of_string(module->name)));
    }
    verbatim_call_as(out, write->command, row->name, 0, SIZE_MAX);
}

bool verbatim_accepts_score(struct slice score)
{
    enum { PLAIN_SIZE_MAX = 32 };
    size_t digits = 0;
    for (size_t i = 0; i < score.size; i++) {
        if (score.data[i] >= '0' && score.data[i] <= '9') {
            digits++;
        } else if (score.data[i] != '.' && score.data[i] != '-' && score.data[i] != '(') {
            return slice_is_word(score, "-inf") || slice_is_word(score, "+inf");
        }
    }
    return digits > 0 && score.size <= PLAIN_SIZE_MAX;
}

/* ---- choosing ---- */

/* Whether a replica sees the command's keys as the command does. It would see expired keys, may
 * not know the expiries of fields, and lacks the change stream. */
static bool replica_sees_same_keys(const struct map *map, const struct command *command)
{
    struct command_keys keys;
    struct slice key;
    for (command_keys_begin(&keys, command); command_keys_next(&keys, &key);) {
        if (changes_is_stream(map, keys.database, key)) {
            return false;
        }
        if (keys.database >= map->database_count) {
            continue;
        }
        const struct items *items = &map->databases[keys.database].items;
        struct item room;
        const struct item *item = items->of_fields > 0 || items_earliest(items) <= map->time_ms
                                      ? items_get(items, key, &room)
                                      : NULL;
        if (item != NULL && (item->fields_ms != 0 || map_is_expired(map, item))) {
            return false;
        }
    }
    return true;
}

verbatim_function *verbatim_find(const struct map *map, const struct command *command)
{
    if (changes_is_stream(map, command->database, command->key)) {
        return NULL;
    }
    const struct command_row *row = command_row(command);
    const struct verbatim *verbatim =
        command_is_call(command->operation) ? &row->verbatim : &operations[command->operation];
    if (verbatim->emit == NULL || verbatim->emits_result) {
        return verbatim->emit;
    }
    const bool is_known = !command_is_call(command->operation) || command->number == row->number ||
                          command->number <= verbatim->number_max;
    const bool has_arguments = (command->options & OPTION_UPLOADED) == 0;
    const bool is_accepted =
        is_known && has_arguments &&
        (verbatim->accepts == NULL || verbatim->accepts(reader_of(command->arguments)));
    return is_accepted && replica_sees_same_keys(map, command) ? verbatim->emit : NULL;
}
