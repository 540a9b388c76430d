/*
 * The server's side of an HTTP/1 connection, without its socket. The caller appends received bytes
 * to `unread`, sends what the functions append to `out`, and owns all timers.
 *
 *     peek ─► accept ─► read_body ─► peek ...
 *      │                    └─► closing, after the last request
 *      └─► abandon: closing, and everything that arrives is discarded
 *
 * A response is http_put_status, the caller's own headers, and then a whole body or chunks. It may
 * begin as soon as its request was peeked.
 *
 * Keep reading for a moment before closing a connection whose body has not ended. If a socket is
 * closed with unread bytes, the kernel drops a response that the client has not read yet.
 */
#ifndef WIRE_HTTP_HTTP_SERVER_H
#define WIRE_HTTP_HTTP_SERVER_H

#include "wire/http/http_request.h"

#include <stdint.h>

/* A zeroed struct is a new connection. The caller frees `unread`. */
struct http_server {
    struct buf unread;
    size_t head_size; /* of a request that was peeked and not accepted yet; else 0 */
    struct http_body body;
    bool is_last;      /* The connection closes after the response. The caller may set this. */
    bool lacks_chunks; /* The client speaks HTTP/1.0. */
    bool lacks_body;   /* The request is HEAD. */
};

/* Decodes the next request and leaves it in `unread`, so a request that has to wait can be peeked
 * again. Returns what http_request_decode returns. A malformed request abandons the connection. */
int http_server_peek(struct http_server *server, struct http_request *ret_request,
                     struct http_refusal *ret_refusal);

/* Consumes the head of the peeked request, which invalidates the request's slices. */
void http_server_accept(struct http_server *server, const struct http_request *request);

/* Appends what has arrived of the body to `out`, or discards it if `out` is NULL. */
void http_server_read_body(struct http_server *server, struct buf *out);

/* Gives up on finding the next request: the body counts as malformed, and never ends. */
void http_server_abandon(struct http_server *server);

/* Whether the connection takes no further request. */
bool http_server_is_closing(const struct http_server *server);

/* Begins a response. With NULL, the reason phrase is the usual one. */
void http_put_status(int status, const char *reason, struct buf *out);
/* The same for the console, which reads the status from the header Kvapp-Status. That also tells
 * this server's responses from a proxy's error pages. The status line never has 401, because the
 * browser would then forget its password for a proxy that has basic authentication of its own. */
void http_put_console_status(int status, struct buf *out);
void http_put_date(uint64_t wall_ms, struct buf *out);

/* Ends the headers, and appends the body unless the request is HEAD. */
void http_put_body(const struct http_server *server, const char *type, struct slice body,
                   struct buf *out);
/* The same for a server that closes each connection after one response, whatever was asked. */
void http_put_last_body(const char *type, struct slice body, struct buf *out);

/* Ends the headers of a body of unknown size. An empty chunk ends that body; with HTTP/1.0, closing
 * the connection does. */
void http_begin_chunks(struct http_server *server, const char *type, struct buf *out);
void http_put_chunk(const struct http_server *server, struct slice bytes, struct buf *out);

/* ---- ports ---- */

/* Browsers block the ports of some other protocols. One of these is 10080, a server's default HTTP
 * port. */

bool browsers_refuse_port(uint32_t port);

#endif
