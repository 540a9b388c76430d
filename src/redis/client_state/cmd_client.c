/*
 * CLIENT: a connection's own settings, and the list of this server's connections in all protocols.
 */
#include "redis/client_state/cmd_client.h"

#include "redis/replicas/replication.h"
#include "server/connections/front.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "base/number.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { NAME_SIZE_MAX = 4096 };

/* CLIENT LIST separates its fields by spaces, so names must not contain any. */
static bool is_name(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '!' || text.data[i] > '~') {
            return false;
        }
    }
    return true;
}

bool client_set_name(struct redis_connection *redis, struct slice name,
                     const struct resp_writer *writer)
{
    if (name.size > NAME_SIZE_MAX) {
        return WITH_ERROR(false, writer, "ERR Client names cannot be longer than %d bytes.",
                          NAME_SIZE_MAX);
    }
    if (!is_name(name)) {
        return WITH_ERROR(
            false, writer,
            "ERR Client names cannot contain spaces, newlines or special characters.");
    }
    buf_set(&redis->name, name);
    return true;
}

/* ---- CLIENT INFO, CLIENT LIST ---- */

/* Returns for how many seconds the client has sent no request. */
static uint64_t idle_s(const struct redis_connection *redis)
{
    const struct front *front = redis->connection->front;
    return redis->wait == NULL ? (io_now_us(front->io) - redis->active_us) / 1000000 : 0;
}

static unsigned subscription_count(const struct redis_connection *redis, enum channel_kind kind)
{
    return redis->pubsub == NULL ? 0 : redis->pubsub->subscriber.counts[kind];
}

enum { FLAGS_MAX = HOOK_SETS_MAX + 8 };

/* Writes a letter for each fact about the client, in the order of redis-server. */
static const char *flags_of(const struct redis_connection *redis, char ret_flags[FLAGS_MAX])
{
    const struct tracking_client *tracking = redis->tracking;
    const struct {
        char letter;
        bool is_set;
    } flags[] = {
        {'x', redis->mode == REDIS_MODE_MULTI},
        {'b', redis_is_blocked(redis->connection)},
        {'t', tracking != NULL},
        {'R', tracking != NULL && tracking->is_broken},
        {'B', tracking != NULL && tracking->is_broadcast},
        {'e', redis->is_never_evicted},
        {'T', redis->is_no_touch},
    };
    size_t count = hooks_listened(redis, ret_flags);
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        if (flags[i].is_set) {
            ret_flags[count++] = flags[i].letter;
        }
    }
    ret_flags[count] = '\0';
    return count == 0 ? "N" : ret_flags;
}

/* Returns the number of requests that are queued for EXEC; -1: there is no transaction. */
static int queued_count(const struct redis_connection *redis)
{
    return redis->mode == REDIS_MODE_MULTI ? (int)pipeline_batch_count(&redis->transaction.queued)
                                           : -1;
}

struct client_address client_local_address(const struct client_connection *client)
{
    const struct front *front = client->front;
    const char *address =
        client->port->is_http ? front->http_address : front->config->client_address;
    struct client_address local;
    text_copy(local.text, sizeof local.text, slice_of_string(address));
    char *port = strrchr(local.text, ':');
    if (client->is_at_etcd_port && port != NULL) {
        (void)snprintf(port, sizeof local.text - (size_t)(port - local.text), ":%" PRIu32,
                       front->options->etcd_port);
    }
    return local;
}

/* The name of an etcd user may contain the separators of fields and lines. */
static void put_user(const struct client_connection *connection, struct buf *out)
{
    for (const char *at = client_user(connection); *at != '\0'; at++) {
        buf_put_u8(out, (uint8_t)*at <= ' ' ? '?' : (uint8_t)*at);
    }
}

/* Appends exactly Redis's fields, since some clients fail on a missing or an unknown field. */
static void describe(const struct client_connection *connection,
                     const struct redis_connection *redis, struct buf *out)
{
    const struct pipeline_batch *queued = &redis->transaction.queued;
    size_t queued_size = queued->commands.size + queued->requests.size + queued->bytes.size;
    size_t unsent = send_buffer_size(&connection->out);
    const bool is_redis_8 = view_is_redis_8(connection->front->node);
    char flags[FLAGS_MAX];
    buf_print(out, "id=%" PRIu64 " addr=%s laddr=%s fd=%d name=", connection->id,
              connection_peer(connection).text, client_local_address(connection).text,
              io_stream_descriptor(connection->front->io, connection->stream));
    buf_append_slice(out, buf_slice(&redis->name));
    buf_print(out,
              " age=%" PRIu64 " idle=%" PRIu64 " flags=%s db=%u sub=%u psub=%u ssub=%u multi=%d ",
              (front_now_ms(connection->front) - connection->opened_ms) / 1000, idle_s(redis),
              flags_of(redis, flags), redis->database, subscription_count(redis, CHANNEL_PLAIN),
              subscription_count(redis, CHANNEL_PATTERN), subscription_count(redis, CHANNEL_SHARD),
              queued_count(redis));
    if (is_redis_8) {
        buf_print(out, "watch=%" PRIu32 " ", redis->transaction.watched.count);
    }
    buf_print(out, "qbuf=%zu ",
              redis->received.size - redis->decoded_size + redis->connection->ahead.size);
    buf_print(out, "qbuf-free=%zu argv-mem=0 multi-mem=%zu rbs=0 rbp=0 obl=0 oll=0 omem=%zu ",
              redis->received.capacity - redis->received.size, queued_size, unsent);
    buf_print(out, "tot-mem=%zu events=r cmd=%s user=", client_buffers_of(connection),
              redis->request.form.row == NULL ? "NULL" : redis->request.form.row->name);
    put_user(connection, out);
    buf_print(out, " redir=%" PRId64 " resp=%u lib-name=",
              redis->tracking == NULL ? -1 : (int64_t)redis->tracking->redirect, redis->version);
    buf_append_slice(out, buf_slice(&redis->library));
    buf_print(out, " lib-ver=");
    buf_append_slice(out, buf_slice(&redis->library_version));
    if (is_redis_8) {
        buf_print(out,
                  " io-thread=0 tot-net-in=%" PRIu64 " tot-net-out=%" PRIu64 " tot-cmds=%" PRIu64,
                  connection->received_bytes, connection->sent_bytes, redis->request_count);
    }
}

/* A connection of another protocol appears as a Redis connection in its initial state, with the
 * protocol as its library. */
void client_describe(const struct client_connection *connection, struct buf *out)
{
    const struct protocol *protocol = connection->protocol;
    if (protocol == &redis_protocol) {
        describe(connection, redis_of(connection), out);
        return;
    }
    struct redis_connection plain = {
        .connection = (struct client_connection *)(uintptr_t)connection,
        .active_us = connection->active_us,
        .version = 2,
    };
    list_init(&plain.monitor);
    if (protocol != NULL) {
        buf_print(&plain.library, "%s", protocol->name);
    }
    describe(connection, &plain, out);
    buf_done(&plain.library);
}

static void put_line(const struct client_connection *client, struct buf *text)
{
    client_describe(client, text);
    buf_print(text, "\n");
}

static void cmd_client_info(const struct handler_call *call)
{
    struct buf text = {0};
    put_line(call->connection, &text);
    put_text_and_free(call->writer, &text);
}

/* ---- the type of a client ---- */

bool client_read_type(struct slice name, const struct resp_writer *writer,
                      enum client_type *ret_type)
{
    static const struct {
        const char *name;
        enum client_type type;
    } types[] = {
        {"normal", CLIENT_NORMAL},   {"pubsub", CLIENT_PUBSUB}, {"master", CLIENT_MASTER},
        {"replica", CLIENT_REPLICA}, {"slave", CLIENT_REPLICA},
    };
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        if (slice_is_word(name, types[i].name)) {
            *ret_type = types[i].type;
            return true;
        }
    }
    return WITH_ERROR(false, writer, "ERR Unknown client type '%.*s'", SLICE_ARGS(name));
}

bool client_has_type(const struct client_connection *client, enum client_type type)
{
    if (client->protocol != &redis_protocol) {
        return type == CLIENT_ANY || type == CLIENT_NORMAL;
    }
    const struct redis_connection *redis = redis_of(client);
    const enum client_type own = is_replica(redis)                 ? CLIENT_REPLICA
                                 : pubsub_has_subscriptions(redis) ? CLIENT_PUBSUB
                                                                   : CLIENT_NORMAL;
    return type == CLIENT_ANY || type == own;
}

struct redis_connection *redis_find_client(const struct front *front, uint64_t id)
{
    const struct client_connection *found = client_index_find(&front->client_index, id);
    return found != NULL && found->protocol == &redis_protocol ? redis_of(found) : NULL;
}

/* ---- CLIENT LIST ---- */

/* Checks CLIENT LIST's arguments. */
static bool check_list(const struct handler_call *call, enum client_type *ret_type)
{
    const struct resp_request *request = call->request;
    *ret_type = CLIENT_ANY;
    if (argument_is(request, 2, "type") && request->count == 4) {
        return client_read_type(request->arguments[3], call->writer, ret_type);
    }
    if (argument_is(request, 2, "id") && request->count >= 4) {
        int64_t id = 0; /* Redis accepts any number, even an id that no client can have. */
        for (size_t i = 3; i < request->count; i++) {
            if (!number_parse(request->arguments[i], &id)) {
                return WITH_ERROR(false, call->writer, "ERR Invalid client ID");
            }
        }
        return true;
    }
    if (request->count != 2) {
        return WITH_ERROR(false, call->writer, "ERR syntax error");
    }
    return true;
}

/* As in Redis, the lines have the order of the ids. An id that is repeated is listed only once, so
 * that the reply is no longer than the list of all clients. */
static void list_by_id(const struct front *front, const struct resp_request *request,
                       struct buf *text)
{
    struct hash_table listed = {0};
    struct hash_node *nodes = memory_new(front->client_index.ids.count, sizeof *nodes);
    for (size_t i = 3; i < request->count; i++) {
        int64_t id = 0;
        (void)number_parse(request->arguments[i], &id);
        const struct client_connection *found =
            client_index_find(&front->client_index, (uint64_t)id);
        if (found != NULL && hash_table_find(&listed, found->id) == NULL) {
            hash_table_insert(&listed, &nodes[listed.count], found->id);
            put_line(found, text);
        }
    }
    hash_table_done(&listed);
    free(nodes);
}

static void list_by_type(const struct front *front, enum client_type type, struct buf *text)
{
    const struct client_connection *client = NULL;
    while ((client = client_index_next(&front->client_index, NULL, client)) != NULL) {
        if (client_has_type(client, type)) {
            put_line(client, text);
        }
    }
}

static void cmd_client_list(const struct handler_call *call)
{
    enum client_type type;
    if (!check_list(call, &type)) {
        return;
    }
    struct buf text = {0};
    if (argument_is(call->request, 2, "id")) {
        list_by_id(call->front, call->request, &text);
    } else {
        list_by_type(call->front, type, &text);
    }
    put_text_and_free(call->writer, &text);
}

/* ---- other CLIENT subcommands ---- */

static void cmd_client_id(const struct handler_call *call)
{
    resp_integer(call->writer, (int64_t)call->connection->id);
}

static void cmd_client_getname(const struct handler_call *call)
{
    const struct buf *name = &call->redis->name;
    if (name->size == 0) {
        resp_null(call->writer);
    } else {
        resp_bulk(call->writer, buf_slice(name));
    }
}

static void cmd_client_setname(const struct handler_call *call)
{
    if (client_set_name(call->redis, call->request->arguments[2], call->writer)) {
        resp_status(call->writer, "OK");
    }
}

static void cmd_client_setinfo(const struct handler_call *call)
{
    const struct resp_request *request = call->request;
    bool sets_name = argument_is(request, 2, "lib-name");
    if (!sets_name && !argument_is(request, 2, "lib-ver")) {
        resp_error(call->writer, "ERR Unrecognized option '%.*s'",
                   SLICE_ARGS(request->arguments[2]));
    } else if (!is_name(request->arguments[3]) || request->arguments[3].size > NAME_SIZE_MAX) {
        resp_error(call->writer, "ERR %s cannot contain spaces, newlines or special characters.",
                   sets_name ? "lib-name" : "lib-ver");
    } else {
        buf_set(sets_name ? &call->redis->library : &call->redis->library_version,
                request->arguments[3]);
        resp_status(call->writer, "OK");
    }
}

static void cmd_client_reply(const struct handler_call *call)
{
    struct redis_connection *redis = call->redis;
    if (argument_is(call->request, 2, "on")) {
        redis->reply_off = false;
        redis->reply_skip = 0;
        resp_status(call->writer, "OK");
    } else if (argument_is(call->request, 2, "off")) {
        redis->reply_off = true;
    } else if (!argument_is(call->request, 2, "skip")) {
        resp_error(call->writer, "ERR syntax error");
    } else if (!redis->reply_off) {
        /* This request and the next one. Within EXEC, this one has been counted already. */
        redis->reply_skip = redis->is_executing_local ? 1 : 2;
    }
}

static void set_flag(const struct handler_call *call, bool *flag)
{
    if (argument_is(call->request, 2, "on") || argument_is(call->request, 2, "off")) {
        *flag = argument_is(call->request, 2, "on");
        resp_status(call->writer, "OK");
    } else {
        resp_error(call->writer, "ERR syntax error");
    }
}

static void cmd_client_no_evict(const struct handler_call *call)
{
    set_flag(call, &call->redis->is_never_evicted);
}

static void cmd_client_no_touch(const struct handler_call *call)
{
    set_flag(call, &call->redis->is_no_touch);
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "connection"

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("client|getname"),
     .arity = 2,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "2.6.9",
     .complexity = "O(1)",
     .summary = "Returns the name of the connection",
     .redis = HANDLER(.execute = cmd_client_getname)},
    {.name = WITH_DEFAULTS("client|id"),
     .arity = 2,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Returns the id of the connection",
     .redis = HANDLER(.execute = cmd_client_id)},
    {.name = WITH_DEFAULTS("client|info"),
     .arity = 2,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "6.2.0",
     .complexity = "O(1)",
     .summary = "Describes the connection in one line",
     .redis = HANDLER(.execute = cmd_client_info)},
    {.name = WITH_DEFAULTS("client|kill"),
     .arity = -3,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME | ROW_BEGINS_BATCH,
     .since = "2.4.0",
     .complexity = "O(N), N connections",
     .summary = "Closes connections",
     .syntax =
         "{ip::port | {[ID client-id] | [TYPE {NORMAL | MASTER | SLAVE | REPLICA | PUBSUB}] | "
         "[USER username] | [ADDR ip::port] | [LADDR ip::port] | [SKIPME yes/no] | [MAXAGE "
         "seconds]}...}",
     .redis = HANDLER(.execute = cmd_client_kill)},
    {.name = WITH_DEFAULTS("client|list"),
     .arity = -2,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "2.4.0",
     .complexity = "O(N), N connections",
     .summary = "Describes each connection in one line",
     .syntax = "[TYPE {NORMAL | MASTER | REPLICA | PUBSUB}] [ID {client-id...}]",
     .redis = HANDLER(.execute = cmd_client_list)},
    {.name = WITH_DEFAULTS("client|no-evict"),
     .arity = 3,
     .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "7.0.0",
     .complexity = "O(1)",
     .summary = "Protects the connection from being closed under memory pressure",
     .syntax = "{ON | OFF}",
     .redis = HANDLER(.execute = cmd_client_no_evict)},
    {.name = WITH_DEFAULTS("client|no-touch"),
     .arity = 3,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "7.2.0",
     .complexity = "O(1)",
     .summary = "Stops the connection's reads from updating the LRU and LFU data of keys",
     .syntax = "{ON | OFF}",
     .redis = HANDLER(.execute = cmd_client_no_touch)},
    {.name = WITH_DEFAULTS("client|reply"),
     .arity = 3,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "3.2.0",
     .complexity = "O(1)",
     .summary = "Turns replies to the connection on or off",
     .syntax = "{ON | OFF | SKIP}",
     .redis = HANDLER(.execute = cmd_client_reply)},
    {.name = WITH_DEFAULTS("client|setinfo"),
     .arity = 4,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "7.2.0",
     .complexity = "O(1)",
     .summary = "Sets the name or version of the client library",
     .syntax = "{LIB-NAME libname | LIB-VER libver}",
     .redis = HANDLER(.execute = cmd_client_setinfo, .id = REDIS_CLIENT_SETINFO)},
    {.name = WITH_DEFAULTS("client|setname"),
     .arity = 3,
     .flags = ROW_NOSCRIPT | ROW_ANY_TIME,
     .since = "2.6.9",
     .complexity = "O(1)",
     .summary = "Names the connection",
     .syntax = "connection-name",
     .redis = HANDLER(.execute = cmd_client_setname)},
};

const struct command_rows redis_client_rows = COMMAND_ROWS(rows);
