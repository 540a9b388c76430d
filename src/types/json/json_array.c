/* The commands that change the arrays of JSON documents. */
#include "base/amounts.h"
#include "base/number.h"
#include "store/commands/call.h"
#include "store/values/value_kind.h"
#include "types/json/update.h"

#define NO_ARRAY_ERROR NO_PATH_ERROR " or not an array"

static uint64_t length_of(struct update *update, const uint8_t *array)
{
    return container_length(&update->query.document, array);
}

/* Resolves an index, which counts from the end if negative. The result is never below 0. */
static uint64_t resolve(int64_t index, uint64_t length)
{
    return index >= 0 ? (uint64_t)index : minus(length, 0 - (uint64_t)index);
}

/* ---- JSON.ARRAPPEND and JSON.ARRINSERT ---- */

static const int64_t AT_END = INT64_MAX;

static enum verdict check_insert(struct update *update, const uint8_t *value)
{
    if (packed_type(value) != IS_ARRAY) {
        return EDIT_WRONG_TYPE;
    }
    if (update->index != AT_END) {
        const int64_t length = (int64_t)length_of(update, value);
        if (update->index > length || update->index < -length) {
            update->query.error = "ERR index out of bounds";
        }
    }
    return EDIT_CHANGES;
}

static void insert(struct update *update, const uint8_t *value, struct buf *out)
{
    const uint64_t index = update->index >= 0 ? (uint64_t)update->index
                                              : resolve(update->index, length_of(update, value));
    array_insert(&update->query.document, value, index, buf_slice(&update->operand),
                 update->operand_count, out);
}

static void put_new_length(struct update *update, const uint8_t *value)
{
    reply_put_integer(&update->query.store->page,
                      (int64_t)(length_of(update, value) + update->operand_count));
}

static void run_insert(struct update *update, struct reader *arguments)
{
    struct store *store = update->query.store;
    const bool has_index = store->row->variant != 0;
    const struct edit edit = {.check = check_insert,
                              .apply = insert,
                              .put_result = put_new_length,
                              .type_error = NO_ARRAY_ERROR,
                              .adds_child = true,
                              .uses_array_order = has_index};
    bool is_valid = update_open(update, arguments) &&
                    (!has_index || parse_integer(store, reader_sized(arguments), &update->index)) &&
                    (arguments->left > 0 || fail_arity(store));
    update->index = !has_index ? AT_END : update->index == AT_END ? AT_END - 1 : update->index;
    while (is_valid && arguments->left > 0) {
        is_valid = update_add_operand(update, reader_sized(arguments));
    }
    if (is_valid) {
        update_each(update, &edit);
    }
}

/* ---- JSON.ARRPOP ---- */

static enum verdict check_pop(struct update *, const uint8_t *value)
{
    return packed_type(value) != IS_ARRAY ? EDIT_WRONG_TYPE
           : packed_is_empty(value)       ? EDIT_KEEPS
                                          : EDIT_CHANGES;
}

static uint64_t popped_index(struct update *update, const uint8_t *array)
{
    const uint64_t length = length_of(update, array);
    return least(resolve(update->index, length), length - 1);
}

static void pop(struct update *update, const uint8_t *value, struct buf *out)
{
    const uint64_t index = popped_index(update, value);
    array_remove(&update->query.document, value, index, index + 1, out);
}

static void put_popped(struct update *update, const uint8_t *value)
{
    if (packed_is_empty(value)) {
        reply_put_null(&update->query.store->page);
        return;
    }
    struct children children;
    struct child child;
    children_begin(&children, &update->query.document, value, popped_index(update, value));
    CHECK(children_next(&children, &child));
    if (update->last_array != NULL) { /* Redis has already popped the arrays within the element. */
        update_put_shortened(update, child, popped_index);
    } else {
        put_formatted(&update->query, update->format, NULL, child.value);
    }
}

/* Whether the option FORMAT follows the key. As the last argument, that word is a path. */
static bool has_format(struct reader arguments)
{
    (void)reader_sized(&arguments);
    return slice_is_word(reader_sized(&arguments), "format") && arguments.left > 0;
}

static void run_arrpop(struct update *update, struct reader *arguments)
{
    static const struct edit edit = {.check = check_pop,
                                     .apply = pop,
                                     .put_result = put_popped,
                                     .type_error = NO_ARRAY_ERROR,
                                     .uses_array_order = true};
    struct matcher *query = &update->query;
    const bool is_formatted = has_format(*arguments);
    struct reader key = take_arguments(arguments, 1);
    if (is_formatted) {
        (void)reader_sized(arguments);
    }
    if ((is_formatted &&
         !parse_format(query->store, reader_sized(arguments), "strings", &update->format)) ||
        !update_open(update, &key) || !query_path(query, arguments)) {
        return;
    }
    if (query->path.is_legacy && update->format != FORMAT_TEXT) {
        (void)fail(query->store, "ERR FORMAT EXPAND needs a path that starts with $");
        return;
    }
    /* As in Redis, an index that is not an integer means the last element. */
    if (!number_parse(reader_sized(arguments), &update->index)) {
        update->index = -1;
    }
    update_each(update, &edit);
}

/* ---- JSON.ARRTRIM ---- */

struct kept_range {
    uint64_t first;
    uint64_t end;
    uint64_t length; /* of the whole array */
};

static struct kept_range kept_range_of(struct update *update, const uint8_t *array)
{
    const uint64_t length = length_of(update, array);
    const uint64_t end = least(resolve(update->last_index, length) + 1, length);
    return (struct kept_range){least(resolve(update->index, length), end), end, length};
}

static enum verdict check_trim(struct update *, const uint8_t *value)
{
    return packed_type(value) == IS_ARRAY ? EDIT_CHANGES : EDIT_WRONG_TYPE;
}

static void trim(struct update *update, const uint8_t *value, struct buf *out)
{
    const struct kept_range kept = kept_range_of(update, value);
    struct buf head = {0};
    array_remove(&update->query.document, value, kept.end, kept.length, &head);
    array_remove(&update->query.document, head.data, 0, kept.first, out);
    buf_done(&head);
}

static void put_kept_length(struct update *update, const uint8_t *value)
{
    const struct kept_range kept = kept_range_of(update, value);
    reply_put_integer(&update->query.store->page, (int64_t)(kept.end - kept.first));
}

static void run_arrtrim(struct update *update, struct reader *arguments)
{
    static const struct edit edit = {.check = check_trim,
                                     .apply = trim,
                                     .put_result = put_kept_length,
                                     .type_error = NO_ARRAY_ERROR,
                                     .uses_array_order = true};
    struct store *store = update->query.store;
    if (update_open(update, arguments) &&
        parse_integer(store, reader_sized(arguments), &update->index) &&
        parse_integer(store, reader_sized(arguments), &update->last_index)) {
        update_each(update, &edit);
    }
}

static void execute_insert(struct store *store, struct reader *arguments, struct reply *reply)
{
    update_run(store, arguments, reply, run_insert);
}

static void execute_arrpop(struct store *store, struct reader *arguments, struct reply *reply)
{
    update_run(store, arguments, reply, run_arrpop);
}

static void execute_arrtrim(struct store *store, struct reader *arguments, struct reply *reply)
{
    update_run(store, arguments, reply, run_arrtrim);
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "json"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("json.arrappend"),
     .number = 4401,
     .newer = EXACT_JSON(4408),
     .arity = -3,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .elements.first = 3,
     .since = "1.0.0",
     .complexity = "O(log n)",
     .summary = "Appends values to arrays",
     .syntax = "key path json...",
     .execute = ON_SERVER(execute_insert)},
    {.name = WITH_DEFAULTS("json.arrinsert"),
     .number = 4402,
     .newer = {.number = 4405, .is_needed = ON_SERVER(query_needs_exact_rules)},
     .newest = EXACT_JSON(4409),
     .arity = -5,
     .flags = ROW_WRITES | ROW_DENYOOM,
     .elements.first = 4,
     .variant = 1,
     .since = "1.0.0",
     .complexity = "O(log n)",
     .summary = "Inserts values into arrays",
     .syntax = "key path index json...",
     .execute = ON_SERVER(execute_insert)},
    {.name = WITH_DEFAULTS("json.arrpop"),
     .number = 4403,
     .newer = {.number = 4406, .is_needed = ON_SERVER(query_needs_exact_rules)},
     .newest = EXACT_JSON(4410),
     .arity = -2,
     .flags = ROW_WRITES,
     .traits = USES_PROTOCOL,
     .since = "1.0.0",
     .complexity = "O(log n)",
     .summary = "Removes and returns an element of arrays",
     .syntax = "key [path [index]]",
     .key_uses = {"RW access delete"},
     .execute = ON_SERVER(execute_arrpop)},
    {.name = WITH_DEFAULTS("json.arrtrim"),
     .number = 4404,
     .newer = {.number = 4407, .is_needed = ON_SERVER(query_needs_exact_rules)},
     .newest = EXACT_JSON(4411),
     .arity = 5,
     .flags = ROW_WRITES,
     .since = "1.0.0",
     .complexity = "O(n)",
     .summary = "Keeps only a range of arrays",
     .syntax = "key path start stop",
     .key_uses = {"RW access delete"},
     .execute = ON_SERVER(execute_arrtrim)},
};

const struct command_rows json_array_rows = COMMAND_ROWS(rows);
