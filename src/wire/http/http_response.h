/* An incremental parser for HTTP/1.1 responses. It does no I/O. */
#ifndef WIRE_HTTP_HTTP_RESPONSE_H
#define WIRE_HTTP_HTTP_RESPONSE_H

#include "base/bytes.h"

#include <time.h>

enum http_response_state {
    RESPONSE_STATUS,
    RESPONSE_HEADERS,
    RESPONSE_BODY,
    RESPONSE_CHUNK_SIZE,
    RESPONSE_CHUNK,
    RESPONSE_CHUNK_END,
    RESPONSE_COMPLETE,
    RESPONSE_MALFORMED,
};

enum { HTTP_ETAG_SIZE = 128 };

/* A zeroed struct is ready to parse a response. */
struct http_response {
    bool is_for_connect; /* The caller sets it: the response ends with its headers. */
    enum http_response_state state;
    unsigned status;
    uint64_t size;        /* of the body, set after the headers; UINT64_MAX: unknown */
    uint64_t range_start; /* from Content-Range */
    uint64_t range_total; /* the size of the whole resource; 0: unknown */
    char etag[HTTP_ETAG_SIZE];
    char region[64]; /* where the bucket is, if the server says so */
    char retry_after[32];
    char date[32];
    bool is_delete_marker; /* A versioned bucket has only hidden the object. */
    bool is_chunked;
    uint64_t left;   /* bytes of the body or of the chunk */
    struct buf line; /* the incomplete one */
};

/* Consumes `bytes` through the next chunk of the body, and returns that chunk. Returns an empty
 * slice when the bytes are used up, and once the response is complete or malformed. */
struct slice http_response_next(struct http_response *response, struct reader *bytes);

/* The server has closed the connection in an orderly way, which ends a body without a size. */
void http_response_close(struct http_response *response);

/* Returns the seconds that Retry-After asks for, as a number or a date; 0: it has neither. `now`
 * is used only if the server has not sent its own time. */
uint64_t http_response_retry_after_s(const struct http_response *response, time_t now);

void http_response_done(struct http_response *response);

#endif
