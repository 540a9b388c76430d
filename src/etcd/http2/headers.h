/* The headers of an HTTP/2 request that matter to gRPC or to the gateway. */
#ifndef ETCD_HTTP2_HEADERS_H
#define ETCD_HTTP2_HEADERS_H

#include "base/bytes.h"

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

void http2_headers_clear(struct http2_headers *headers);
void http2_headers_add(struct http2_headers *headers, struct slice name, struct slice value);

/* Returns the last value of a header; empty if there is none. */
struct slice http2_header(const struct http2_headers *headers, enum http2_header header);
bool http2_header_is(const struct http2_headers *headers, enum http2_header header,
                     const char *text);
/* Returns the value of `first`, or if that is empty the value of `second`. */
struct slice http2_either_header(const struct http2_headers *headers, enum http2_header first,
                                 enum http2_header second);

#endif
