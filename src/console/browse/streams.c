/* Streams: their entries (newest first by default), consumer groups, and pending entries (oldest
 * first). */
#include "base/amounts.h"
#include "base/json.h"
#include "base/number.h"
#include "console/browse/query.h"
#include "store/values/string_value.h"
#include "types/stream/stream_groups.h"

#include <inttypes.h>
#include <stdio.h>

enum { FIELDS_MAX = 50 }; /* of an entry on a page; the others can be read one by one */

static void put_id(struct buf *out, const char *name, struct stream_id id)
{
    json_put_name(out, name);
    buf_print(out, "\"%" PRIu64 "-%" PRIu64 "\"", id.ms, id.sequence);
}

/* Reads an optional id into *id. Returns false, and fails the query, if it is malformed. */
static bool needs_id(struct query *query, struct slice text, struct stream_id *id)
{
    if (text.size == 0) {
        return true;
    }
    const uint8_t *dash = memchr(text.data, '-', text.size);
    if (dash == NULL ||
        !number_parse_digits(slice_of(text.data, (size_t)(dash - text.data)), &id->ms) ||
        !number_parse_digits(slice_of(dash + 1, (size_t)(slice_end(text) - dash - 1)),
                             &id->sequence)) {
        reply_fail(query, 400, "from and item must be stream IDs, such as 1700000000000-0");
        return false;
    }
    return true;
}

/* ---- entries ---- */

static struct string_value next_field(const struct stream *stream, struct stream_entry *entry,
                                      struct slice *ret_name)
{
    struct slice value;
    return stream_entry_field(entry, ret_name, &value)
               ? string_value_of_bytes(value)
               : element_value_string(stream_entry_large_value(stream, entry));
}

static void put_fields(struct buf *out, const struct stream *stream, struct stream_entry *entry)
{
    json_put_number(out, "field_count", entry->field_count);
    json_begin_array(out, "fields");
    for (uint64_t i = 0; i < entry->field_count && i < FIELDS_MAX; i++) {
        struct slice name;
        const struct string_value value = next_field(stream, entry, &name);
        json_next_object(out);
        reply_put_preview(out, "name", string_value_of_bytes(name));
        reply_put_preview(out, "value", value);
        buf_put_u8(out, '}');
    }
    buf_put_u8(out, ']');
}

/* Whether the ID, a field name or a value matches the pattern. */
static bool entry_matches(struct query *query, const struct stream *stream,
                          struct stream_entry entry, size_t *budget)
{
    char id[2 * sizeof "18446744073709551615"];
    (void)snprintf(id, sizeof id, "%" PRIu64 "-%" PRIu64, entry.id.ms, entry.id.sequence);
    bool is_match = scan_matches(query, string_value_of_bytes(slice_of_string(id)), budget);
    for (uint64_t i = 0; i < entry.field_count && !is_match; i++) {
        if (*budget == 0) {
            query->scan.is_truncated = true;
            break;
        }
        struct slice name;
        const struct string_value value = next_field(stream, &entry, &name);
        is_match = scan_matches(query, string_value_of_bytes(name), budget) ||
                   scan_matches(query, value, budget);
    }
    return is_match;
}

static enum route_step put_entries(struct query *query, const struct stream *stream)
{
    struct key_scan *scan = &query->scan;
    if (!scan_prepare_elements(query, TYPE_STREAM)) {
        return ROUTE_DONE;
    }
    struct stream_id from = scan->is_backward ? STREAM_ID_MAX : STREAM_ID_ZERO;
    if (!needs_id(query, buf_slice(&scan->position), &from)) {
        return ROUTE_DONE;
    }
    struct stream_walk walk;
    struct stream_entry entry;
    stream_walk_begin(stream, from, scan->is_backward, &walk);
    scan_begin_step(query);
    while (stream_walk_next(&walk, &entry)) {
        if (scan_should_respond(query) || !scan->has_time) {
            buf_clear(&scan->position);
            buf_print(&scan->position, "%" PRIu64 "-%" PRIu64, entry.id.ms, entry.id.sequence);
            return scan_should_respond(query) ? scan_finish_elements(query, true) : ROUTE_AGAIN;
        }
        size_t budget = SEARCHED_SIZE_MAX;
        const bool is_match = scan->glob == NULL || entry_matches(query, stream, entry, &budget);
        if (is_match) {
            json_next_object(&query->out);
            put_id(&query->out, "item", entry.id);
            put_fields(&query->out, stream, &entry);
            buf_put_u8(&query->out, '}');
        }
        scan_count_element(query, is_match, budget);
    }
    return scan_finish_elements(query, false);
}

static void put_field(struct query *query, const struct stream *stream)
{
    struct stream_id id = STREAM_ID_ZERO;
    struct stream_entry entry;
    struct slice name;
    uint64_t field;
    if (!needs_id(query, query_text(query, PARAMETER_ITEM), &id) ||
        !reply_needs_number(query, PARAMETER_FIELD, 0, &field)) {
        return;
    }
    if (!stream_find(stream, id, &entry) || field >= entry.field_count) {
        reply_fail(query, 404, "this entry or field does not exist");
        return;
    }
    struct string_value value = next_field(stream, &entry, &name);
    for (; field > 0; field--) {
        value = next_field(stream, &entry, &name);
    }
    json_put_number(&query->out, "field_count", entry.field_count);
    reply_put_preview(&query->out, "name", string_value_of_bytes(name));
    reply_put_range(query, value);
}

enum route_step streams_put_value(struct query *query, const struct item *item)
{
    const struct collection collection = collection_of_item(item, query->map->time_ms);
    const struct stream stream = stream_of(&collection);
    if (query_text(query, PARAMETER_ITEM).size == 0) {
        return put_entries(query, &stream);
    }
    put_field(query, &stream);
    return ROUTE_DONE;
}

/* ---- groups ---- */

/* Finds the stream of the query, if the user may also run this command. Otherwise fails it. */
static bool find_stream(struct query *query, const char *command, struct item *room,
                        struct stream *ret_stream)
{
    const struct item *item = values_find(query, room);
    if (item == NULL || !reply_needs(query, command, item->key)) {
        return false;
    }
    if ((item->type & ITEM_TYPE) != TYPE_STREAM) {
        reply_fail(query, 404, "this key is not a stream");
        return false;
    }
    const struct collection collection = collection_of_item(item, query->map->time_ms);
    *ret_stream = stream_of(&collection);
    return true;
}

enum route_step route_groups(struct query *query)
{
    struct buf *out = &query->out;
    struct item room;
    struct stream stream;
    uint64_t rank;
    if (!find_stream(query, "xinfo|groups", &room, &stream) ||
        !reply_needs_number(query, PARAMETER_FROM, 0, &rank)) {
        return ROUTE_DONE;
    }
    struct record_range groups = groups_of(&stream);
    rank = rank < groups.count ? rank : groups.count;
    elements_seek(groups.records, elements_rank(groups.records, &groups.place) + rank,
                  &groups.place);
    groups.count -= rank;
    struct slice name;
    struct stream_group group;
    json_begin_array(out, "groups");
    for (size_t count = 0; reply_has_room(query, count) && next_group(&groups, &name, &group);
         count++, rank++) {
        int64_t lag;
        json_next_object(out);
        reply_put_name(out, "name", name);
        json_put_number(out, "consumers", consumers_of(&stream, &group).count);
        json_put_number(out, "pending", pending_of(&stream, &group, 0, STREAM_ID_ZERO).count);
        put_id(out, "last_delivered", group.last);
        group_skip_removed(&stream, &group);
        if (group_lag(&stream, &group, &lag)) {
            json_put_name(out, "lag");
            number_format(lag, out);
        }
        buf_put_u8(out, '}');
    }
    buf_put_u8(out, ']');
    if (groups.count > 0) {
        reply_put_next(out, rank);
    }
    return ROUTE_DONE;
}

static void put_pending(struct query *query, const struct stream *stream,
                        const struct stream_group *group, const struct stream_pending *pending)
{
    struct buf *out = &query->out;
    struct stream_entry entry;
    json_next_object(out);
    put_id(out, "item", pending->id);
    const struct slice consumer = consumer_name(stream, group, pending->consumer);
    const bool is_released = consumer.size == 0 && pending->delivered_ms == 0; /* by XNACK */
    if (!is_released) {
        reply_put_preview(out, "consumer", string_value_of_bytes(consumer));
        json_put_number(out, "idle_ms", minus(query->now_ms, pending->delivered_ms));
    }
    json_put_number(out, "deliveries", pending->deliveries);
    if (stream_find(stream, pending->id, &entry)) {
        put_fields(out, stream, &entry);
    }
    buf_put_u8(out, '}');
}

enum route_step route_pending(struct query *query)
{
    struct item room;
    struct stream stream;
    struct stream_group group;
    struct stream_id from = STREAM_ID_ZERO;
    if (!find_stream(query, "xpending", &room, &stream) ||
        !needs_id(query, query_text(query, PARAMETER_FROM), &from)) {
        return ROUTE_DONE;
    }
    if (!group_find(&stream, query_text(query, PARAMETER_GROUP), &group)) {
        return reply_fail(query, 404, "this consumer group does not exist");
    }
    struct record_range range = pending_of(&stream, &group, 0, from);
    struct stream_pending pending;
    json_begin_array(&query->out, "items");
    bool has_more = next_pending(&stream, &group, &range, &pending);
    for (size_t count = 0; has_more && reply_has_room(query, count); count++) {
        put_pending(query, &stream, &group, &pending);
        has_more = next_pending(&stream, &group, &range, &pending);
    }
    buf_put_u8(&query->out, ']');
    if (has_more) {
        put_id(&query->out, "next", pending.id);
    }
    return ROUTE_DONE;
}
