/*
 * Writes the responses of the key browser. Keys and values are arbitrary bytes, which JSON cannot
 * hold, so their strings are percent-encoded. A response is plain ASCII without markup characters.
 */
#include "console/browse/query.h"

#include "base/amounts.h"
#include "base/json.h"
#include "base/number.h"

#include <inttypes.h>

enum { UTF8_PARTIAL_MAX = 3 }; /* bytes of an incomplete character */

enum route_step reply_fail(struct query *query, int status, const char *sentence)
{
    query->status = status;
    buf_clear(&query->out);
    buf_print(&query->out, "%s\n", sentence);
    return ROUTE_DONE;
}

bool reply_needs(struct query *query, const char *command, struct slice key)
{
    const struct viewer *viewer = &query->viewer;
    if (viewer_may_run(viewer, command, key)) {
        return true;
    }
    const bool has_key = viewer->is_etcd ? key.size > 0 : strcmp(command, "scan") != 0;
    if (has_key && !viewer_has_key_rule(viewer, key)) {
        read_log_refusal(query, "key", key);
        reply_fail(query, 403, "this user has no permission to read this key");
    } else {
        reply_lacks(query, command);
    }
    return false;
}

enum route_step reply_lacks(struct query *query, const char *command)
{
    read_log_refusal(query, "command", slice_of_string(command));
    query->status = 403;
    buf_clear(&query->out);
    buf_print(&query->out, "this user lacks a permission for this view: +%s\n", command);
    return ROUTE_DONE;
}

bool reply_needs_number(struct query *query, enum parameter parameter, uint64_t absent,
                        uint64_t *ret_number)
{
    const struct slice text = query_text(query, parameter);
    *ret_number = absent;
    if (text.size > 0 && (!number_parse_digits(text, ret_number) || *ret_number > INT64_MAX)) {
        reply_fail(query, 400, "from, item and field must be non-negative integers");
        return false;
    }
    return true;
}

bool reply_needs_order(struct query *query, bool is_backward_by_default, bool *ret_is_backward)
{
    const struct slice order = query_text(query, PARAMETER_ORDER);
    if (order.size > 0 && !slice_is_word(order, "asc") && !slice_is_word(order, "desc")) {
        reply_fail(query, 400, "order must be asc or desc");
        return false;
    }
    *ret_is_backward = order.size == 0 ? is_backward_by_default : slice_is_word(order, "desc");
    return true;
}

void reply_put_expiry(struct query *query, uint64_t expires_ms)
{
    if (expires_ms != 0) {
        json_put_number(&query->out, "ttl_ms", minus(expires_ms, query->now_ms));
        json_put_number(&query->out, "expires_ms", expires_ms);
    }
}

bool reply_has_room(const struct query *query, size_t count)
{
    return count < query->page_factor * PAGE_ITEMS_MAX &&
           query->out.size < query->page_factor * PAGE_SIZE_MAX;
}

/* ---- bytes ---- */

static bool needs_escape(uint8_t byte)
{
    return byte <= ' ' || byte >= 0x7f || byte == '"' || byte == '#' || byte == '%' ||
           byte == '&' || byte == '+' || byte == '<' || byte == '>' || byte == '\\';
}

static void put_escaped(struct buf *out, struct slice bytes)
{
    static const uint8_t digits[] = "0123456789ABCDEF";
    uint8_t *at = buf_reserve(out, 3 * bytes.size + 1);
    for (size_t i = 0; i < bytes.size; i++) {
        if (needs_escape(bytes.data[i])) {
            *at++ = '%';
            *at++ = digits[bytes.data[i] >> 4];
            *at++ = digits[bytes.data[i] & 15];
        } else {
            *at++ = bytes.data[i];
        }
    }
    out->size = (size_t)(at - out->data);
}

void reply_put_escaped(struct buf *out, const char *name, struct slice bytes)
{
    json_put_name(out, name);
    buf_put_u8(out, '"');
    put_escaped(out, bytes);
    buf_put_u8(out, '"');
}

void reply_put_element(struct buf *out, struct slice bytes)
{
    json_next_element(out);
    buf_put_u8(out, '"');
    put_escaped(out, bytes);
    buf_put_u8(out, '"');
}

/* Returns the offset after the bytes that it has appended. */
static size_t put_part(struct buf *out, const char *name, const struct string_value *value,
                       size_t from, size_t size_max)
{
    const size_t end = value->size - from < size_max ? value->size : from + size_max;
    json_put_name(out, name);
    buf_print(out, "{\"size\":%zu,\"bytes\":\"", value->size);
    while (from < end) {
        const struct slice chunk = string_value_piece(value, from, end);
        put_escaped(out, chunk);
        from += chunk.size;
    }
    buf_print(out, "\"}");
    return end;
}

void reply_put_preview(struct buf *out, const char *name, struct string_value value)
{
    (void)put_part(out, name, &value, 0, PREVIEW_SIZE_MAX);
}

void reply_put_name(struct buf *out, const char *name, struct slice bytes)
{
    const struct string_value value = string_value_of_bytes(bytes);
    (void)put_part(out, name, &value, 0, SHORT_KEY_SIZE_MAX);
}

void reply_put_range(struct query *query, struct string_value value)
{
    uint64_t from;
    if (!reply_needs_number(query, PARAMETER_FROM, 0, &from)) {
        return;
    }
    from = from < value.size ? from : value.size;
    json_put_number(&query->out, "offset", from);
    const size_t before = from < UTF8_PARTIAL_MAX ? (size_t)from : UTF8_PARTIAL_MAX;
    (void)put_part(&query->out, "before", &value, (size_t)from - before, before);
    const size_t end = put_part(&query->out, "value", &value, (size_t)from, RANGE_SIZE_MAX);
    if (end < value.size) {
        reply_put_next(&query->out, end);
    }
}

void reply_put_next(struct buf *out, uint64_t from)
{
    json_put_name(out, "next");
    buf_print(out, "\"%" PRIu64 "\"", from);
}
