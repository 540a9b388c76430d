/* HTTP/2 connections. Each stream is a gRPC call or a request to the gateway. */
#ifndef ETCD_HTTP2_HTTP2_H
#define ETCD_HTTP2_HTTP2_H

#include "server/connections/connections.h"

extern const struct protocol http2_protocol;

/* Tells every client to begin its next calls at another server (GOAWAY). */
void http2_send_away(struct front *front);

/* ---- the headers of a request that matter to gRPC or to the gateway ---- */

enum { HTTP2_HEADERS_SIZE_MAX = 16 * 1024 };

enum http2_header {
    HEADER_METHOD,
    HEADER_PATH,
    HEADER_AUTHORITY,
    HEADER_CONTENT_TYPE,
    HEADER_GRPC_TIMEOUT,
    HEADER_GRPC_ENCODING,
    HEADER_TOKEN,
    HEADER_HAS_LEADER,
    HEADER_AUTHORIZATION,
    HEADER_CONTENT_LENGTH,
    HEADER_HOST,
    HEADER_ORIGIN,
    HEADER_GATEWAY_TOKEN,
    HEADER_GATEWAY_AUTHORIZATION,
    HEADER_GATEWAY_HAS_LEADER,
    HTTP2_HEADERS,
};

/* A zeroed struct is empty. */
struct http2_headers {
    struct buf bytes;
    struct {
        uint16_t at;
        uint16_t size;
        bool is_present;
    } values[HTTP2_HEADERS];
    size_t size; /* of all headers; those beyond HTTP2_HEADERS_SIZE_MAX are dropped */
};

/* Returns the last value of a header; empty if there is none. */
struct slice http2_header(const struct http2_headers *headers, enum http2_header header);
bool http2_header_is(const struct http2_headers *headers, enum http2_header header,
                     const char *text);
/* Returns the value of `first`, or if that is empty the value of `second`. */
struct slice http2_either_header(const struct http2_headers *headers, enum http2_header first,
                                 enum http2_header second);

/* ---- etcd/grpc.c: gRPC calls, each on its own stream ---- */

struct http2_streams;

/* Creates the stream `id`, and opens its call or refuses it. */
void grpc_begin_call(struct http2_streams *streams, int32_t id,
                     const struct http2_headers *headers);

/* Whether the path is that of a health check. */
bool grpc_is_probe(struct slice path);

#endif
