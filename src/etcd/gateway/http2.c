/* Carries an exchange on an HTTP/2 stream. */
#include "etcd/http2/http2.h"
#include "base/memory.h"
#include "etcd/gateway/exchange.h"
#include "etcd/gateway/gateway.h"
#include "etcd/http2/stream.h"
#include "etcd/submit.h"

#include <stdlib.h>

struct gateway_stream {
    struct http2_stream http2;
    struct exchange exchange;
    bool lacks_body; /* The request is HEAD. */
    int status;
    const char *type;
};

static struct gateway_stream *gateway_of(const struct http2_stream *http2)
{
    return CONTAINER_OF(http2, struct gateway_stream, http2);
}

/* ---- the response ---- */

static void send_whole(void *context, int status, const char *type, struct slice body)
{
    struct gateway_stream *stream = context;
    stream->status = status;
    stream->type = type;
    if (!stream->lacks_body) {
        http2_stream_append(&stream->http2, body);
    }
    http2_stream_finish(&stream->http2);
}

static void send_chunk(void *context, struct slice json, bool ends_message)
{
    struct gateway_stream *stream = context;
    stream->http2.is_in_message = !ends_message;
    http2_stream_append(&stream->http2, json);
}

static void end_chunks(void *context, bool is_complete)
{
    struct gateway_stream *stream = context;
    if (is_complete) {
        http2_stream_finish(&stream->http2);
    } else {
        http2_stream_reset(&stream->http2);
    }
}

static bool has_room(const void *context)
{
    return http2_stream_has_room(&((const struct gateway_stream *)context)->http2);
}

static void resume(void *context)
{
    http2_stream_resume(&((struct gateway_stream *)context)->http2);
}

static const char *refuses(const void *context, size_t size)
{
    return http2_stream_refuses(&((const struct gateway_stream *)context)->http2, size);
}

static const struct carrier carrier = {
    .send_whole = send_whole,
    .send_chunk = send_chunk,
    .end_chunks = end_chunks,
    .has_room = has_room,
    .resume = resume,
    .refuses = refuses,
};

static void put_fields(const struct http2_stream *http2, struct http2_fields *fields)
{
    const struct gateway_stream *stream = gateway_of(http2);
    http2_fields_add_number(fields, ":status", (unsigned)stream->status);
    http2_fields_add(fields, "content-type", slice_of_string(stream->type));
    http2_fields_add(fields, "x-content-type-options", slice_of_string("nosniff"));
    fields->header_count = fields->count;
}

/* ---- the request ---- */

static size_t take(struct http2_stream *http2, struct slice bytes)
{
    struct exchange *exchange = &gateway_of(http2)->exchange;
    const size_t used = exchange_take(exchange, bytes);
    http2->waits_for_room = exchange->waits_for_room;
    return used;
}

static void take_end(struct http2_stream *http2, struct slice rest)
{
    exchange_take_end(&gateway_of(http2)->exchange, rest);
}

static void overflow(struct http2_stream *http2)
{
    (void)etcd_fail(gateway_of(http2)->exchange.call, ETCD_ERR_TOO_MANY_REQUESTS);
}

static void free_stream(struct http2_stream *http2)
{
    exchange_done(&gateway_of(http2)->exchange);
    free(gateway_of(http2));
}

static const struct http2_owner owner = {
    .take = take,
    .take_end = take_end,
    .overflow = overflow,
    .put_fields = put_fields,
    .free = free_stream,
};

static struct http_request request_of(const struct http2_headers *headers)
{
    struct http_request request = {
        .path = http2_header(headers, HEADER_PATH),
        .host = http2_either_header(headers, HEADER_AUTHORITY, HEADER_HOST),
        .authorization = http2_header(headers, HEADER_AUTHORIZATION),
        .is_post = http2_header_is(headers, HEADER_METHOD, "POST"),
        .has_origin = headers->values[HEADER_ORIGIN].is_present,
        .needs_leader = http2_header_is(headers, HEADER_GATEWAY_HAS_LEADER, "true"),
        .grpc_timeout = http2_header(headers, HEADER_GRPC_TIMEOUT),
        .token = http2_either_header(headers, HEADER_GATEWAY_TOKEN, HEADER_GATEWAY_AUTHORIZATION),
    };
    const uint8_t *mark = memchr(request.path.data, '?', request.path.size);
    if (mark != NULL) {
        const size_t size = (size_t)(mark - request.path.data);
        request.query = slice_of(mark + 1, request.path.size - size - 1);
        request.path.size = size;
    }
    return request;
}

void gateway_begin_stream(struct http2_streams *streams, int32_t id,
                          const struct http2_headers *headers)
{
    struct gateway_stream *stream = memory_new(1, sizeof *stream);
    struct exchange *exchange = &stream->exchange;
    const struct http_request request = request_of(headers);
    http2_stream_init(&stream->http2, streams, id, &owner);
    *exchange = (struct exchange){.connection = streams->connection,
                                  .response = {.carrier = &carrier, .context = stream}};
    stream->lacks_body = http2_header_is(headers, HEADER_METHOD, "HEAD");
    stream->http2.is_request_first = headers->values[HEADER_CONTENT_LENGTH].is_present;
    stream->status = 200;
    stream->type = JSON_CONTENT_TYPE;
    if (!streams->connection->is_at_etcd_port) {
        response_error(&exchange->response, 415, CALL_INVALID_ARGUMENT,
                       "this port accepts only application/grpc over HTTP/2: the JSON gateway and "
                       "the health endpoints are on --etcd-port");
    } else if (headers->size > HTTP2_HEADERS_SIZE_MAX) {
        response_error(&exchange->response, 431, CALL_INVALID_ARGUMENT,
                       "the headers exceed 16 KiB");
    } else if (exchange_admits(exchange, &request)) {
        exchange_begin(exchange, &request);
    }
}
