/*
 * A connection of HTTP/1.1 at the etcd port. It has one request at a time, and later ones wait in
 * `unread`. The body is a JSON object for each message, and may go on while responses are sent.
 *
 *     head ─► body ─► objects ─► call ─► response ─► once body and response have ended: next head
 *
 * Web pages must not reach a server through the browser of somebody near it. So the server refuses
 * an unknown Host (http_host.h), and every request with an Origin, which browsers add to each POST.
 */
#include "base/memory.h"
#include "etcd/errors.h"
#include "front/etcd/cluster/ask_leader.h"
#include "front/etcd/gateway/gateway.h"
#include "front/etcd/gateway/pages.h"
#include "front/etcd/gateway/response.h"
#include "front/etcd/grpc/framing.h"
#include "front/etcd/services.h"
#include "front/etcd/transport.h"
#include "front/http/http_body.h"
#include "front/http/http_host.h"
#include "node/node.h"
#include "wire/frame_reader.h"

#include <stdlib.h>

enum {
    OBJECT_SIZE_MAX = 2 * CALL_MESSAGE_SIZE_MAX, /* bytes of JSON for one message */
    UNREAD_MAX = 64 * 1024,                      /* With more, the server does not read. */
    UNSENT_MAX = 256 * 1024,                     /* With more, a call has no room. */
    /* How long to discard what a client sends after a malformed request. The kernel would drop the
     * response if the connection were closed with unread bytes. */
    LINGER_US = 1000 * 1000,
};

struct gateway {
    struct client_connection *connection;
    struct buf unread;
    struct io_timer linger; /* set after a malformed request */

    bool has_request; /* The other fields are about it. */
    const struct schema_route *route;
    struct etcd_call *call; /* NULL: the response is complete */
    struct http_body body;
    struct buf text; /* of the body, from the start of the next object on */
    struct json_scan scan;
    bool has_message;
    bool has_last_message;
    bool waits_for_room;
    struct response response;
};

static struct gateway *gateway_of(const struct client_connection *connection)
{
    return connection->state;
}

/* ---- the transport of calls ---- */

static void send_begin(void *context, size_t size)
{
    response_begin_message(&((struct gateway *)context)->response, size);
}

static void send_more(void *context, struct slice piece)
{
    response_put(&((struct gateway *)context)->response, piece);
}

static void finish(void *context, unsigned code, const char *text)
{
    struct gateway *gateway = context;
    gateway->call = NULL;
    gateway->waits_for_room = false;
    response_finish(&gateway->response, code, text);
}

static bool has_room(const void *context)
{
    const struct client_connection *connection = ((const struct gateway *)context)->connection;
    return send_buffer_size(&connection->out) < UNSENT_MAX;
}

static void resume(void *context)
{
    struct gateway *gateway = context;
    gateway->waits_for_room = false;
    connection_mark_dirty(gateway->connection);
}

static const struct transport gateway_transport = {
    .send_begin = send_begin,
    .send_more = send_more,
    .finish = finish,
    .has_room = has_room,
    .resume = resume,
};

/* ---- the head of a request ---- */

static void on_lingered(struct io_timer *timer)
{
    struct client_connection *connection = CONTAINER_OF(timer, struct gateway, linger)->connection;
    connection_end(connection);
}

/* Nothing is known about the bytes that follow a malformed request. */
static void linger(struct gateway *gateway)
{
    struct io *io = gateway->connection->node->io;
    io_timer_set(io, &gateway->linger, io_now_us(io) + LINGER_US);
}

static void refuse_with(struct gateway *gateway, int status, const char *sentence)
{
    gateway->response = (struct response){.connection = gateway->connection, .is_last = true};
    response_error(&gateway->response, status, CALL_INVALID_ARGUMENT, sentence);
    linger(gateway);
}

static void open_call(struct gateway *gateway, const struct http_request *request)
{
    struct call_head head = {
        .method = etcd_method_named(slice_of_string(gateway->route->method)),
        .token = request->authorization,
        .needs_leader = request->needs_leader,
    };
    if (head.method == NULL) {
        response_finish(&gateway->response, CALL_UNIMPLEMENTED, "unknown method");
        return;
    }
    (void)grpc_parse_timeout(request->grpc_timeout, &head.timeout_us);
    gateway->response.fields = gateway->route->response;
    gateway->response.is_stream = head.method->returns_stream;
    gateway->call = call_open(gateway->connection, &head, &gateway_transport, gateway);
}

static void answer(struct gateway *gateway, const struct http_request *request)
{
    struct kvapp_node *node = gateway->connection->node;
    struct response *response = &gateway->response;
    struct http_page page;
    gateway->route = schema_route_at(request->path);
    if (request->host.size > 0 && !http_host_is_known(node, request->host)) {
        response_error(response, 421, CALL_PERMISSION_DENIED,
                       "this server does not know itself by the name in the Host header: use its "
                       "IP address or a name in its certificate, --bind, --listen or --cluster, or "
                       "add the name to --http-names");
    } else if (request->has_origin) {
        response_error(response, 403, CALL_PERMISSION_DENIED,
                       "this server takes no requests of web pages: leave out the Origin header");
    } else if (gateway->route != NULL && request->is_post) {
        open_call(gateway, request);
    } else if (gateway->route != NULL) {
        response_error(response, 405, CALL_UNIMPLEMENTED, "this path takes POST");
    } else if (gateway_page_write(node, request, &page)) {
        response_page(response, page.status, page.type, buf_slice(&page.body));
        buf_done(&page.body);
    } else {
        response_error(response, 404, CALL_NOT_FOUND,
                       "Not Found: this port has /version, /health, /livez, /readyz, /metrics and "
                       "paths such as /v3/kv/range");
    }
}

/* Returns false if the next request has not arrived, or has to wait. */
static bool begin_request(struct gateway *gateway)
{
    struct http_request request;
    struct http_refusal refusal;
    size_t size = 0;
    if (gateway->unread.size == 0 || !has_room(gateway)) {
        return false;
    }
    const int err = http_request_decode(buf_slice(&gateway->unread), &request, &size, &refusal);
    if (err == KV_ERR_MALFORMED) {
        refuse_with(gateway, refusal.status, refusal.sentence);
    }
    if (err != 0) {
        return false;
    }
    gateway->has_request = true;
    gateway->body = http_body_of(&request);
    gateway->response = (struct response){
        .connection = gateway->connection,
        .is_last = !request.is_persistent,
        .lacks_chunks = request.is_version_1_0,
        .lacks_body = request.method == HTTP_HEAD,
    };
    if (request.expects && !request.is_version_1_0) {
        response_continue(&gateway->response);
    }
    answer(gateway, &request);
    buf_consume(&gateway->unread, size);
    return true;
}

/* ---- the body ---- */

static void fail_as_too_large(struct gateway *gateway)
{
    etcd_call_finish(gateway->call, etcd_error_code(ETCD_ERR_REQUEST_TOO_LARGE),
                     etcd_error_text(ETCD_ERR_REQUEST_TOO_LARGE));
}

static void take_object(struct gateway *gateway, struct slice text)
{
    struct buf message = {0};
    char error[JSON_ERROR_SIZE];
    gateway->has_message = true;
    if (!json_to_message(text, gateway->route->request, &message, error)) {
        etcd_call_finish(gateway->call, CALL_INVALID_ARGUMENT, error);
    } else if (message.size > CALL_MESSAGE_SIZE_MAX) {
        fail_as_too_large(gateway);
    } else {
        call_take_message(gateway->call, buf_slice(&message));
    }
    buf_done(&message);
}

static void take_objects(struct gateway *gateway)
{
    size_t used = 0;
    while (gateway->call != NULL && used < gateway->text.size) {
        const struct slice rest = slice_of(gateway->text.data + used, gateway->text.size - used);
        gateway->waits_for_room = !call_takes_message(gateway->call);
        if (gateway->waits_for_room) {
            break;
        }
        if (!json_scan_object(&gateway->scan, rest)) {
            if (rest.size > OBJECT_SIZE_MAX) {
                fail_as_too_large(gateway);
            }
            break;
        }
        take_object(gateway, slice_of(rest.data, gateway->scan.at));
        used += gateway->scan.at;
        gateway->scan = (struct json_scan){0};
    }
    buf_consume(&gateway->text, gateway->call == NULL ? gateway->text.size : used);
    buf_shrink(&gateway->text, 0);
}

static void take_end(struct gateway *gateway)
{
    gateway->has_last_message = true;
    if (gateway->scan.depth > 0) {
        take_object(gateway, buf_slice(&gateway->text)); /* to say what is missing */
    } else if (!gateway->has_message && !gateway->call->method->takes_stream) {
        take_object(gateway, slice_of_string("{}"));
    }
    if (gateway->call != NULL) {
        call_take_end(gateway->call);
    }
}

/* Returns true when body and response have ended. */
static bool take_body(struct gateway *gateway)
{
    if (gateway->waits_for_room) {
        return false;
    }
    buf_consume(&gateway->unread,
                http_body_take(&gateway->body, buf_slice(&gateway->unread), &gateway->text));
    if (gateway->body.state == HTTP_BODY_MALFORMED) {
        gateway->response.is_last = true;
        if (gateway->call != NULL) {
            etcd_call_finish(gateway->call, CALL_INVALID_ARGUMENT,
                             "the body has malformed chunks, or another Transfer-Encoding");
        }
        linger(gateway);
        return false;
    }
    take_objects(gateway);
    const bool has_ended = gateway->body.state == HTTP_BODY_ENDED;
    if (gateway->call != NULL && has_ended && !gateway->waits_for_room &&
        !gateway->has_last_message) {
        take_end(gateway);
    }
    if (gateway->call == NULL && gateway->response.is_last && !has_ended) {
        linger(gateway);
    }
    return gateway->call == NULL && has_ended;
}

static void end_request(struct gateway *gateway)
{
    if (gateway->response.is_last) {
        connection_end(gateway->connection);
    }
    response_done(&gateway->response);
    buf_done(&gateway->text);
    *gateway = (struct gateway){
        .connection = gateway->connection, .unread = gateway->unread, .linger = gateway->linger};
}

/* Goes on as far as the bytes and the call allow. */
static void proceed(struct gateway *gateway)
{
    while (!gateway->connection->ended && !io_timer_is_set(&gateway->linger) &&
           (gateway->has_request || begin_request(gateway)) && take_body(gateway)) {
        end_request(gateway);
    }
    if (io_timer_is_set(&gateway->linger)) {
        buf_clear(&gateway->unread);
    }
    buf_shrink(&gateway->unread, 0);
}

/* ---- the protocol ---- */

static void open_state(struct client_connection *connection)
{
    struct gateway *gateway = memory_new(1, sizeof *gateway);
    gateway->connection = connection;
    io_timer_init(&gateway->linger, on_lingered);
    connection->state = gateway;
}

static void lost(struct client_connection *connection)
{
    struct gateway *gateway = gateway_of(connection);
    io_timer_cancel(connection->node->io, &gateway->linger);
    if (gateway->call != NULL) {
        call_cancel(gateway->call);
        gateway->call = NULL;
    }
}

static void close_state(struct client_connection *connection)
{
    struct gateway *gateway = gateway_of(connection);
    response_done(&gateway->response);
    buf_done(&gateway->text);
    buf_done(&gateway->unread);
    free(gateway);
}

static void refuse(struct client_connection *connection, const char *sentence)
{
    refuse_with(gateway_of(connection), 400, sentence);
}

static bool takes_more(const struct client_connection *connection)
{
    return gateway_of(connection)->unread.size < UNREAD_MAX;
}

static size_t partial_size(const struct client_connection *connection)
{
    return gateway_of(connection)->unread.size + gateway_of(connection)->text.size;
}

static size_t memory(const struct client_connection *connection)
{
    const struct gateway *gateway = gateway_of(connection);
    return gateway->unread.capacity + gateway->text.capacity + gateway->response.part.capacity +
           gateway->response.json.capacity;
}

static void shrink(struct client_connection *connection)
{
    struct gateway *gateway = gateway_of(connection);
    buf_shrink(&gateway->text, 0);
    buf_shrink(&gateway->response.part, 0);
    buf_shrink(&gateway->response.json, 0);
}

static int take(struct client_connection *connection, struct slice bytes)
{
    buf_append_slice(&gateway_of(connection)->unread, bytes);
    if (connection->node->clients.pressure == PRESSURE_CRITICAL) {
        return FRAME_READER_PAUSE;
    }
    proceed(gateway_of(connection));
    return takes_more(connection) && !node_is_busy(connection->node) ? 0 : FRAME_READER_PAUSE;
}

/* A call has ended or has room again, or bytes were sent. */
static void flush(struct client_connection *connection)
{
    struct gateway *gateway = gateway_of(connection);
    const size_t kept = partial_size(connection);
    proceed(gateway);
    if (partial_size(connection) != kept) {
        connection->node->shared.more_work = true; /* for the requests that were submitted */
    }
    if (gateway->call != NULL && has_room(gateway)) {
        calls_note_room(connection->node);
    }
}

const struct protocol gateway_protocol = {
    .open = open_state,
    .close = close_state,
    .take = take,
    .refuse = refuse,
    .reply = etcd_take_answer,
    .flush = flush,
    .lost = lost,
    .takes_more = takes_more,
    .partial_size = partial_size,
    .memory = memory,
    .shrink = shrink,
};
