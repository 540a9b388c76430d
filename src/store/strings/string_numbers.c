/*
 * Numbers in strings: a value counts as a number if it is the text of one.
 */
#include "base/extended.h"
#include "base/number.h"
#include "store/commands/arguments.h"
#include "store/commands/operations.h"
#include "store/commands/rendering.h"
#include "store/commands/store.h"

#include <stdckdint.h>

/* ---- operations ---- */

/* The work of parsing and of formatting a floating-point number. */
static uint64_t float_parse_work(struct slice text)
{
    return text.size > FLOAT_TEXT_SIZE_MAX ? 0 : text.size * 16;
}

static uint64_t float_format_work(struct extended value)
{
    const uint64_t digits = extended_digits(value);
    return digits * digits / 8;
}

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

/* ---- INCREX ---- */

/*
 * INCREX: adds an integer or a floating-point number within bounds, and sets the key's expiry. It
 * returns the new value and the increment that was applied. A sum outside the bounds changes
 * nothing, unless SATURATE replaces it with the bound.
 */
/* ---- options ---- */

/* Each option can be given once, and those of a kind exclude each other. */
enum option_kind { INCREMENT, LOWER, UPPER, SATURATE, EXPIRY, ONLY_NEW_EXPIRY, OPTION_KINDS };

static const struct option_row {
    const char *word;
    enum option_kind kind;
    bool has_value;
    bool is_float;
    uint8_t times; /* enum time_form */
} option_rows[] = {
    {"byint", INCREMENT, .has_value = true},
    {"byfloat", INCREMENT, .has_value = true, .is_float = true},
    {"lbound", LOWER, .has_value = true},
    {"ubound", UPPER, .has_value = true},
    {"saturate", SATURATE, .has_value = false},
    {"ex", EXPIRY, .has_value = true, .times = TIME_SECONDS},
    {"px", EXPIRY, .has_value = true},
    {"exat", EXPIRY, .has_value = true, .times = TIME_SECONDS | TIME_ABSOLUTE},
    {"pxat", EXPIRY, .has_value = true, .times = TIME_ABSOLUTE},
    {"persist", EXPIRY, .has_value = false},
    {"enx", ONLY_NEW_EXPIRY, .has_value = false},
};

struct increment {
    struct slice key;
    const struct option_row *given[OPTION_KINDS]; /* NULL: not given */
    struct slice values[OPTION_KINDS];
    struct expiry expiry;
    struct item_place place;
    const struct item *item; /* NULL: the key does not exist */
};

static const char *const number_names[] = {
    [INCREMENT] = "Increment", [LOWER] = "LBOUND", [UPPER] = "UBOUND"};

static bool parse_option(struct reader *arguments, struct increment *increment)
{
    const struct slice word = reader_sized(arguments);
    for (size_t i = 0; i < sizeof option_rows / sizeof option_rows[0]; i++) {
        const struct option_row *row = &option_rows[i];
        if (slice_is_word(word, row->word) && increment->given[row->kind] == NULL &&
            (!row->has_value || arguments->left > 0)) {
            increment->given[row->kind] = row;
            increment->values[row->kind] = row->has_value ? reader_sized(arguments) : word;
            return true;
        }
    }
    return false;
}

static bool parse_options(struct store *store, struct reader *arguments,
                          struct increment *increment)
{
    while (arguments->left > 0) {
        if (!parse_option(arguments, increment)) {
            return fail_syntax(store);
        }
    }
    const struct option_row *expiry = increment->given[EXPIRY];
    const bool is_only_new = increment->given[ONLY_NEW_EXPIRY] != NULL;
    if (expiry == NULL) {
        increment->expiry.kind = EXPIRY_KEEP;
        return !is_only_new || fail(store, "ERR ENX flag requires an expiration");
    }
    if (!expiry->has_value) {
        return !is_only_new || fail_syntax(store);
    }
    return parse_expiry(store, increment->values[EXPIRY], expiry->times, true, &increment->expiry);
}

/* ---- the key ---- */

static bool locate(struct store *store, struct increment *increment, bool are_bounds_ordered)
{
    if (!are_bounds_ordered) {
        return fail(store, "ERR LBOUND can't be greater than UBOUND");
    }
    increment->item = map_locate(&store->map, increment->key, &increment->place);
    return fits_type(store, increment->item == NULL || item_is_string(increment->item));
}

/* Stores store->value, unless the reply is too large. */
static void store_sum(struct store *store, struct increment *increment, const char *event,
                      struct reply *reply)
{
    if (!result_fits(store, reply)) {
        return;
    }
    const uint64_t before_ms = item_expiry_ms(increment->item);
    const bool keeps = increment->given[EXPIRY] == NULL ||
                       (increment->given[ONLY_NEW_EXPIRY] != NULL && before_ms != EXPIRES_NEVER);
    const uint64_t expiry_ms =
        keeps ? before_ms : expiry_time_ms(store, &increment->expiry, increment->item);
    const bool stays = expiry_ms > map_expiry_time(&store->map);
    event_rename(&store->map, stays ? event : "del");
    put_until(store, &increment->place, increment->key, buf_slice(&store->value), expiry_ms);
    if (stays && !keeps && expiry_ms != EXPIRES_NEVER) {
        event_note(&store->map, EVENT_GENERIC, "expire", increment->key);
    } else if (stays && expiry_ms != before_ms) {
        event_note(&store->map, EVENT_GENERIC, "persist", increment->key);
    }
}

/* ---- integers ---- */

static void put_integers(struct store *store, int64_t value, int64_t applied)
{
    (void)reply_put_many(&store->page, VALUE_ARRAY, 2);
    reply_put_integer(&store->page, value);
    reply_put_integer(&store->page, applied);
}

static void add_integer(struct store *store, struct increment *increment, struct reply *reply)
{
    int64_t numbers[] = {[INCREMENT] = 1, [LOWER] = INT64_MIN, [UPPER] = INT64_MAX};
    for (size_t i = INCREMENT; i <= UPPER; i++) {
        if (increment->given[i] != NULL && !number_parse(increment->values[i], &numbers[i])) {
            put_error(store, "ERR %s is not an integer or out of range", number_names[i]);
            return;
        }
    }
    if (!locate(store, increment, numbers[LOWER] <= numbers[UPPER])) {
        return;
    }
    const struct item *item = increment->item;
    int64_t before = 0;
    if (item != NULL &&
        !parse_integer(store, item_has_trees(item) ? slice_of(NULL, 0) : item->value, &before)) {
        return;
    }
    int64_t sum = 0;
    const bool overflows = ckd_add(&sum, before, numbers[INCREMENT]);
    const bool is_above = overflows ? numbers[INCREMENT] > 0 : sum > numbers[UPPER];
    if (overflows || is_above || sum < numbers[LOWER]) {
        if (increment->given[SATURATE] == NULL) {
            put_integers(store, before, 0);
            return;
        }
        sum = numbers[is_above ? UPPER : LOWER];
    }
    int64_t applied = 0;
    if (ckd_sub(&applied, sum, before)) {
        (void)fail(store, "ERR applied increment would overflow");
        return;
    }
    put_integers(store, sum, applied);
    buf_clear(&store->value);
    number_format(sum, &store->value);
    store_sum(store, increment, "incrby", reply);
}

/* ---- floating-point numbers ---- */

static struct extended difference(struct extended a, struct extended b)
{
    b.is_negative = !b.is_negative;
    return extended_add(a, b);
}

static bool is_less(struct extended a, struct extended b)
{
    if (a.is_infinite || b.is_infinite) {
        return a.is_infinite ? a.is_negative && !(b.is_infinite && b.is_negative) : !b.is_negative;
    }
    const struct extended gap = difference(a, b);
    return gap.is_negative && (gap.is_infinite || gap.significand != 0);
}

/* Both numbers are finite. Leaves the text of the first in store->value. */
static bool put_floats(struct store *store, struct extended value, struct extended applied,
                       struct reply *reply)
{
    if (!spend_work(store, float_format_work(value) + float_format_work(applied), reply)) {
        return false;
    }
    struct buf text = {0};
    buf_clear(&store->value);
    (void)extended_format(value, &store->value);
    (void)extended_format(applied, &text);
    (void)reply_put_many(&store->page, VALUE_ARRAY, 2);
    reply_put_bytes(&store->page, buf_slice(&store->value));
    reply_put_bytes(&store->page, buf_slice(&text));
    buf_done(&text);
    return true;
}

static bool parse_float(struct store *store, struct slice text, const char *name,
                        struct extended *ret_number)
{
    note_work(store, float_parse_work(text));
    return extended_parse(text, ret_number) ||
           fail_with(store, "ERR %s is not a valid float", name);
}

/* Reads the increment, the bounds and the key's value. */
static bool read_floats(struct store *store, struct increment *increment, struct extended numbers[],
                        struct extended *ret_before)
{
    for (size_t i = INCREMENT; i <= UPPER; i++) {
        if (increment->given[i] != NULL &&
            !parse_float(store, increment->values[i], number_names[i], &numbers[i])) {
            return false;
        }
    }
    if (numbers[INCREMENT].is_infinite) {
        return fail(store, "ERR BYFLOAT increment cannot be Infinity");
    }
    if (!locate(store, increment, !is_less(numbers[UPPER], numbers[LOWER]))) {
        return false;
    }
    const struct item *item = increment->item;
    return item == NULL ||
           (parse_float(store, item_has_trees(item) ? slice_of(NULL, 0) : item->value, "value",
                        ret_before) &&
            (!ret_before->is_infinite || fail(store, "ERR value cannot be Infinity")));
}

static void add_float(struct store *store, struct increment *increment, struct reply *reply)
{
    enum { EXPONENT_MAX = 16384 - 64 }; /* of the largest finite number */
    struct extended numbers[] = {
        [LOWER] = {.significand = UINT64_MAX, .exponent = EXPONENT_MAX, .is_negative = true},
        [UPPER] = {.significand = UINT64_MAX, .exponent = EXPONENT_MAX},
    };
    struct extended before = {0};
    if (!read_floats(store, increment, numbers, &before)) {
        return;
    }
    struct extended sum = extended_add(before, numbers[INCREMENT]);
    const bool is_above =
        sum.is_infinite ? !numbers[INCREMENT].is_negative : is_less(numbers[UPPER], sum);
    if (sum.is_infinite || is_above || is_less(sum, numbers[LOWER])) {
        if (increment->given[SATURATE] == NULL) {
            (void)put_floats(store, before, (struct extended){0}, reply);
            return;
        }
        sum = numbers[is_above ? UPPER : LOWER];
    }
    const struct extended applied = difference(sum, before);
    if (applied.is_infinite) {
        (void)fail(store, "ERR applied increment would be Infinity");
    } else if (put_floats(store, sum, applied, reply)) {
        store_sum(store, increment, "incrbyfloat", reply);
    }
}

static void execute_increx(struct store *store, struct reader *arguments, struct reply *reply)
{
    struct increment increment = {.key = reader_sized(arguments)};
    if (parse_options(store, arguments, &increment)) {
        const struct option_row *by = increment.given[INCREMENT];
        (by != NULL && by->is_float ? add_float : add_integer)(store, &increment, reply);
    }
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "string"
#define LIKE_DECR                                                                                  \
    .flags = ROW_WRITES | ROW_DENYOOM | ROW_FAST, .complexity = "O(1)", .render = render_count

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("decr"),
     .arity = 2,
     .since = "1.0.0",
     .summary = "Decrements a number by 1",
     .syntax = "key",
     .translate = translate_decr,
     LIKE_DECR},
    {.name = WITH_DEFAULTS("decrby"),
     .arity = 3,
     .since = "1.0.0",
     .summary = "Decrements a number by an integer",
     .syntax = "key decrement",
     .translate = translate_decrby,
     LIKE_DECR},
    {.name = WITH_DEFAULTS("incr"),
     .arity = 2,
     .since = "1.0.0",
     .summary = "Increments a number by 1",
     .syntax = "key",
     .translate = translate_incr,
     LIKE_DECR},
    {.name = WITH_DEFAULTS("incrby"),
     .arity = 3,
     .since = "1.0.0",
     .summary = "Increments a number by an integer",
     .syntax = "key increment",
     .translate = translate_incrby,
     LIKE_DECR},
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
