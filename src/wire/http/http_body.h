/* The body of an HTTP/1.1 request, of known size or in chunks, as it arrives. It has no sockets. */
#ifndef WIRE_HTTP_HTTP_BODY_H
#define WIRE_HTTP_HTTP_BODY_H

#include "wire/http/http_request.h"

enum http_body_state {
    HTTP_BODY_ENDED,
    HTTP_BODY_BYTES,     /* of the whole body, or of a chunk */
    HTTP_BODY_CHUNK_END, /* the empty line after the bytes of a chunk */
    HTTP_BODY_CHUNK_SIZE,
    HTTP_BODY_TRAILERS,
    HTTP_BODY_MALFORMED,
};

struct http_body {
    enum http_body_state state;
    bool is_chunked;
    uint64_t left; /* in HTTP_BODY_BYTES */
};

struct http_body http_body_of(const struct http_request *request);

/* Decodes `bytes` and appends the content to `out`, unless that is NULL. Returns the number of
 * bytes consumed, which excludes an incomplete line and anything after the body. */
size_t http_body_take(struct http_body *body, struct slice bytes, struct buf *out);

#endif
