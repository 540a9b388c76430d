/*
 * A gRPC client with blocking calls, one at a time on each connection. nghttp2 gets the received
 * bytes only while a caller waits for a message, so flow control bounds what is buffered.
 */
#ifndef APP_MIGRATE_ETCD_GRPC_H
#define APP_MIGRATE_ETCD_GRPC_H

#include "app/migrate/channel.h"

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

struct grpc;

/* Returns NULL if it fails. This and all later failures are stored in `failure`. */
struct grpc *grpc_connect(const struct grpc_peer *peer, struct grpc_failure *failure);
/* `grpc` may be NULL. */
void grpc_close(struct grpc *grpc);

/* `method` is like "KV/Range". `token` may be empty. `response` is overwritten. */
bool grpc_call(struct grpc *grpc, const char *method, struct slice token, struct slice request,
               struct buf *response);

/* Starts a call whose responses grpc_receive returns. */
bool grpc_open_stream(struct grpc *grpc, const char *method, struct slice token,
                      struct slice request);

/* Returns the next message, which is valid until the next call; an empty one if none has arrived.
 * If it `waits`, it does so for a fraction of a second. */
bool grpc_receive(struct grpc *grpc, bool waits, struct slice *ret_message);

/* Stores a text that ends with words of the peer, without their control characters. */
void grpc_set_failure(struct grpc_failure *failure, const char *prefix, struct slice words);

#endif
