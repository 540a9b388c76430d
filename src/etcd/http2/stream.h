/*
 * One HTTP/2 stream: the bytes of a request and of its response, with flow control. Its owner,
 * which is gRPC or the gateway, interprets the bytes, and embeds the struct.
 */
#ifndef ETCD_HTTP2_STREAM_H
#define ETCD_HTTP2_STREAM_H

#include "base/bytes.h"
#include "base/list.h"

#include <nghttp2/nghttp2.h>

struct client_connection;
struct http2_stream;

/* The streams of one connection. */
struct http2_streams {
    struct client_connection *connection;
    nghttp2_session *session;
    struct list all;
    struct list ready;     /* streams with output that nghttp2 does not know about yet */
    struct list receiving; /* streams with buffered input, the oldest first */
    size_t kept;           /* the sum of these bytes */
    size_t held;           /* bytes of responses that owners have not appended yet */
    size_t unsent;         /* bytes of responses that nghttp2 has not taken yet */
};

enum { HTTP2_FIELDS_MAX = 5 };

/* The fields of a response: its headers, then its trailers. */
struct http2_fields {
    nghttp2_nv at[HTTP2_FIELDS_MAX];
    size_t count;
    size_t header_count;
    char digits[24]; /* room for the value of one field */
};

/* `name` must be a literal. */
void http2_fields_add(struct http2_fields *fields, const char *name, struct slice value);
void http2_fields_add_number(struct http2_fields *fields, const char *name, unsigned number);

/* The owner's callbacks. After http2_stream_finish, only the last two are called. */
struct http2_owner {
    /* Consumes the complete messages at the start of the bytes, and returns their size. Sets
     * `waits_for_room` if the next message has to wait for http2_stream_resume. */
    size_t (*take)(struct http2_stream *stream, struct slice bytes);
    /* Called at the end of the request. `rest` is the unconsumed input. */
    void (*take_end)(struct http2_stream *stream, struct slice rest);
    /* Fails the request, because its connection keeps too many bytes. */
    void (*overflow)(struct http2_stream *stream);
    /* Adds the response's fields. Trailers only count once the stream is finished. */
    void (*put_fields)(const struct http2_stream *stream, struct http2_fields *fields);
    /* Cancels the call, unless it is over, and frees the struct that embeds the stream. */
    void (*free)(struct http2_stream *stream);
};

struct http2_stream {
    struct http2_streams *streams;
    const struct http2_owner *owner;
    int32_t id;
    struct list link;      /* in streams->all */
    struct list ready;     /* in streams->ready */
    struct list receiving; /* in streams->receiving */

    struct buf in;
    size_t unacknowledged; /* received bytes for which no window update was sent */
    bool waits_for_room;
    bool has_body_ended;
    /* Set by the owner: a finished response waits for the end of the request. Clients such as curl
     * lose an error that arrives while they send. */
    bool is_request_first;

    struct buf out;
    size_t out_taken;   /* bytes of `out` that nghttp2 has taken */
    bool is_in_message; /* Set by the owner: more bytes follow soon, so `out` stays allocated. */
    bool has_headers;   /* nghttp2 has got the headers of the response. */
    bool is_finished;
};

/* ---- for the connection ---- */

void http2_streams_init(struct http2_streams *streams, struct client_connection *connection);
/* Submits the pending output of all streams to nghttp2. Call it before asking nghttp2 for bytes to
 * send. */
void http2_streams_submit(struct http2_streams *streams);
/* Frees all streams. Afterwards the session must not receive or send. */
void http2_streams_close(struct http2_streams *streams);

/* Takes bytes of the request's body. */
void http2_stream_receive(struct http2_stream *stream, struct slice bytes);
void http2_stream_receive_end(struct http2_stream *stream);
void http2_stream_free(struct http2_stream *stream);

/* ---- for owners ---- */

/* Takes a zeroed stream, which becomes the user data of nghttp2's stream. */
void http2_stream_init(struct http2_stream *stream, struct http2_streams *streams, int32_t id,
                       const struct http2_owner *owner);
void http2_stream_resume(struct http2_stream *stream);

/* Whether the stream's send buffer has room. */
bool http2_stream_has_room(const struct http2_stream *stream);
/* Returns NULL if a message of this size may be sent even without room, or else why not. */
const char *http2_stream_refuses(const struct http2_stream *stream, size_t size);
/* Prepares for a message of this size, which is appended in chunks. */
void http2_stream_reserve(struct http2_stream *stream, size_t size);
void http2_stream_append(struct http2_stream *stream, struct slice bytes);
/* Removes the last bytes that were appended, unless some of them were sent. */
void http2_stream_retract(struct http2_stream *stream, size_t size);
/* Ends the response after the appended bytes. The rest of the request is discarded. */
void http2_stream_finish(struct http2_stream *stream);
/* Ends the response with an HTTP/2 error, which tells the client that the body is incomplete. */
void http2_stream_reset(struct http2_stream *stream);

#endif
