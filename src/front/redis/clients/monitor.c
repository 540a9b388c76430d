#include "front/redis/clients/monitor.h"

#include "front/front.h"
#include "front/redis/execute.h"
#include "node/node.h"

#include <inttypes.h>

enum {
    CALLS_SIZE_MAX = 8 * 1024 * 1024, /* bytes of lines for one script; its other calls are not
                                         shown */
    KEPT_SIZE = 16 * 1024,            /* bytes that empty buffers may keep */
};

static struct monitors *monitors_of(const struct kvapp_node *node)
{
    return &node->front->redis->monitors;
}

/* ---- lines ---- */

/* Appends an argument in quotes, as redis-server escapes it. */
static void put_quoted(struct slice argument, struct buf *out)
{
    static const char escaped[] = "\\\"\n\r\t\a\b";
    static const char letters[] = "\\\"nrtab";
    buf_put_u8(out, '"');
    for (size_t i = 0; i < argument.size; i++) {
        const uint8_t byte = argument.data[i];
        const char *at = byte == '\0' ? NULL : strchr(escaped, byte);
        if (at != NULL) {
            buf_put_u8(out, '\\');
            buf_put_u8(out, (uint8_t)letters[at - escaped]);
        } else if (byte >= ' ' && byte <= '~') {
            buf_put_u8(out, byte);
        } else {
            buf_print(out, "\\x%02x", byte);
        }
    }
    buf_put_u8(out, '"');
}

/* Appends a line without its time. */
static void put_request(uint8_t database, const char *client, const struct resp_request *request,
                        struct buf *out)
{
    buf_print(out, "[%u %s]", database, client);
    for (size_t i = 0; i < request->count; i++) {
        buf_put_u8(out, ' ');
        if (redis_is_secret(request->arguments, i)) {
            buf_print(out, "\"(redacted)\"");
        } else {
            put_quoted(request->arguments[i], out);
        }
    }
}

/* Returns the Unix time in microseconds. The machine only tells milliseconds; between them a clock
 * that never goes back counts. */
static uint64_t now_us(const struct kvapp_node *node)
{
    struct monitors *monitors = monitors_of(node);
    const uint64_t wall_us = io_wall_ms(node->io) * 1000;
    const uint64_t clock_us = io_clock_us(node->io);
    const uint64_t time_us = monitors->clock_us + clock_us;
    if (time_us < wall_us || time_us >= wall_us + 1000) {
        monitors->clock_us = wall_us - clock_us;
        return wall_us;
    }
    return time_us;
}

/* Sends a line to all that look. The client that has made the request gets it behind the reply, in
 * `own`; NULL: the reply is on its way. */
static void show(struct kvapp_node *node, struct slice line, const struct redis_connection *from,
                 struct buf *own)
{
    struct monitors *monitors = monitors_of(node);
    const uint64_t time_us = now_us(node);
    buf_clear(&monitors->text);
    buf_print(&monitors->text, "+%" PRIu64 ".%06" PRIu64 " ", time_us / 1000000, time_us % 1000000);
    buf_append_slice(&monitors->text, line);
    buf_print(&monitors->text, "\r\n");
    for (const struct list *at = monitors->all.next; at != &monitors->all; at = at->next) {
        struct redis_connection *to = CONTAINER_OF(at, struct redis_connection, monitor);
        if (own != NULL && to == from) {
            buf_append_slice(own, buf_slice(&monitors->text));
        } else {
            pubsub_send(pubsub_client_of(to), buf_slice(&monitors->text));
        }
    }
    buf_clear(&monitors->text);
    buf_shrink(&monitors->text, KEPT_SIZE);
}

/* ---- requests ---- */

void monitor_note(struct client_connection *connection, const struct command_row *row,
                  const struct resp_request *request, struct buf *reply)
{
    struct redis_connection *redis = redis_of(connection);
    char client[ADDRESS_SIZE_MAX];
    struct buf line = {0};
    if ((row->flags & ROW_ADMIN) != 0) {
        return;
    }
    io_stream_peer(connection->stream, client);
    const bool is_exec = redis_id(row) == REDIS_EXEC && redis->batch.is_transaction;
    put_request(is_exec ? redis->queued_database : redis_database(redis), client, request, &line);
    if (redis->is_queued) {
        buf_put_sized(&redis->queued.monitored, buf_slice(&line));
    } else if (is_exec) {
        buf_put_sized(&redis->batch.monitored, buf_slice(&line));
    } else {
        show(connection->node, buf_slice(&line), redis, reply);
    }
    buf_done(&line);
}

void monitor_note_exec(struct client_connection *connection, struct slice kept, bool is_executed)
{
    struct reader lines = reader_of(kept);
    while (lines.left > 0) {
        const struct slice line = reader_sized(&lines);
        if (is_executed || lines.left == 0) {
            show(connection->node, line, redis_of(connection), NULL);
        }
    }
}

void monitor_note_call(struct kvapp_node *node, uint8_t database,
                       const struct resp_request *request)
{
    struct buf line = {0};
    struct buf *lines = &monitors_of(node)->of_calls;
    if (lines->size < CALLS_SIZE_MAX) {
        put_request(database, "lua", request, &line);
        buf_put_sized(lines, buf_slice(&line));
        buf_done(&line);
    }
}

void monitor_show_calls(struct kvapp_node *node)
{
    struct buf *lines = &monitors_of(node)->of_calls;
    struct reader reader = reader_of(buf_slice(lines));
    while (reader.left > 0) {
        show(node, reader_sized(&reader), NULL, NULL);
    }
    buf_clear(lines);
    buf_shrink(lines, KEPT_SIZE);
}

/* ---- clients that look ---- */

bool monitor_allows(const struct command_row *row, const struct resp_writer *writer)
{
    const bool is_refused = pause_may_write(row) || (row->flags & ROW_READS) != 0;
    if (is_refused) {
        resp_error(writer, "ERR Replica can't interact with the keyspace");
    }
    return !is_refused;
}

void cmd_monitor(struct client_connection *connection, const struct resp_request *request,
                 const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(connection);
    (void)request;
    if (redis->is_executing_local) {
        resp_error(writer, "ERR MONITOR isn't allowed for DENY BLOCKING client");
    } else if (list_empty(&redis->monitor)) {
        list_push(&monitors_of(connection->node)->all, &redis->monitor);
        redis->batch.is_complete = true; /* No line may come before the reply. */
        resp_status(writer, "OK");
    }
}

void monitor_end(struct redis_connection *redis)
{
    list_remove(&redis->monitor);
}

void monitors_init(struct monitors *monitors)
{
    list_init(&monitors->all);
}

void monitors_done(struct monitors *monitors)
{
    buf_done(&monitors->text);
    buf_done(&monitors->of_calls);
}
