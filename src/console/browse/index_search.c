/*
 * Queries on a search index. Unlike the other routes, this one submits a command: FT.SEARCH, with
 * the user's key rules. So it has that command's consistency, permissions and limits.
 *
 *     with `key`: fetch that document's vector ─► search ─► if the reply is too large: only keys
 */
#include "base/json.h"
#include "base/number.h"
#include "console/browse/query.h"
#include "search/index_access.h"
#include "search/state/definitions/schema.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "store/commands/call.h"
#include "store/encoding/reply_value.h"
#include "store/users/key_rules.h"

#include <inttypes.h>
#include <stdio.h>

enum { RESULTS_MAX = 20, FIELDS_MAX = 8, NEIGHBORS = 100 };

#define DISTANCE "__distance"

/* ---- commands ---- */

static void put_words(struct buf *arguments, const char *words)
{
    for (struct slice word; slice_next_word(&words, &word);) {
        buf_put_sized(arguments, word);
    }
}

static void put_number(struct buf *arguments, uint64_t number)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%" PRIu64, number);
    put_words(arguments, text);
}

/* Frees the arguments. */
static enum route_step call_search(struct query *query, struct buf *arguments)
{
    const struct client_connection *connection = query->viewer.connection;
    struct command call = {
        .operation = OPERATION_READ_CALL,
        .number = command_row_named(slice_of_string("ft.search"))->number,
        .arguments = buf_slice(arguments),
    };
    buf_clear(&query->call.command);
    const bool fits = call_add_size_options(&call) == 0 &&
                      key_rules_encode(login_accounts(connection), connection->account, &call,
                                       &query->call.command);
    buf_done(arguments);
    return fits ? ROUTE_CALL : reply_fail(query, 400, "the query is too large");
}

static enum route_step ask_for_vector(struct query *query)
{
    struct buf arguments = {0};
    buf_put_sized(&arguments, query_text(query, PARAMETER_INDEX));
    put_words(&arguments, "* DIALECT 2 INKEYS 1");
    buf_put_sized(&arguments, query_text(query, PARAMETER_KEY));
    put_words(&arguments, "RETURN 1");
    buf_put_sized(&arguments, query_text(query, PARAMETER_FIELD));
    query->search.stage = SEARCH_VECTOR;
    return call_search(query, &arguments);
}

static void put_nearest(const struct query *query, struct slice filter, struct buf *arguments)
{
    const struct slice field = query_text(query, PARAMETER_FIELD);
    struct buf text = {0};
    buf_put_u8(&text, '(');
    buf_append_slice(&text, filter);
    buf_print(&text, ")=>[KNN %d @", NEIGHBORS);
    for (size_t i = 0; i < field.size; i++) {
        if (field.data[i] != 0 &&
            strchr(" !\"#$%&'()*+,-./:;<=>?@[\\]^`{|}~", field.data[i]) != NULL) {
            buf_put_u8(&text, '\\');
        }
        buf_put_u8(&text, field.data[i]);
    }
    buf_print(&text, " $vector AS " DISTANCE "]");
    buf_put_sized(arguments, buf_slice(&text));
    put_words(arguments, "SORTBY " DISTANCE " PARAMS 2 vector");
    buf_put_sized(arguments, buf_slice(&query->search.vector));
    buf_done(&text);
}

static void put_returned(const struct query *query, const struct schema *schema,
                         struct buf *arguments)
{
    const size_t count_max = query->search.stage == SEARCH_KEYS ? 1 : 1 + FIELDS_MAX;
    struct slice names[1 + FIELDS_MAX] = {slice_of_string(DISTANCE)}; /* omitted if it is absent */
    size_t count = 1;
    for (size_t i = 0; i < schema->field_count && count < count_max; i++) {
        if (schema->fields[i].type != FIELD_VECTOR) {
            names[count++] = schema->fields[i].name;
        }
    }
    put_words(arguments, "RETURN");
    put_number(arguments, count);
    for (size_t i = 0; i < count; i++) {
        buf_put_sized(arguments, names[i]);
    }
}

static enum route_step ask_for_results(struct query *query, const struct schema *schema,
                                       enum search_stage stage)
{
    const struct slice given = query_text(query, PARAMETER_QUERY);
    const struct slice text = given.size > 0 ? given : slice_of_string("*");
    const struct slice field = query_text(query, PARAMETER_FIELD);
    bool is_backward;
    if (!reply_needs_number(query, PARAMETER_FROM, 0, &query->search.from) ||
        !reply_needs_order(query, false, &is_backward)) {
        return ROUTE_DONE;
    }
    struct buf arguments = {0};
    query->search.stage = stage;
    buf_put_sized(&arguments, query_text(query, PARAMETER_INDEX));
    if (query->search.vector.size > 0) {
        put_nearest(query, text, &arguments);
    } else {
        buf_put_sized(&arguments, text);
        if (field.size > 0) {
            put_words(&arguments, "SORTBY");
            buf_put_sized(&arguments, field);
            put_words(&arguments, is_backward ? "DESC" : "ASC");
        }
    }
    put_returned(query, schema, &arguments);
    /* Dialect 3 returns all values of a JSON path. */
    put_words(&arguments, "DIALECT 3 LIMIT");
    put_number(&arguments, query->search.from);
    put_number(&arguments, RESULTS_MAX);
    return call_search(query, &arguments);
}

/* ---- replies, which are [total, key, [name, value, ...], ...] ---- */

/* Returns a null after the end. */
static struct reply_value next_value(struct reader *reply)
{
    struct reply_value value;
    return reply_value_next(reply, &value) ? value : (struct reply_value){.kind = VALUE_NULL};
}

/* Converts the text of a JSON array, which has no spaces. */
static bool parse_vector(const struct vector_options *options, struct slice text, struct buf *out)
{
    uint8_t *blob = buf_reserve(out, vector_size(options));
    size_t count = 0;
    for (size_t begin = 1, at = 1; at < text.size; at++) {
        if (text.data[at] == ',' || text.data[at] == ']') {
            double number;
            if (count == options->dimensions ||
                !number_parse_double(slice_of(text.data + begin, at - begin), &number) ||
                !vector_set(options->type, blob, count, number)) {
                return false;
            }
            count++;
            begin = at + 1;
        }
    }
    out->size = vector_size(options);
    return count == options->dimensions;
}

static bool take_vector(struct query *query, const struct schema *schema, struct reader *reply)
{
    const struct schema_field *field =
        schema_field_named(schema, query_text(query, PARAMETER_FIELD));
    if (field == NULL || field->type != FIELD_VECTOR) {
        return false;
    }
    for (int i = 0; i < 4; i++) {
        (void)next_value(reply); /* the total, the key, the head of its fields, and the name */
    }
    const struct slice value = next_value(reply).bytes;
    if (schema->key_type == TYPE_JSON) {
        return parse_vector(&field->vector, value, &query->search.vector);
    }
    buf_append_slice(&query->search.vector, value);
    return value.size > 0;
}

static void put_result(const struct query *query, struct reader *reply, struct buf *out)
{
    json_next_object(out);
    reply_put_escaped(out, "key", next_value(reply).bytes);
    const struct reply_value head = next_value(reply);
    struct slice distance = {0};
    json_begin_array(out, "fields");
    for (int64_t left = head.kind == VALUE_MAP ? head.integer : head.integer / 2; left > 0;
         left--) {
        const struct slice name = next_value(reply).bytes;
        const struct slice value = next_value(reply).bytes;
        if (query->search.vector.size > 0 && slice_equal(name, slice_of_string(DISTANCE))) {
            distance = value;
            continue;
        }
        json_next_object(out);
        reply_put_escaped(out, "name", name);
        reply_put_preview(out, "value", string_value_of_bytes(value));
        buf_put_u8(out, '}');
    }
    buf_put_u8(out, ']');
    if (distance.size > 0) {
        reply_put_escaped(out, "distance", distance);
    }
    buf_put_u8(out, '}');
}

static enum route_step put_results(struct query *query, struct reader *reply)
{
    struct buf *out = &query->out;
    const uint64_t total = (uint64_t)next_value(reply).integer;
    size_t count = 0;
    json_put_number(out, "total", total);
    json_put_bool(out, "only_keys", query->search.stage == SEARCH_KEYS);
    json_begin_array(out, "results");
    for (; reply->left > 0 && reply_has_room(query, count); count++) {
        put_result(query, reply, out);
    }
    buf_put_u8(out, ']');
    if (query->search.from + count < total) {
        reply_put_next(out, query->search.from + count);
    }
    return ROUTE_DONE;
}

static enum route_step take_reply(struct query *query, const struct schema *schema)
{
    if (query->call.status == KV_ERR_REPLY_TOO_LARGE && query->search.stage == SEARCH_FIELDS) {
        return ask_for_results(query, schema, SEARCH_KEYS);
    }
    if (query->call.status != 0) {
        return reply_fail(query, 503, kvapp_err_sentence(query->call.status));
    }
    struct reader reply = reader_of(buf_slice(&query->call.reply));
    const struct reply_value head = next_value(&reply);
    if (head.kind == VALUE_ERROR) {
        reply_put_escaped(&query->out, "error", head.bytes); /* It may quote any bytes. */
        return ROUTE_DONE;
    }
    if (query->search.stage != SEARCH_VECTOR) {
        return put_results(query, &reply);
    }
    return take_vector(query, schema, &reply)
               ? ask_for_results(query, schema, SEARCH_FIELDS)
               : reply_fail(query, 404, "the index has no vector for this key and field");
}

enum route_step route_search(struct query *query)
{
    struct index_view index;
    if (!indexes_find(query, "ft.search", &index)) {
        return ROUTE_DONE;
    }
    if (query->search.stage != SEARCH_NEW) {
        return take_reply(query, index.schema);
    }
    return query_text(query, PARAMETER_KEY).size > 0
               ? ask_for_vector(query)
               : ask_for_results(query, index.schema, SEARCH_FIELDS);
}
