/*
 * The client side of a gRPC connection to etcd's API, with one call at a time. It does no I/O: the
 * owner moves bytes with grpc_client_exchange. Flow control bounds the buffered messages, as long
 * as the owner exchanges only while it waits for a message.
 */
#ifndef ETCD_GRPC_GRPC_CLIENT_H
#define ETCD_GRPC_GRPC_CLIENT_H

#include "base/bytes.h"

enum grpc_code {
    GRPC_OK = 0,
    GRPC_UNKNOWN = 2,
    GRPC_DEADLINE_EXCEEDED = 4,
    GRPC_PERMISSION_DENIED = 7,
    GRPC_RESOURCE_EXHAUSTED = 8,
    GRPC_INTERNAL = 13,
    GRPC_UNAVAILABLE = 14,
    GRPC_UNAUTHENTICATED = 16,
};

struct grpc_request {
    const char *method; /* such as "KV/Range" */
    struct slice token; /* may be empty */
    struct slice message;
    bool is_stream; /* The request stays open, and the call ends if the server loses its leader. */
};

struct grpc_client {
    bool is_greeted; /* The server's SETTINGS have arrived. */
    bool has_ended;  /* the current call, or the connection */
    uint64_t code;   /* once it has ended: an enum grpc_code, or any other status */
    char error[400]; /* the text for that code, without control characters */

    struct nghttp2_session *session;
    const char *address;
    bool uses_tls;
    int32_t stream;
    bool is_stream;
    struct buf request;
    size_t sent;
    struct buf body;
    size_t taken;
};

/* Call this for each new connection. The struct must not move, and `address` must outlive it. */
void grpc_client_init(struct grpc_client *client, const char *address, bool uses_tls);
/* Also accepts a zeroed struct, and leaves one. */
void grpc_client_done(struct grpc_client *client);

/* Starts a call, and copies the request. The previous call must have ended. */
void grpc_client_start(struct grpc_client *client, const struct grpc_request *request);

/* Consumes `in`, and appends the bytes to send to `out`. Returns false unless the server speaks
 * HTTP/2. */
bool grpc_client_exchange(struct grpc_client *client, struct buf *in, struct buf *out);

/* Takes the next response, if it has arrived. It is valid until the next exchange or call. */
bool grpc_client_next(struct grpc_client *client, struct slice *ret_message);

/* Takes the only response of a call that has ended. If there is none, `code` is not GRPC_OK. */
bool grpc_client_response(struct grpc_client *client, struct slice *ret_message);

/* Ends the call with an error, which may quote the server. */
void grpc_client_fail(struct grpc_client *client, enum grpc_code code, struct slice text);

#endif
