/*
 * An HTTP/1.1 connection on the etcd port. It carries one exchange at a time, and later requests
 * wait unread. A request can upgrade the connection to a WebSocket, after which no further requests
 * are accepted.
 */
#include "base/memory.h"
#include "etcd/gateway/exchange.h"
#include "etcd/gateway/gateway.h"
#include "etcd/maintenance/cluster.h"
#include "etcd/transport.h"
#include "server/connections/front.h"
#include "wire/http/http_server.h"
#include "wire/native_frames/frame_reader.h"

#include <stdlib.h>

enum {
    UNREAD_MAX = 64 * 1024,  /* With more, the server does not read. */
    UNSENT_MAX = 256 * 1024, /* With more, a call has no room. */
    LINGER_US = 1000 * 1000, /* how long to discard what a client sends after its last response */
};

struct gateway {
    struct client_connection *connection;
    struct http_server server;
    struct io_timer linger;

    bool has_request; /* The other fields are about it. */
    struct exchange exchange;
    struct websocket *websocket; /* NULL: the request has a body instead */
    struct buf text;             /* of the body, from the start of the next object on */
    bool has_head;               /* The status line and the headers are written. */
};

static struct gateway *gateway_of(const struct client_connection *connection)
{
    return connection->state;
}

/* ---- the response ---- */

/* The connection is open: its call is cancelled when it closes. */
static struct buf *out_of(const struct gateway *gateway)
{
    return send_buffer_begin(&gateway->connection->out);
}

static void put_status(const struct gateway *gateway, int status, struct buf *out)
{
    if (gateway->connection->console.is_active) {
        http_put_console_status(status, out);
    } else {
        http_put_status(status, NULL, out);
    }
    buf_print(out, "X-Content-Type-Options: nosniff\r\n%s",
              status == 426 ? "Sec-WebSocket-Version: 13\r\n" : "");
}

static void send_whole(void *context, int status, const char *type, struct slice body)
{
    struct gateway *gateway = context;
    struct buf *out = out_of(gateway);
    put_status(gateway, status, out);
    http_put_body(&gateway->server, type, body, out);
    connection_reply_end(gateway->connection);
}

static void send_chunk(void *context, struct slice json, bool)
{
    struct gateway *gateway = context;
    struct buf *out = out_of(gateway);
    if (!gateway->has_head) {
        gateway->has_head = true;
        put_status(gateway, 200, out);
        http_begin_chunks(&gateway->server, JSON_CONTENT_TYPE, out);
    }
    http_put_chunk(&gateway->server, json, out);
    connection_reply_end(gateway->connection);
}

/* An empty chunk ends the body. Closing without it tells the client of a failure. */
static void end_chunks(void *context, bool is_complete)
{
    struct gateway *gateway = context;
    if (is_complete) {
        send_chunk(gateway, slice_of(NULL, 0), true);
    } else {
        gateway->server.is_last = true;
        connection_mark_dirty(gateway->connection);
    }
}

static bool has_room(const void *context)
{
    const struct client_connection *connection = ((const struct gateway *)context)->connection;
    return send_buffer_size(&connection->out) < UNSENT_MAX;
}

static void resume(void *context)
{
    connection_mark_dirty(((struct gateway *)context)->connection);
}

static const struct carrier carrier = {
    .send_whole = send_whole,
    .send_chunk = send_chunk,
    .end_chunks = end_chunks,
    .has_room = has_room,
    .resume = resume,
};

/* ---- the head of a request ---- */

static void on_lingered(struct io_timer *timer)
{
    struct client_connection *connection = CONTAINER_OF(timer, struct gateway, linger)->connection;
    connection_end(connection);
}

static void linger(struct gateway *gateway)
{
    struct io *io = gateway->connection->front->io;
    io_timer_set(io, &gateway->linger, io_now_us(io) + LINGER_US);
}

/* Frees what the last request has left, and prepares for the next one. */
static void reset(struct gateway *gateway)
{
    exchange_done(&gateway->exchange);
    free(gateway->websocket);
    buf_done(&gateway->text);
    *gateway = (struct gateway){
        .connection = gateway->connection,
        .server = gateway->server,
        .linger = gateway->linger,
        .exchange = {.connection = gateway->connection,
                     .response = {.carrier = &carrier, .context = gateway}},
    };
}

static void refuse_with(struct gateway *gateway, int status, const char *sentence)
{
    http_server_abandon(&gateway->server);
    response_error(&gateway->exchange.response, status,
                   status == 503 ? CALL_UNAVAILABLE : CALL_INVALID_ARGUMENT, sentence);
    linger(gateway);
}

static void answer(struct gateway *gateway, struct http_request *request)
{
    request->websocket.is_wanted = request->websocket.is_wanted && request->method == HTTP_GET &&
                                   schema_route_at(request->path) != NULL;
    if (request->expects && !request->is_version_1_0) {
        buf_print(out_of(gateway), "HTTP/1.1 100 Continue\r\n\r\n");
        connection_reply_end(gateway->connection);
    }
    if (!exchange_admits(&gateway->exchange, request)) {
        return;
    }
    if (request->websocket.is_wanted) {
        gateway->websocket = websocket_accept(&gateway->exchange, request);
    } else {
        exchange_begin(&gateway->exchange, request);
    }
}

/* Returns false if the next request has not arrived, or has to wait. */
static bool begin_request(struct gateway *gateway)
{
    struct client_connection *connection = gateway->connection;
    struct http_request request;
    struct http_refusal refusal;
    if (!has_room(gateway)) {
        return false;
    }
    const int err = http_server_peek(&gateway->server, &request, &refusal);
    if (err == KV_ERR_MALFORMED) {
        refuse_with(gateway, refusal.status, refusal.sentence);
    }
    if (err != 0) {
        return false;
    }
    if (connection->spare != NULL && !gateway_is_probe(request.path)) {
        connection_end(connection); /* Clients take that as a reason to try another server. */
        return false;
    }
    if (connection->spare != NULL) {
        spare_note_probe(connection);
        gateway->server.is_last = true;
    }
    gateway->has_request = true;
    answer(gateway, &request);
    http_server_accept(&gateway->server, &request);
    return true;
}

/* ---- the body ---- */

static void take_text(struct gateway *gateway)
{
    buf_consume(&gateway->text, exchange_take(&gateway->exchange, buf_slice(&gateway->text)));
    buf_shrink(&gateway->text, 0);
}

/* Returns true when body and response have ended. */
static bool take_body(struct gateway *gateway)
{
    struct exchange *exchange = &gateway->exchange;
    http_server_read_body(&gateway->server, &gateway->text);
    if (gateway->server.body.state == HTTP_BODY_MALFORMED) {
        if (exchange->call != NULL) {
            etcd_call_finish(exchange->call, CALL_INVALID_ARGUMENT,
                             "the body has malformed chunks or an unsupported Transfer-Encoding");
        }
        linger(gateway);
        return false;
    }
    take_text(gateway);
    const bool has_ended = gateway->server.body.state == HTTP_BODY_ENDED;
    if (has_ended && !exchange->waits_for_room) {
        exchange_take_end(exchange, buf_slice(&gateway->text));
    }
    if (exchange->call == NULL && gateway->server.is_last && !has_ended) {
        linger(gateway);
    }
    return exchange->call == NULL && has_ended;
}

/* After its own Close frame, the server waits a moment for that of the client. */
static void take_frames(struct gateway *gateway)
{
    const bool is_open =
        websocket_take(gateway->websocket, &gateway->server.unread, &gateway->text);
    take_text(gateway);
    if (!is_open) {
        exchange_done(&gateway->exchange);
        connection_end(gateway->connection);
    } else if (gateway->exchange.call == NULL && !io_timer_is_set(&gateway->linger)) {
        linger(gateway);
    }
}

/* Continues as far as the bytes and the call allow. */
static void proceed(struct gateway *gateway)
{
    while (!gateway->connection->ended && !gateway->exchange.waits_for_room) {
        if (gateway->websocket != NULL) {
            take_frames(gateway);
            break;
        }
        if (io_timer_is_set(&gateway->linger)) {
            buf_clear(&gateway->server.unread);
            break;
        }
        if (!gateway->has_request) {
            if (!begin_request(gateway)) {
                break;
            }
        } else if (take_body(gateway)) {
            if (gateway->server.is_last) {
                connection_end(gateway->connection);
            }
            reset(gateway);
        } else {
            break;
        }
    }
    buf_shrink(&gateway->server.unread, 0);
}

/* ---- the protocol ---- */

static void open_state(struct client_connection *connection)
{
    struct gateway *gateway = memory_new(1, sizeof *gateway);
    gateway->connection = connection;
    io_timer_init(&gateway->linger, on_lingered);
    reset(gateway);
    connection->state = gateway;
}

static void lost(struct client_connection *connection)
{
    struct gateway *gateway = gateway_of(connection);
    io_timer_cancel(connection->front->io, &gateway->linger);
    exchange_done(&gateway->exchange);
}

static void close_state(struct client_connection *connection)
{
    struct gateway *gateway = gateway_of(connection);
    reset(gateway);
    buf_done(&gateway->server.unread);
    free(gateway);
}

static void refuse(struct client_connection *connection, const char *sentence)
{
    refuse_with(gateway_of(connection), 400, sentence);
}

static void turn_away(struct client_connection *connection, struct slice, const char *sentence)
{
    refuse_with(gateway_of(connection), 503, sentence);
}

static bool takes_more(const struct client_connection *connection)
{
    return gateway_of(connection)->server.unread.size < UNREAD_MAX;
}

static size_t partial_size(const struct client_connection *connection)
{
    return gateway_of(connection)->server.unread.size + gateway_of(connection)->text.size;
}

static size_t memory(const struct client_connection *connection)
{
    const struct gateway *gateway = gateway_of(connection);
    return gateway->server.unread.capacity + gateway->text.capacity +
           exchange_memory(&gateway->exchange);
}

static void shrink(struct client_connection *connection)
{
    struct gateway *gateway = gateway_of(connection);
    buf_shrink(&gateway->text, 0);
    buf_shrink(&gateway->exchange.response.part, 0);
    buf_shrink(&gateway->exchange.response.json, 0);
}

static int take(struct client_connection *connection, struct slice bytes)
{
    buf_append_slice(&gateway_of(connection)->server.unread, bytes);
    if (connection->front->memory->pressure == PRESSURE_CRITICAL) {
        return FRAME_READER_PAUSE;
    }
    proceed(gateway_of(connection));
    return takes_more(connection) && !calls_must_pause(connection) ? 0 : FRAME_READER_PAUSE;
}

/* A call has ended or has room again, or bytes were sent. */
static void flush(struct client_connection *connection)
{
    struct gateway *gateway = gateway_of(connection);
    const size_t kept = partial_size(connection);
    proceed(gateway);
    if (partial_size(connection) != kept) {
        node_wake(connection->front->node); /* for the requests that were submitted */
    }
    if (gateway->exchange.call != NULL && has_room(gateway)) {
        calls_note_room(connection->front);
    }
}

const struct protocol gateway_protocol = {
    .name = "http",
    .has_probes = true,
    .open = open_state,
    .close = close_state,
    .take = take,
    .refuse = refuse,
    .turn_away = turn_away,
    .reply = etcd_take_answer,
    .flush = flush,
    .lost = lost,
    .takes_more = takes_more,
    .partial_size = partial_size,
    .memory = memory,
    .shrink = shrink,
};
