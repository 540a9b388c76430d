/*
 * MONITOR: shows operators the requests of this server's Redis clients, one line for each:
 *
 *     +1718000000.123456 [0 127.0.0.1:40000] "SET" "planet" "earth"
 *
 * A request is shown when it is executed, so the commands of a transaction appear before its EXEC.
 * Passwords and admin commands are not shown. Commands that scripts call are shown by the leader,
 * which runs the scripts. While no client is monitoring, requests for the store have no overhead.
 */
#include "redis/execute.h"

#include "base/memory.h"
#include "redis/state/secrets.h"
#include "server/connections/front.h"
#include "server/logins/login.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    CALLS_SIZE_MAX = 8 * 1024 * 1024, /* bytes of lines for one script; its other calls are not
                                         shown */
};

struct monitors {
    struct list all;     /* struct redis_connection */
    uint64_t clock_us;   /* Unix time minus the time of io_clock_us */
    struct buf text;     /* scratch space: a line */
    struct buf of_calls; /* lines of a script that is not logged yet */
};

static struct monitors *monitors_of(const struct front *front)
{
    return front->redis->monitors;
}

static bool is_watched(const struct front *front)
{
    return !list_empty(&monitors_of(front)->all);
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

/* Appends a line without its time. That of a large request is cut short. */
static void put_request(const struct front *front, uint8_t database, const char *client,
                        const struct resp_request *request, struct buf *out)
{
    /* Quoting makes a byte up to four. */
    const size_t size_max = memory_share(front->memory, 4 * RESP_REQUEST_SIZE_MAX) / 4;
    const struct command_row *row = redis_find(redis_index_of(front), request);
    const struct request_secrets secrets = redis_secrets_of(front, row, request);
    buf_print(out, "[%u %s]", database, client);
    for (size_t i = 0; i < request->count; i++) {
        buf_put_u8(out, ' ');
        if (request_secrets_have(&secrets, i)) {
            buf_print(out, "\"(redacted)\"");
        } else if (out->size + request->arguments[i].size <= size_max) {
            put_quoted(request->arguments[i], out);
        } else {
            buf_print(out, "\"... (%zu more arguments)\"", request->count - i);
            break;
        }
    }
}

/* Returns the Unix time in microseconds. The machine only tells milliseconds; between them a clock
 * that never goes back counts. */
static uint64_t now_us(const struct front *front)
{
    struct monitors *monitors = monitors_of(front);
    const uint64_t wall_us = io_wall_ms(front->io) * 1000;
    const uint64_t clock_us = io_clock_us(front->io);
    const uint64_t time_us = monitors->clock_us + clock_us;
    if (time_us < wall_us || time_us >= wall_us + 1000) {
        monitors->clock_us = wall_us - clock_us;
        return wall_us;
    }
    return time_us;
}

/* Sends a line to all that look. The client that has made the request gets it behind the reply, in
 * `own`; NULL: the reply is on its way. */
static void show(struct front *front, struct slice line, const struct redis_connection *from,
                 struct buf *own)
{
    struct monitors *monitors = monitors_of(front);
    const uint64_t time_us = now_us(front);
    buf_clear(&monitors->text);
    buf_print(&monitors->text, "+%" PRIu64 ".%06" PRIu64 " ", time_us / 1000000, time_us % 1000000);
    buf_append_slice(&monitors->text, line);
    buf_print(&monitors->text, "\r\n");
    LIST_EACH (struct redis_connection, to, &monitors->all, monitor) {
        if (own != NULL && to == from) {
            buf_append_slice(own, buf_slice(&monitors->text));
        } else {
            pubsub_check_rules(pubsub_client_of(to));
            pubsub_send(pubsub_client_of(to), buf_slice(&monitors->text));
        }
    }
    redis_clear_buffer(&monitors->text);
}

/* ---- requests ---- */

static void show_request(struct client_connection *connection, uint8_t database,
                         const struct resp_request *request, struct buf *own)
{
    struct buf line = {0};
    if ((redis_find(redis_index_of(connection->front), request)->flags & ROW_ADMIN) == 0) {
        put_request(connection->front, database, connection_peer(connection).text, request, &line);
        show(connection->front, buf_slice(&line), redis_of(connection), own);
        buf_done(&line);
    }
}

/* Shows a request that is executed now. A transaction is shown with its reply, so later requests
 * wait for that. */
static void taken(const struct handler_call *call)
{
    if (!is_watched(call->front) || call->redis->request.is_rejected ||
        call->redis->request.is_uncounted) {
        return;
    }
    if (call->redis->request.kind == REPLY_EXEC) {
        call->redis->batch.is_complete = true;
    } else {
        show_request(call->connection, redis_database(call->redis), call->request,
                     call->redis->request.kind == REPLY_READY ? call->writer->out : NULL);
    }
}

/* Shows the requests of a transaction if they were executed, and then its EXEC. */
static void after_replies(const struct redis_answered *answered)
{
    struct client_connection *connection = answered->connection;
    const struct pipeline_batch *batch = &redis_of(connection)->batch;
    for (size_t i = 0; is_watched(connection->front) && i < answered->count; i++) {
        const struct redis_request *exec = &answered->requests[i];
        if (exec->kind != REPLY_EXEC) {
            continue;
        }
        struct resp_decoder decoder = {0};
        for (size_t n = 1; n <= exec->queued_count && !exec[n].is_uncounted; n++) {
            const struct resp_request queued = pipeline_batch_arguments(batch, &exec[n], &decoder);
            show_request(connection, exec[n].database, &queued, NULL);
        }
        const struct resp_request request = pipeline_batch_arguments(batch, exec, &decoder);
        show_request(connection, exec->database, &request, NULL);
        resp_decoder_done(&decoder);
    }
}

void monitor_script_called(struct front *front, uint8_t database,
                           const struct resp_request *request)
{
    struct buf line = {0};
    struct buf *lines = &monitors_of(front)->of_calls;
    if (is_watched(front) && lines->size < memory_share(front->memory, CALLS_SIZE_MAX)) {
        put_request(front, database, "lua", request, &line);
        buf_put_sized(lines, buf_slice(&line));
        buf_done(&line);
    }
}

void monitor_script_ended(struct front *front, bool counts)
{
    struct buf *lines = &monitors_of(front)->of_calls;
    for (struct reader reader = reader_of(buf_slice(lines)); counts && reader.left > 0;) {
        show(front, reader_sized(&reader), NULL, NULL);
    }
    redis_clear_buffer(lines);
}

/* ---- clients that look ---- */

static char listens(const struct redis_connection *redis)
{
    return list_empty(&redis->monitor) ? 0 : 'O';
}

static bool may_listen(const struct redis_connection *redis, const struct account *account)
{
    const struct slice name = slice_of_string("monitor");
    const struct resp_request request = {.arguments = &name, .count = 1};
    size_t place;
    return listens(redis) == 0 ||
           ((redis->connection->has_logged_in || user_is_open(account->user)) &&
            accounts_check(login_accounts(redis->connection), account,
                           redis_find(redis_index_of(redis->connection->front), &request), &request,
                           &place) == USER_MAY);
}

static enum redis_taken before(struct handler_call *call)
{
    if (listens(call->redis) == 0 ||
        (!pause_may_write(call->row) && (call->row->flags & ROW_READS) == 0)) {
        return REDIS_NOT_HANDLED;
    }
    return WITH_ERROR(REDIS_REJECTED, call->writer, "ERR Replica can't interact with the keyspace");
}

static void cmd_monitor(const struct handler_call *call)
{
    if (call->redis->is_executing_local) {
        resp_error(call->writer, "ERR MONITOR isn't allowed for DENY BLOCKING client");
    } else if (list_empty(&call->redis->monitor)) {
        list_push(&monitors_of(call->front)->all, &call->redis->monitor);
        call->redis->batch.is_complete = true; /* No line may come before the reply. */
        resp_status(call->writer, "OK");
    }
}

static bool watches(const struct redis_connection *redis)
{
    return is_watched(redis->connection->front);
}

static void opened(struct client_connection *connection)
{
    list_init(&redis_of(connection)->monitor);
}

static void end(struct client_connection *connection)
{
    list_remove(&redis_of(connection)->monitor);
}

static void init(struct front *front)
{
    front->redis->monitors = memory_new(1, sizeof(struct monitors));
    list_init(&monitors_of(front)->all);
}

static void done(struct front *front)
{
    buf_done(&monitors_of(front)->text);
    buf_done(&monitors_of(front)->of_calls);
    free(monitors_of(front));
}

const struct redis_hooks monitor_hooks = {
    .init = init,
    .done = done,
    .opened = opened,
    .reset = end,
    .closed = end,
    .listens = listens,
    .may_listen = may_listen,
    .watches = watches,
    .before = before,
    .taken = taken,
    .after_replies = after_replies,
};

/* ---- rows ---- */

static const struct command_row rows[] = {
    {.name = "monitor",
     .arity = 1,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .group = "server",
     .since = "1.0.0",
     .complexity = "O(N) for each request, N monitoring clients",
     .summary = "Streams every request that this server receives",
     .redis = HANDLER(.execute = cmd_monitor)},
};

const struct command_rows redis_monitor_rows = COMMAND_ROWS(rows);
