/* Blocking gRPC calls on a channel. A function that returns false has stored a grpc_failure. */
#ifndef TOOLS_MIGRATE_ETCD_GRPC_CHANNEL_H
#define TOOLS_MIGRATE_ETCD_GRPC_CHANNEL_H

#include "protocol/grpc/grpc_client.h"
#include "tools/migrate/channel.h"

struct grpc_peer {
    struct io *io;
    const struct io_tls *tls; /* NULL: plain TCP */
    const char *address;
    uint32_t timeout_ms;
};

struct grpc_failure {
    char text[640];
    bool is_temporary; /* A new connection may succeed. */
};

/* A zeroed struct is closed. */
struct grpc_channel {
    struct channel channel;
    struct grpc_client client;
    struct grpc_failure *failure;
};

/* Closes the previous connection. This and all later failures are stored in `failure`. */
bool grpc_connect(struct grpc_channel *grpc, const struct grpc_peer *peer,
                  struct grpc_failure *failure);
void grpc_close(struct grpc_channel *grpc);

/* Makes a unary call, and overwrites `response`. */
bool grpc_call(struct grpc_channel *grpc, const struct grpc_request *request, struct buf *response);

/* Returns the next message of a stream that grpc_client_start has opened, or an empty one if none
 * has arrived. If it `waits`, it does so for a fraction of a second. The message is valid until the
 * next call. */
bool grpc_receive(struct grpc_channel *grpc, bool waits, struct slice *ret_message);

/* Ends the call with this error of the server. Returns false. */
bool grpc_fail(struct grpc_channel *grpc, enum grpc_code code, struct slice text);

#endif
