/* The page /activity: the activity report of this server, as JSON. A request makes the server
 * count for some seconds (server/connections/activity.h). */
#include "console/dashboard/dashboard.h"

#include "base/json.h"
#include "base/utf8.h"
#include "server/connections/activity.h"
#include "store/values/value_kind.h"

#include <inttypes.h>

static const char *const kinds[] = {
    [ACTIVITY_KEY] = "key",
    [ACTIVITY_PREFIX] = "prefix",
    [ACTIVITY_CLIENT] = "client",
    [ACTIVITY_REDIS_COMMAND] = "command",
    [ACTIVITY_NATIVE_COMMAND] = "native command",
    [ACTIVITY_LARGE_KEY] = "large key",
    [ACTIVITY_LARGE_ETCD_KEY] = "large etcd key",
    [ACTIVITY_PREFIX_MEMORY] = "prefix memory",
    [ACTIVITY_TYPE_MEMORY] = "type memory",
    [ACTIVITY_MEMORY_SCAN] = "memory scan",
    [ACTIVITY_OMITTED] = "omitted",
};

STATIC_CHECK(sizeof kinds / sizeof kinds[0] == ACTIVITY_KINDS, "each kind has a name");

static void put_entry(const struct activity_entry *entry, struct buf *out)
{
    json_next_object(out);
    json_put_text(out, "kind", kinds[entry->kind]);
    json_put_name(out, "name");
    utf8_put_json_string(entry->name, out);
    /* Released versions report the busiest keys and prefixes of etcd as those of database 0. */
    const bool is_etcd = entry->database == ACTIVITY_ETCD_DATABASE;
    const bool is_busiest = entry->kind == ACTIVITY_KEY || entry->kind == ACTIVITY_PREFIX;
    json_put_number(out, "database", is_etcd && is_busiest ? 0 : entry->database);
    if (is_etcd) {
        json_put_bool(out, "is_etcd", true);
    }
    if (entry->kind == ACTIVITY_LARGE_KEY && entry->numbers[1] < VALUE_TYPES) {
        json_put_text(out, "type", value_type_name((enum value_type)entry->numbers[1]));
    }
    json_put_name(out, "numbers");
    buf_print(out, "[%" PRIu64 ",%" PRIu64 "]}", entry->numbers[0], entry->numbers[1]);
}

void http_activity_write(const struct client_connection *connection, struct buf *out)
{
    struct buf entries = {0};
    const struct activity_response activity =
        activity_look(connection, ACTIVITY_ETCD_DATABASE, &entries);
    struct reader reader = reader_of(buf_slice(&entries));
    struct activity_entry entry;
    buf_put_u8(out, '{');
    json_put_number(out, "id", activity.id);
    json_put_number(out, "time_us", activity.time_us);
    json_put_number(out, "window_us", activity.window_us);
    json_put_number(out, "reads", activity.reads);
    json_put_number(out, "writes", activity.writes);
    json_put_number(out, "keys", activity.keys);
    json_put_number(out, "visited", activity.visited);
    json_begin_array(out, "entries");
    while (activity_entry_next(&reader, &entry)) {
        put_entry(&entry, out);
    }
    buf_print(out, "]}\n");
    buf_done(&entries);
}
