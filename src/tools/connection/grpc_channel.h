/* gRPC calls to etcd's API on a channel, one at a time. */
#ifndef TOOLS_CONNECTION_GRPC_CHANNEL_H
#define TOOLS_CONNECTION_GRPC_CHANNEL_H

#include "etcd/grpc/grpc_client.h"
#include "tools/connection/channel.h"

enum grpc_outcome {
    GRPC_CALL_OK,
    GRPC_CALL_FAILED,    /* See `client.code` and `client.error`. */
    GRPC_CALL_LOST,      /* The channel has failed. */
    GRPC_CALL_MALFORMED, /* The server does not speak HTTP/2. */
};

/* A zeroed struct is closed. */
struct grpc_channel {
    struct channel channel;
    struct grpc_client client;
    struct buf token;      /* of the login; empty: none */
    struct slice response; /* valid until the next call; empty after a failure */
};

/* Call this for each new connection. `address` must outlive the connection. */
void grpc_reset(struct grpc_channel *grpc, const char *address);
void grpc_close(struct grpc_channel *grpc);

/* Waits for the server's SETTINGS. Calls do not require this. */
enum grpc_outcome grpc_await_greeting(struct grpc_channel *grpc);

/* Gets the token for later calls. Also succeeds if the server has no authentication. */
enum grpc_outcome grpc_log_in(struct grpc_channel *grpc, const char *user, const char *password);

/* Makes a unary call of a method such as "KV/Range". */
enum grpc_outcome grpc_call(struct grpc_channel *grpc, const char *method, struct slice message);

/* Takes the next response of a stream that grpc_client_start has opened, or an empty one if none
 * has arrived. With `waits`, blocks for up to a fraction of a second. */
enum grpc_outcome grpc_receive(struct grpc_channel *grpc, bool waits);

#endif
