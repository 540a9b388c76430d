#include "tools/shell/output_result.h"

#include "base/assert.h"
#include "base/escape.h"
#include "base/number.h"
#include "base/utf8.h"

#include <math.h>

/* JSON.RESP nests deepest: 127 levels of a document, in the arrays of its matches and of a
 * transaction. What a broken server sends beyond this is not printed. */
enum { NESTED_MAX = 132 };

static bool has_others(const struct kvapp_value *value)
{
    return value->kind >= KVAPP_VALUE_ARRAY;
}

static bool has_pairs(const struct kvapp_value *value)
{
    return value->kind == KVAPP_VALUE_MAP || value->kind == KVAPP_VALUE_PAIRS;
}

/* ---- text ---- */

static void print_value(struct output *output, const struct kvapp_value *value)
{
    char text[DOUBLE_TEXT_SIZE_MAX];
    switch (value->kind) {
    case KVAPP_VALUE_INTEGER:
        (void)fprintf(output->out, "%lld", (long long)value->integer);
        return;
    case KVAPP_VALUE_DOUBLE:
        (void)fwrite(text, 1, number_format_double(value->number, text), output->out);
        return;
    default: /* A null is an empty line. */
        output_bytes(output, slice_of(value->bytes, value->size));
        return;
    }
}

/* An array, a set or a map whose elements are being printed. */
struct level {
    size_t left; /* values that were not printed yet */
    bool pairs;
    bool is_line;  /* all values stand on one line */
    bool is_table; /* an array of arrays: each of these is a line */
};

static struct level level_of(const struct kvapp_reply *reply, const struct kvapp_value *value,
                             size_t cursor, const struct level *outer)
{
    struct kvapp_value first;
    const bool is_line = outer->is_line || outer->is_table;
    return (struct level){
        .left = value->count,
        .pairs = has_pairs(value),
        .is_line = is_line,
        .is_table = !is_line && value->kind == KVAPP_VALUE_ARRAY && value->count > 0 &&
                    kvapp_reply_value(reply, &cursor, &first) && first.kind == KVAPP_VALUE_ARRAY,
    };
}

/* Prints each value after the separator that the values before it ask for. */
static void print_values(struct output *output, const struct kvapp_reply *reply)
{
    struct level levels[NESTED_MAX] = {{.left = 1}};
    size_t depth = 1;
    char separator = '\0';
    struct kvapp_value value;
    for (size_t cursor = 0; depth > 0 && kvapp_reply_value(reply, &cursor, &value);) {
        struct level *level = &levels[depth - 1];
        const bool is_key = level->pairs && level->left % 2 == 0;
        level->left--;
        if (has_others(&value)) {
            if (depth == NESTED_MAX) {
                break;
            }
            separator = separator == '\t' && !level->is_line ? '\n' : separator;
            levels[depth] = level_of(reply, &value, cursor, level);
            depth++;
        } else {
            if (separator != '\0') {
                (void)fputc(separator, output->out);
            }
            print_value(output, &value);
            separator = level->is_line || is_key ? '\t' : '\n';
        }
        for (; depth > 0 && levels[depth - 1].left == 0; depth--) {
            const bool ends_line = depth == 1 || !levels[depth - 2].is_line;
            separator = separator != '\0' && ends_line ? '\n' : separator;
        }
    }
    if (!output->exact && separator != '\0') {
        (void)fputc('\n', output->out);
    }
}

/* ---- JSON ---- */

static json_t *json_of_bytes(struct output *output, struct slice bytes)
{
    if (utf8_is_valid(bytes)) {
        return json_stringn(bytes.size == 0 ? "" : (const char *)bytes.data, bytes.size);
    }
    json_t *object = json_object();
    output_set_bytes(output, object, "value", bytes);
    return object;
}

/* Returns an empty array for an array, a set or a map. */
static json_t *json_of_value(struct output *output, const struct kvapp_value *value)
{
    char text[DOUBLE_TEXT_SIZE_MAX];
    switch (value->kind) {
    case KVAPP_VALUE_NULL:
        return json_null();
    case KVAPP_VALUE_INTEGER:
        return json_integer(value->integer);
    case KVAPP_VALUE_DOUBLE:
        /* JSON has no infinite numbers. */
        return isfinite(value->number)
                   ? json_real(value->number)
                   : json_stringn(text, number_format_double(value->number, text));
    case KVAPP_VALUE_BYTES:
    case KVAPP_VALUE_STATUS:
    case KVAPP_VALUE_ERROR:
        return json_of_bytes(output, slice_of(value->bytes, value->size));
    default:
        return json_array();
    }
}

/* Whether all keys of a map can be names in JSON. `cursor` is behind the map. */
static bool has_text_keys(const struct kvapp_reply *reply, const struct kvapp_value *map,
                          size_t cursor)
{
    struct kvapp_value value;
    for (size_t i = 0; i < map->count; i++) {
        /* The elements of a value follow it. */
        for (size_t left = 1; left > 0; left--) {
            if (!kvapp_reply_value(reply, &cursor, &value) ||
                (i % 2 == 0 && (value.kind != KVAPP_VALUE_BYTES ||
                                !utf8_is_valid(slice_of(value.bytes, value.size))))) {
                return false;
            }
            left += value.count;
        }
    }
    return true;
}

/* An array or object of JSON that is not complete. */
struct open_json {
    json_t *json;
    size_t left;
    bool pairs;
    struct kvapp_value key; /* of a pair whose value comes next */
};

static bool needs_key(const struct open_json *open)
{
    return open->pairs && open->left % 2 == 0;
}

static void add(struct output *output, struct open_json *open, const struct kvapp_value *value,
                json_t *json)
{
    const bool is_key = needs_key(open);
    open->left--;
    if (is_key) {
        open->key = *value;
        json_decref(json);
    } else if (json_is_object(open->json)) {
        CHECK(json_object_setn_new(open->json, open->key.bytes, open->key.size, json) == 0);
    } else if (open->pairs) {
        json_t *pair = json_array();
        output_add(pair, json_of_value(output, &open->key));
        output_add(pair, json);
        output_add(open->json, pair);
    } else {
        output_add(open->json, json);
    }
}

/* A map becomes an object; or an array of pairs, as PAIRS do, if not all of its keys are text. */
static json_t *json_of_result(struct output *output, const struct kvapp_reply *reply)
{
    json_t *all = json_array(); /* with the result as its only element */
    struct open_json open[NESTED_MAX] = {{.json = all, .left = 1}};
    size_t depth = 1;
    struct kvapp_value value;
    for (size_t cursor = 0; depth > 0 && kvapp_reply_value(reply, &cursor, &value);) {
        if (value.count > 0 && (depth == NESTED_MAX || needs_key(&open[depth - 1]))) {
            break;
        }
        const bool is_object =
            value.kind == KVAPP_VALUE_MAP && has_text_keys(reply, &value, cursor);
        json_t *json = is_object ? json_object() : json_of_value(output, &value);
        add(output, &open[depth - 1], &value, json);
        if (value.count > 0) {
            open[depth] =
                (struct open_json){.json = json, .left = value.count, .pairs = has_pairs(&value)};
            depth++;
        }
        while (depth > 0 && open[depth - 1].left == 0) {
            depth--;
        }
    }
    json_t *result = json_incref(json_array_get(all, 0));
    json_decref(all);
    return result;
}

/* ---- both ---- */

static struct kvapp_value first_value(const struct kvapp_reply *reply)
{
    struct kvapp_value first = {.kind = KVAPP_VALUE_NULL};
    size_t cursor = 0;
    (void)kvapp_reply_value(reply, &cursor, &first);
    return first;
}

bool output_result_is_empty(const struct kvapp_reply *reply)
{
    const struct kvapp_value first = first_value(reply);
    return first.kind == KVAPP_VALUE_NULL || (has_others(&first) && first.count == 0);
}

enum exit_status output_result(struct output *output, const struct kvapp_reply *reply,
                               const char *if_empty)
{
    const bool is_null = first_value(reply).kind == KVAPP_VALUE_NULL;
    output->has_missed = is_null;
    if (output->json) {
        json_t *object =
            json_pack("{s:b, s:o, s:I}", "ok", 1, "result", json_of_result(output, reply),
                      "revision", (json_int_t)reply->revision);
        output_set_age(object, reply);
        output_json(output, object);
    } else if (!is_null) {
        print_values(output, reply);
    }
    if (output_result_is_empty(reply) && !output->json && !output->quiet) {
        (void)fflush(output->out);
        (void)fprintf(output->complaints, "%s\n", if_empty != NULL ? if_empty : "Nothing found");
    }
    return is_null ? EXIT_NOT : EXIT_DONE;
}

enum exit_status output_status(struct output *output, const char *word)
{
    if (output->json) {
        output_json(output, json_pack("{s:b, s:s}", "ok", 1, "result", word));
    } else {
        (void)fprintf(output->out, "%s\n", word);
    }
    return EXIT_DONE;
}

/* ---- transactions ---- */

/* Returns the result at *cursor, with the values that it consists of. */
static struct kvapp_reply next_result(const struct kvapp_reply *all, size_t *cursor)
{
    const size_t start = *cursor;
    struct kvapp_value value;
    for (size_t left = 1; left > 0 && kvapp_reply_value(all, cursor, &value); left--) {
        left += value.count;
    }
    return (struct kvapp_reply){.data = (const uint8_t *)all->data + start,
                                .size = *cursor - start};
}

static void add_error(struct output *output, size_t index, const struct kvapp_value *error,
                      json_t *errors)
{
    struct buf text = {0};
    escape_text(slice_of(error->bytes, error->size), &text);
    buf_put_u8(&text, 0);
    const char *message = (const char *)text.data;
    output_add(errors, json_pack("{s:I, s:o}", "index", (json_int_t)index, "message",
                                 output_json_text(message)));
    if (!output->json) {
        (void)output_refusal(output, "invalid", "%s", message);
    }
    buf_done(&text);
}

enum exit_status output_transaction(struct output *output, const struct kvapp_reply *reply,
                                    struct slice lines)
{
    const size_t exec_line = output->line;
    struct reader numbers = reader_of(lines);
    json_t *errors = json_array();
    struct kvapp_value all = {0};
    size_t cursor = 0;
    (void)kvapp_reply_value(reply, &cursor, &all);
    for (size_t i = 0; i < all.count; i++) {
        const struct kvapp_reply result = next_result(reply, &cursor);
        const struct kvapp_value first = first_value(&result);
        output->line = (size_t)reader_u64(&numbers);
        if (first.kind == KVAPP_VALUE_ERROR) {
            add_error(output, i, &first, errors);
        } else if (!output->json && output_result_is_empty(&result)) {
            (void)fputc('\n', output->out);
        } else if (!output->json) {
            print_values(output, &result);
        }
    }
    output->line = exec_line;
    const bool is_ok = json_array_size(errors) == 0;
    if (output->json) {
        output_json(output, json_pack("{s:b, s:o, s:O, s:I}", "ok", is_ok, "result",
                                      json_of_result(output, reply), "errors", errors, "revision",
                                      (json_int_t)reply->revision));
    } else if (!is_ok) {
        (void)fputs("The other commands of the transaction were applied\n", output->complaints);
    }
    json_decref(errors);
    return is_ok ? EXIT_DONE : EXIT_NOT;
}
