#include "state/commands/effects/verbatim.h"

#include "base/number.h"
#include "state/commands/call.h"
#include "state/commands/effects/compare.h"
#include "state/commands/reply_value.h"

#include <stdlib.h>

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

static void emit_string_result(struct emitter *out, const struct executed_write *write)
{
    struct item room;
    const struct item *item = find_or_delete(out, write, &room);
    if (item != NULL) {
        emit_value(out, key_of(write->command), item);
    }
}

static void emit_expiry_result(struct emitter *out, const struct executed_write *write)
{
    struct item room;
    const struct item *item = find_or_delete(out, write, &room);
    if (item != NULL) {
        emit_expiry(out, key_of(write->command), item);
    }
}

static void emit_append(struct emitter *out, const struct executed_write *write)
{
    emitter_key_command(out, "APPEND", key_of(write->command));
    emitter_bytes(out, write->command->value);
}

static void emit_set_range(struct emitter *out, const struct executed_write *write)
{
    emitter_key_command(out, "SETRANGE", key_of(write->command));
    emitter_number(out, write->command->number);
    emitter_bytes(out, write->command->value);
}

static void emit_copy(struct emitter *out, const struct executed_write *write)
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

static void emit_rename(struct emitter *out, const struct executed_write *write)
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
        emit_copy(out, write);
        emitter_key_command(out, "DEL", key_of(command));
    }
}

/* ---- calls ---- */

/* Emits `count` of the call's arguments, after the first `skipped`, or all that are left. */
static void emitter_arguments(struct emitter *out, const struct command *call, size_t skipped,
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

static void emit_as(struct emitter *out, const struct command *call, const char *name,
                    size_t skipped, size_t count)
{
    emitter_command_in(out, call->database, name);
    emitter_arguments(out, call, skipped, count);
}

static void emit_call(struct emitter *out, const struct executed_write *write)
{
    emit_as(out, write->command, call_row(write->command->number)->name, 0, SIZE_MAX);
}

/* The blocking commands lose their timeout. */

static void emit_blmove(struct emitter *out, const struct executed_write *write)
{
    emit_as(out, write->command, "LMOVE", 0, 4);
}

static void emit_brpoplpush(struct emitter *out, const struct executed_write *write)
{
    emit_as(out, write->command, "RPOPLPUSH", 0, 2);
}

static void emit_blmpop(struct emitter *out, const struct executed_write *write)
{
    emit_as(out, write->command, "LMPOP", 1, SIZE_MAX);
}

/* The reply is an array that begins with the key. */
static void emit_pop(struct emitter *out, const struct executed_write *write, const char *name)
{
    struct reader reply = reader_of(write->reply->data);
    struct reply_value array;
    struct reply_value key;
    CHECK(reply_value_next(&reply, &array) && reply_value_next(&reply, &key));
    emitter_key_command(out, name, (struct emitter_key){write->command->database, key.bytes});
}

static void emit_blpop(struct emitter *out, const struct executed_write *write)
{
    emit_pop(out, write, "LPOP");
}

static void emit_brpop(struct emitter *out, const struct executed_write *write)
{
    emit_pop(out, write, "RPOP");
}

/* The reply is the id. */
static void emit_xadd(struct emitter *out, const struct executed_write *write)
{
    struct reader reply = reader_of(write->reply->data);
    struct reply_value id;
    CHECK(reply_value_next(&reply, &id));
    emit_as(out, write->command, "XADD", 0, 1);
    emitter_bytes(out, id.bytes);
    emitter_arguments(out, write->command, 2, SIZE_MAX);
}

static bool xadd_has_no_options(struct reader arguments)
{
    (void)reader_sized(&arguments);
    const struct slice id = reader_sized(&arguments);
    return id.size > 0 && (id.data[0] == '*' || (id.data[0] >= '0' && id.data[0] <= '9'));
}

static bool bitop_is_classic(struct reader arguments)
{
    const struct slice operation = reader_sized(&arguments);
    return slice_is_word(operation, "and") || slice_is_word(operation, "or") ||
           slice_is_word(operation, "xor") || slice_is_word(operation, "not");
}

/* Later versions than Redis 7.0 reject a count that cannot be negated. */
static bool lrem_has_plain_count(struct reader arguments)
{
    int64_t count = 0;
    (void)reader_sized(&arguments);
    return number_parse(reader_sized(&arguments), &count) && count != INT64_MIN;
}

/* Whether all versions of Redis and Valkey read this score alike. Valkey rejects "0x10". */
static bool is_plain_score(struct slice score)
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

static bool is_zadd_option(struct slice word)
{
    return slice_is_word(word, "nx") || slice_is_word(word, "xx") || slice_is_word(word, "gt") ||
           slice_is_word(word, "lt") || slice_is_word(word, "ch") || slice_is_word(word, "incr");
}

/* For ZADD and ZINCRBY. */
static bool members_have_plain_scores(struct reader arguments)
{
    (void)reader_sized(&arguments);
    while (arguments.left > 0) {
        const struct slice word = reader_sized(&arguments);
        if (is_plain_score(word)) {
            (void)reader_sized(&arguments);
        } else if (!is_zadd_option(word)) {
            return false;
        }
    }
    return true;
}

static bool range_has_plain_scores(struct reader arguments)
{
    (void)reader_sized(&arguments);
    const struct slice min = reader_sized(&arguments);
    return is_plain_score(min) && is_plain_score(reader_sized(&arguments));
}

struct verbatim_call {
    const char *name;
    verbatim_function *emit;
    /* A row gets a higher number with new options (command_row.h). A call with that number is
     * compared until this field admits it. */
    uint16_t number_max;
    bool (*accepts)(struct reader arguments); /* NULL: any arguments */
};

/* Sorted by name. List a call only if Redis 7.0 has all of its options, it uses no time and no
 * random number, and it reads no keys but those that its row names. */
static const struct verbatim_call calls[] = {
    {"bitfield", .emit = emit_call, .number_max = 2103},
    {"bitop", .emit = emit_call, .number_max = 2007, .accepts = bitop_is_classic},
    {"blmove", .emit = emit_blmove},
    {"blmpop", .emit = emit_blmpop},
    {"blpop", .emit = emit_blpop},
    {"brpop", .emit = emit_brpop},
    {"brpoplpush", .emit = emit_brpoplpush},
    {"hdel", .emit = emit_call},
    {"hincrby", .emit = emit_call},
    {"hmset", .emit = emit_call},
    {"hset", .emit = emit_call},
    {"hsetnx", .emit = emit_call},
    {"linsert", .emit = emit_call},
    {"lmove", .emit = emit_call},
    {"lmpop", .emit = emit_call},
    {"lpop", .emit = emit_call},
    {"lpush", .emit = emit_call},
    {"lpushx", .emit = emit_call},
    {"lrem", .emit = emit_call, .accepts = lrem_has_plain_count},
    {"lset", .emit = emit_call},
    {"ltrim", .emit = emit_call},
    {"pfadd", .emit = emit_call},
    {"rpop", .emit = emit_call},
    {"rpoplpush", .emit = emit_call},
    {"rpush", .emit = emit_call},
    {"rpushx", .emit = emit_call},
    {"sadd", .emit = emit_call},
    {"sdiffstore", .emit = emit_call},
    {"setbit", .emit = emit_call, .number_max = 2006},
    {"sinterstore", .emit = emit_call},
    {"smove", .emit = emit_call},
    {"srem", .emit = emit_call},
    {"sunionstore", .emit = emit_call},
    {"xack", .emit = emit_call},
    {"xadd", .emit = emit_xadd, .number_max = 1031, .accepts = xadd_has_no_options},
    {"xdel", .emit = emit_call},
    {"zadd", .emit = emit_call, .accepts = members_have_plain_scores},
    {"zincrby", .emit = emit_call, .accepts = members_have_plain_scores},
    {"zmpop", .emit = emit_call},
    {"zpopmax", .emit = emit_call},
    {"zpopmin", .emit = emit_call},
    {"zrem", .emit = emit_call},
    {"zremrangebyrank", .emit = emit_call},
    {"zremrangebyscore", .emit = emit_call, .accepts = range_has_plain_scores},
};

static int compare_name(const void *name, const void *call)
{
    return strcmp(name, ((const struct verbatim_call *)call)->name);
}

static verbatim_function *find_call(const struct command *command)
{
    const struct command_row *row = call_row(command->number);
    const struct verbatim_call *call =
        bsearch(row->name, calls, sizeof calls / sizeof calls[0], sizeof calls[0], compare_name);
    if (call == NULL) {
        return NULL;
    }
    const bool is_known = command->number == row->number || command->number <= call->number_max;
    return is_known && (call->accepts == NULL || call->accepts(reader_of(command->arguments)))
               ? call->emit
               : NULL;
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
    verbatim_function *emit = NULL;
    switch (command->operation) {
    case OPERATION_PUT:
    case OPERATION_DELETE:
    case OPERATION_ADD:
    case OPERATION_ADD_FLOAT:
        return emit_string_result;
    case OPERATION_EXPIRE:
        return emit_expiry_result;
    case OPERATION_APPEND:
        emit = emit_append;
        break;
    case OPERATION_SET_RANGE:
        emit = emit_set_range;
        break;
    case OPERATION_RENAME:
        emit = emit_rename;
        break;
    case OPERATION_COPY:
        emit = emit_copy;
        break;
    case OPERATION_CALL:
        emit = find_call(command);
        break;
    default:
        break;
    }
    const bool has_arguments = (command->options & OPTION_UPLOADED) == 0;
    return emit != NULL && has_arguments && replica_sees_same_keys(map, command) ? emit : NULL;
}
