/* The commands that change the numbers, strings and booleans of JSON documents. */
#include "base/amounts.h"
#include "base/portable_math.h"
#include "store/commands/call.h"
#include "types/json/update.h"

#include <math.h>
#include <stdckdint.h>

/* ---- numbers ---- */

enum { ADD, MULTIPLY, RAISE };

/* Returns false on overflow, or if the exponent is negative. */
static bool raise_integer(packed_integer base, packed_integer exponent, packed_integer *ret_power)
{
    packed_integer power = 1;
    for (; exponent > 0; exponent /= 2) {
        if ((exponent % 2 != 0 && ckd_mul(&power, power, base)) ||
            (exponent > 1 && ckd_mul(&base, base, base))) {
            return false;
        }
    }
    *ret_power = power;
    return exponent == 0;
}

/* Appends the result, which is an integer if both numbers are. Below LEVEL_EXACT_JSON, that only
 * holds for signed integers. Returns an error text, or NULL on success. */
static const char *calculate(const struct update *update, const uint8_t *number, struct buf *out)
{
    const unsigned operation = update->query.store->row->variant;
    const uint8_t *operand = update_operand(update);
    const bool are_signed = packed_is_i64(number) && packed_is_i64(operand);
    if (are_signed || (packed_type(number) == IS_INTEGER && packed_type(operand) == IS_INTEGER &&
                       has_exact_rules(update->query.store))) {
        const packed_integer a = packed_integer_of(number);
        const packed_integer b = packed_integer_of(operand);
        packed_integer result = 0;
        const bool overflows = operation == ADD        ? ckd_add(&result, a, b)
                               : operation == MULTIPLY ? ckd_mul(&result, a, b)
                                                       : !raise_integer(a, b, &result);
        packed_put_integer(out, result, update->query.document.is_compact);
        const packed_integer max = are_signed ? INT64_MAX : (packed_integer)UINT64_MAX;
        return overflows || result < INT64_MIN || result > max
                   ? "ERR numeric overflow: the result is not a 64-bit integer"
                   : NULL;
    }
    const double a = packed_double_of(number);
    const double b = packed_double_of(operand);
    const double result = operation == ADD        ? a + b
                          : operation == MULTIPLY ? a * b
                                                  : portable_pow(a, b);
    packed_put_double(out, result, update->query.document.is_compact);
    return isfinite(result) ? NULL : "ERR result is not a number, or is out of range";
}

/* Returns the result, which is valid until the next call. */
static const uint8_t *result_of(struct update *update, const uint8_t *number)
{
    enum { POWER_WORK = 4000 };
    struct store *store = update->query.store;
    buf_clear(&store->value);
    const char *error = calculate(update, number, &store->value);
    if (error != NULL) {
        update->query.error = error;
    }
    update->query.document.work += store->row->variant == RAISE ? POWER_WORK : 0;
    return store->value.data;
}

static enum verdict check_number(struct update *update, const uint8_t *value)
{
    if (!packed_is_number(value)) {
        return EDIT_WRONG_TYPE;
    }
    (void)result_of(update, value);
    return EDIT_CHANGES;
}

static void change_number(struct update *update, const uint8_t *value, struct buf *out)
{
    (void)calculate(update, value, out);
}

static void put_number(struct update *update, const uint8_t *value)
{
    put_json_number(update->query.store, result_of(update, value));
}

/* A text_function for the array of results. */
static bool print_numbers(struct printer *printer, void *context)
{
    static const uint8_t null = PACKED_NULL;
    struct update *update = context;
    print_open(printer, IS_ARRAY);
    for (size_t i = 0; i < update_match_count(update) && !printer->has_stopped; i++) {
        const uint8_t *value = update_match(update, i);
        print_before_child(printer, i);
        print_value(printer, value == NULL ? &null : result_of(update, value));
    }
    print_close(printer, IS_ARRAY, update_match_count(update));
    return true;
}

/* RESP3 gets an array for both kinds of path, and RESP2 gets JSON text. */
static void run_arithmetic(struct update *update, struct reader *arguments)
{
    static const struct edit edit = {.check = check_number,
                                     .apply = change_number,
                                     .put_result = put_number,
                                     .type_error = NO_PATH_ERROR " or is not a number"};
    struct matcher *query = &update->query;
    if (!update_open(update, arguments) || !update_add_operand(update, reader_sized(arguments))) {
        return;
    }
    if (!packed_is_number(update_operand(update))) {
        (void)fail(query->store, "ERR the value is not a number");
    } else if (is_resp3(query->store)) {
        query->path.is_legacy = false;
        update_each(update, &edit);
    } else if (update_find(update, &edit)) {
        const uint8_t *value = query->path.is_legacy ? update_legacy_match(update) : NULL;
        if (value != NULL) {
            put_json(query, NULL, result_of(update, value));
            (void)update_commit(update);
        } else if (!query->path.is_legacy && put_printed(query, NULL, print_numbers, update)) {
            (void)update_commit(update);
        }
    }
}

/* ---- strings ---- */

static size_t appended_size(const struct update *update, const uint8_t *string)
{
    return packed_content(string).size + packed_content(update_operand(update)).size;
}

static enum verdict check_string(struct update *update, const uint8_t *value)
{
    if (packed_type(value) != IS_STRING) {
        return EDIT_WRONG_TYPE;
    }
    update->query.document.work += packed_size(value);
    update->copied_size = larger(update->copied_size, packed_size(value));
    if (appended_size(update, value) > PACKED_STRING_SIZE_MAX) {
        update->query.error = "ERR the string would have more than 32 MiB";
    }
    return EDIT_CHANGES;
}

static void append_string(struct update *update, const uint8_t *value, struct buf *out)
{
    packed_put_string(out, packed_content(value), packed_content(update_operand(update)));
}

static void put_string_size(struct update *update, const uint8_t *value)
{
    reply_put_integer(&update->query.store->page, (int64_t)appended_size(update, value));
}

static void run_strappend(struct update *update, struct reader *arguments)
{
    static const struct edit edit = {.check = check_string,
                                     .apply = append_string,
                                     .put_result = put_string_size,
                                     .type_error = NO_PATH_ERROR " or not a string"};
    struct reader place = take_arguments(arguments, reader_count_sized(*arguments) > 2 ? 2 : 1);
    if (update_open(update, &place) && update_add_operand(update, reader_sized(arguments)) &&
        (packed_type(update_operand(update)) == IS_STRING ||
         fail(update->query.store, "ERR the value is not a JSON string in double quotes"))) {
        update_each(update, &edit);
    }
}

/* ---- booleans ---- */

static enum verdict check_boolean(struct update *, const uint8_t *value)
{
    return packed_type(value) == IS_BOOLEAN ? EDIT_CHANGES : EDIT_WRONG_TYPE;
}

static void toggle(struct update *, const uint8_t *value, struct buf *out)
{
    buf_put_u8(out, *value == PACKED_TRUE ? PACKED_FALSE : PACKED_TRUE);
}

static void put_toggled(struct update *update, const uint8_t *value)
{
    struct buf *page = &update->query.store->page;
    if (update->query.path.is_legacy) {
        reply_put_bytes(page, slice_of_string(*value == PACKED_TRUE ? "false" : "true"));
    } else {
        reply_put_integer(page, *value != PACKED_TRUE);
    }
}

static void run_toggle(struct update *update, struct reader *arguments)
{
    static const struct edit edit = {.check = check_boolean,
                                     .apply = toggle,
                                     .put_result = put_toggled,
                                     .type_error = NO_PATH_ERROR " or not a bool"};
    if (update_open(update, arguments)) {
        update_each(update, &edit);
    }
}

static void execute_arithmetic(struct store *store, struct reader *arguments, struct reply *reply)
{
    update_run(store, arguments, reply, run_arithmetic);
}

static void execute_strappend(struct store *store, struct reader *arguments, struct reply *reply)
{
    update_run(store, arguments, reply, run_strappend);
}

static void execute_toggle(struct store *store, struct reader *arguments, struct reply *reply)
{
    update_run(store, arguments, reply, run_toggle);
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "json"
#define LIKE_NUMINCRBY                                                                             \
    .arity = 4, .flags = ROW_WRITES, .traits = USES_PROTOCOL, .complexity = "O(log n)",            \
    .syntax = "key path number:double", .execute = ON_SERVER(execute_arithmetic)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("json.numincrby"),
     .number = 4301,
     .newer = EXACT_JSON(4306),
     .variant = ADD,
     .since = "1.0.0",
     .summary = "Adds to numbers",
     LIKE_NUMINCRBY},
    {.name = WITH_DEFAULTS("json.nummultby"),
     .number = 4302,
     .newer = EXACT_JSON(4307),
     .variant = MULTIPLY,
     .since = "1.0.0",
     .summary = "Multiplies numbers",
     LIKE_NUMINCRBY},
    {.name = WITH_DEFAULTS("json.numpowby"),
     .number = 4303,
     .newer = EXACT_JSON(4308),
     .variant = RAISE,
     .since = "1.0.0",
     .summary = "Raises numbers to a power",
     LIKE_NUMINCRBY},
    {.name = WITH_DEFAULTS("json.strappend"),
     .number = 4304,
     .newer = EXACT_JSON(4309),
     .arity = -3,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .elements.first = 2,
     .since = "1.0.0",
     .complexity = "O(n)",
     .summary = "Appends to strings",
     .syntax = "key [path] json",
     .execute = ON_SERVER(execute_strappend)},
    {.name = WITH_DEFAULTS("json.toggle"),
     .number = 4305,
     .newer = EXACT_JSON(4310),
     .arity = 3,
     .flags = ROW_WRITES,
     .since = "2.0.0",
     .complexity = "O(log n)",
     .summary = "Negates booleans",
     .syntax = "key path",
     .execute = ON_SERVER(execute_toggle)},
};

const struct command_rows json_scalar_rows = COMMAND_ROWS(rows);
