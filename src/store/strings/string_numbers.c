/*
 * Numbers in strings: a value counts as a number if it is the text of one.
 */
#include "base/extended.h"
#include "base/number.h"
#include "store/commands/operations.h"
#include "store/commands/rendering.h"
#include "store/strings/increx.h"

#include <stdckdint.h>

/* ---- operations ---- */

void string_add(struct store *store, const struct command *command, struct reply *reply)
{
    struct item_place place;
    const struct item *item = map_locate(&store->map, command->key, &place);
    int64_t value = 0;
    if (!is_string(item, reply)) {
        return;
    }
    if (item != NULL && (item_has_trees(item) || !number_parse(item->value, &value))) {
        reply->status = KV_ERR_NOT_INTEGER;
        return;
    }
    if (ckd_add(&value, value, command->number)) {
        reply->status = KV_ERR_OVERFLOW;
        return;
    }
    buf_clear(&store->value);
    number_format(value, &store->value);
    event_rename(&store->map, "incrby");
    put_new_value(store, command->key, &place, item, reply);
    reply->count = (uint64_t)value;
}

void string_add_float(struct store *store, const struct command *command, struct reply *reply)
{
    struct item_place place;
    const struct item *item = map_locate(&store->map, command->key, &place);
    if (!is_string(item, reply)) {
        return;
    }
    struct slice before = item == NULL ? slice_of(NULL, 0) : item->value;
    if (!spend_work(store, float_parse_work(before) + float_parse_work(command->value), reply)) {
        return;
    }
    struct extended value = {0};
    struct extended increment;
    if ((item != NULL && (item_has_trees(item) || !extended_parse(before, &value))) ||
        !extended_parse(command->value, &increment)) {
        reply->status = KV_ERR_NOT_FLOAT;
        return;
    }
    value = extended_add(value, increment);
    if (!spend_work(store, float_format_work(value), reply)) {
        return;
    }
    buf_clear(&store->value);
    if (!extended_format(value, &store->value)) {
        reply->status = KV_ERR_OVERFLOW;
        return;
    }
    if (store->value.size > store->room) {
        reply->status = KV_ERR_REPLY_TOO_LARGE;
        return;
    }
    event_rename(&store->map, "incrbyfloat");
    put_new_value(store, command->key, &place, item, reply);
    reply->data = buf_slice(&store->value);
}

/* ---- requests ---- */

static bool add_number(struct translation *translation, int64_t number)
{
    struct command command = {
        .operation = OPERATION_ADD,
        .key = translation->arguments[1],
        .number = number,
    };
    return translation_add(translation, &command);
}

static bool translate_incr(struct translation *translation)
{
    return add_number(translation, 1);
}

static bool translate_decr(struct translation *translation)
{
    return add_number(translation, -1);
}

static bool translate_incrby(struct translation *translation)
{
    int64_t number = 0;
    return translation_integer(translation, translation->arguments[2], &number) &&
           add_number(translation, number);
}

static bool translate_decrby(struct translation *translation)
{
    int64_t number = 0;
    if (!translation_integer(translation, translation->arguments[2], &number)) {
        return false;
    }
    if (number == INT64_MIN) {
        return translation_fail(translation, "ERR decrement would overflow");
    }
    return add_number(translation, -number);
}

/* Leaves it to the store to check that the argument is a number. As in Redis, an error about the
 * value in the store comes first. */
static bool translate_incrbyfloat(struct translation *translation)
{
    struct slice number = translation->arguments[2];
    if (number.size == 0 || number.size > FLOAT_TEXT_SIZE_MAX) {
        return translation_fail(translation, "ERR value is not a valid float");
    }
    struct command command = {
        .operation = OPERATION_ADD_FLOAT,
        .key = translation->arguments[1],
        .value = number,
    };
    return translation_add(translation, &command);
}

static void render_incrbyfloat(struct rendering *rendering)
{
    render_bytes(rendering);
    if (rendering->status == KV_ERR_OVERFLOW) {
        rendering->error = "ERR increment would produce NaN or Infinity";
    }
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "string"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("decr"),
     .arity = 2,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Decrements a number by 1",
     .syntax = "key",
     .translate = translate_decr,
     .render = render_count},
    {.name = WITH_DEFAULTS("decrby"),
     .arity = 3,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Decrements a number by an integer",
     .syntax = "key decrement",
     .translate = translate_decrby,
     .render = render_count},
    {.name = WITH_DEFAULTS("incr"),
     .arity = 2,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Increments a number by 1",
     .syntax = "key",
     .translate = translate_incr,
     .render = render_count},
    {.name = WITH_DEFAULTS("incrby"),
     .arity = 3,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Increments a number by an integer",
     .syntax = "key increment",
     .translate = translate_incrby,
     .render = render_count},
    {.name = WITH_DEFAULTS("incrbyfloat"),
     .arity = 3,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .since = "2.6.0",
     .complexity = "O(1)",
     .summary = "Increments a number by a floating-point amount",
     .syntax = "key increment:double",
     .translate = translate_incrbyfloat,
     .render = render_incrbyfloat},
    {.name = WITH_DEFAULTS("increx"),
     .number = 1301,
     .arity = -2,
     .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST,
     .since = "8.8.0",
     .complexity = "O(1)",
     .summary = "Increments a number within bounds, and may set its expiry",
     .syntax =
         "key [BYFLOAT float:double | BYINT integer:integer] [SATURATE] [LBOUND lowerbound] "
         "[UBOUND upperbound] [EX seconds:integer | PX milliseconds:integer | EXAT "
         "unix-time-seconds:unix-time | PXAT unix-time-milliseconds:unix-time | PERSIST] [ENX]",
     .execute = ON_SERVER(execute_increx)},
};

const struct command_rows string_number_rows = COMMAND_ROWS(rows);
