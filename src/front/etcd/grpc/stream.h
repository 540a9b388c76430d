/* One stream of HTTP/2, which carries one call. Only connection.c uses this. */
#ifndef FRONT_ETCD_GRPC_STREAM_H
#define FRONT_ETCD_GRPC_STREAM_H

#include "front/etcd/transport.h"

#include <nghttp2/nghttp2.h>

struct grpc_stream;

/* The streams of one connection. */
struct grpc_streams {
    struct client_connection *connection;
    nghttp2_session *session;
    struct list all;
    struct list ready;     /* streams with news for the client, which nghttp2 has not heard */
    struct list receiving; /* streams that keep bytes of the client, the oldest first */
    size_t kept;           /* the sum of these bytes */
    size_t unsent;         /* bytes of messages that nghttp2 has not taken yet */
};

void grpc_streams_init(struct grpc_streams *streams, struct client_connection *connection);
/* Hands the news of all streams to nghttp2. Call it before asking nghttp2 for bytes to send. */
void grpc_streams_submit(struct grpc_streams *streams);
/* Frees all streams. Afterwards the session must not receive or send. */
void grpc_streams_close(struct grpc_streams *streams);

/* The stream becomes the user data of nghttp2's stream. One of the next two functions follows. */
struct grpc_stream *grpc_stream_new(struct grpc_streams *streams, int32_t id);
void grpc_stream_open_call(struct grpc_stream *stream, const struct call_head *head);
void grpc_stream_refuse(struct grpc_stream *stream, unsigned code, const char *text);

/* Takes bytes of the request's body. */
void grpc_stream_receive(struct grpc_stream *stream, struct slice bytes);
/* The request's body has ended. */
void grpc_stream_receive_end(struct grpc_stream *stream);
/* Cancels the call, unless it is over. */
void grpc_stream_free(struct grpc_stream *stream);

#endif
