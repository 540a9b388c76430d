#include "etcd/gateway/exchange.h"

#include "etcd/gateway/gateway.h"
#include "etcd/grpc/grpc.h"
#include "etcd/services.h"
#include "etcd/transport.h"
#include "server/http_port/http_host.h"

#include <strings.h>

enum { JSON_BYTES_PER_BYTE = 2 }; /* of a message, at most */

/* ---- the transport of calls ---- */

static void send_begin(void *context, size_t size)
{
    struct exchange *exchange = context;
    struct response *response = &exchange->response;
    const char *refusal = response->carrier->refuses == NULL
                              ? NULL
                              : response->carrier->refuses(response->context, size);
    if (refusal != NULL) {
        etcd_call_finish(exchange->call, CALL_UNAVAILABLE, refusal);
    } else {
        response_begin_message(response, size);
    }
}

static void send_more(void *context, struct slice piece)
{
    response_put(&((struct exchange *)context)->response, piece);
}

static void finish(void *context, unsigned code, const char *text)
{
    struct exchange *exchange = context;
    exchange->call = NULL;
    exchange->waits_for_room = false;
    response_finish(&exchange->response, code, text);
    response_done(&exchange->response);
}

static bool has_room(const void *context)
{
    const struct response *response = &((const struct exchange *)context)->response;
    return response->carrier->has_room(response->context);
}

static void resume(void *context)
{
    struct exchange *exchange = context;
    exchange->waits_for_room = false;
    exchange->response.carrier->resume(exchange->response.context);
}

static const struct transport transport = {
    .send_begin = send_begin,
    .send_more = send_more,
    .finish = finish,
    .has_room = has_room,
    .resume = resume,
};

void exchange_done(struct exchange *exchange)
{
    if (exchange->call != NULL) {
        call_cancel(exchange->call);
        exchange->call = NULL;
    }
    response_done(&exchange->response);
}

size_t exchange_memory(const struct exchange *exchange)
{
    return exchange->response.part.capacity + exchange->response.json.capacity;
}

/* ---- the head ---- */

/* WebSocket libraries send the server's own address as the Origin. That is safe to accept, since
 * this port serves no web page. */
static bool is_own_origin(const struct http_request *request)
{
    const struct slice origin = request->origin;
    const struct slice host = request->host;
    const size_t size = strlen("://") + host.size;
    if (!request->websocket.is_wanted || host.size == 0 || origin.size < size) {
        return false;
    }
    const char *end = (const char *)origin.data + origin.size;
    return memcmp(end - size, "://", strlen("://")) == 0 &&
           strncasecmp(end - host.size, (const char *)host.data, host.size) == 0;
}

bool exchange_admits(struct exchange *exchange, const struct http_request *request)
{
    struct response *response = &exchange->response;
    if (request->host.size > 0 && !http_host_is_known(exchange->connection->front, request->host)) {
        response_error(
            response, 421, CALL_PERMISSION_DENIED,
            "the name in the Host header is not allowed: use the server's IP address or a name in "
            "its certificate, --bind, --listen or --cluster, or add the name to --http-names");
        return false;
    }
    if (request->has_origin && !is_own_origin(request)) {
        response_error(response, 403, CALL_PERMISSION_DENIED,
                       "requests from web pages are not allowed: omit the Origin header");
        return false;
    }
    return true;
}

static struct slice token_of(const struct http_request *request)
{
    if (request->token.size > 0) {
        return request->token;
    }
    if (request->authorization.size > 0 || !request->websocket.is_wanted) {
        return request->authorization;
    }
    return request->websocket.bearer.size > 0 ? request->websocket.bearer
                                              : request->websocket.cookie;
}

static void open_call(struct exchange *exchange, const struct http_request *request)
{
    struct call_head head = {
        .method = etcd_method_named(slice_of_string(exchange->route->method)),
        .token = token_of(request),
        .needs_leader = request->needs_leader,
        .is_json = true,
    };
    if (head.method == NULL) {
        response_finish(&exchange->response, CALL_UNIMPLEMENTED, "unknown method");
        return;
    }
    (void)grpc_parse_timeout(request->grpc_timeout, &head.timeout_us);
    exchange->response.fields = exchange->route->response;
    exchange->response.is_stream = head.method->returns_stream;
    exchange->call = call_open(exchange->connection, &head, &transport, exchange);
}

void exchange_begin(struct exchange *exchange, const struct http_request *request)
{
    struct response *response = &exchange->response;
    struct http_page page;
    exchange->route = schema_route_at(request->path);
    if (exchange->route != NULL && (request->is_post || request->websocket.is_wanted)) {
        open_call(exchange, request);
    } else if (exchange->route != NULL) {
        response_error(response, 405, CALL_UNIMPLEMENTED, "this path requires POST");
    } else if (gateway_page_write(exchange->connection, request, &page)) {
        response->carrier->send_whole(response->context, page.status, page.type,
                                      buf_slice(&page.body));
        buf_done(&page.body);
    } else {
        response_error(response, 404, CALL_NOT_FOUND,
                       "Not Found: this port serves /version, /health, /livez, /readyz, /metrics "
                       "and paths such as /v3/kv/range");
    }
}

/* ---- the body ---- */

static void take_object(struct exchange *exchange, struct slice text)
{
    struct buf message = {0};
    char error[JSON_ERROR_SIZE];
    exchange->has_message = true;
    if (!json_to_message(text, exchange->route->request, &message, error)) {
        etcd_call_finish(exchange->call, CALL_INVALID_ARGUMENT, error);
    } else if (message.size > call_message_size_max(exchange->connection->front)) {
        (void)etcd_fail(exchange->call, ETCD_ERR_REQUEST_TOO_LARGE);
    } else {
        call_take_message(exchange->call, buf_slice(&message));
    }
    buf_done(&message);
}

size_t exchange_take(struct exchange *exchange, struct slice text)
{
    size_t used = 0;
    while (exchange->call != NULL && used < text.size) {
        const struct slice rest = slice_after(text, used);
        exchange->waits_for_room = !call_takes_message(exchange->call);
        if (exchange->waits_for_room) {
            break;
        }
        if (!json_scan_object(&exchange->scan, rest)) {
            if (rest.size >
                JSON_BYTES_PER_BYTE * call_message_size_max(exchange->connection->front)) {
                (void)etcd_fail(exchange->call, ETCD_ERR_REQUEST_TOO_LARGE);
            }
            break;
        }
        take_object(exchange, slice_of(rest.data, exchange->scan.at));
        used += exchange->scan.at;
        exchange->scan = (struct json_scan){0};
    }
    return exchange->call == NULL ? text.size : used;
}

void exchange_take_end(struct exchange *exchange, struct slice rest)
{
    if (exchange->call == NULL || exchange->has_last_message) {
        return;
    }
    exchange->has_last_message = true;
    if (exchange->scan.depth > 0) {
        take_object(exchange, rest); /* to say what is missing */
    } else if (!exchange->has_message && !exchange->call->method->takes_stream) {
        take_object(exchange, slice_of_string("{}"));
    }
    if (exchange->call != NULL) {
        call_take_end(exchange->call);
    }
}
