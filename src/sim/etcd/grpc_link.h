/*
 * A simulated process that makes gRPC calls over one connection, using nghttp2's client. The bytes
 * go through a tcp_link, which connects to any server when there is something to send.
 */
#ifndef SIM_ETCD_GRPC_LINK_H
#define SIM_ETCD_GRPC_LINK_H

#include "base/list.h"
#include "sim/clients/tcp_link.h"

struct nghttp2_session;

enum { GRPC_OK = 0, GRPC_EXHAUSTED = 8, GRPC_PRECONDITION = 9, GRPC_UNAVAILABLE = 14 };

struct grpc_call {
    /* The caller sets these two callbacks. They must not start calls or send messages. */
    void (*on_message)(struct grpc_call *call, struct slice message);
    void (*on_end)(struct grpc_call *call);
    bool needs_leader; /* Optional, set by the caller: send the `hasleader` metadata. */
    const char *token; /* of Authenticate; NULL: none */
    int status;        /* at the end; GRPC_UNAVAILABLE if the server has sent none */
    char message[200]; /* the text of an error */
    bool is_open;

    struct list node;
    int32_t stream;
    struct buf in;
    struct buf out;
    bool has_last; /* `out` ends with the last message. */
};

struct grpc_link {
    struct tcp_link link;
    struct nghttp2_session *session; /* NULL: the next call begins one, on a new connection */
    struct list calls;
};

/* Like tcp_link_init. */
void grpc_link_init(struct grpc_link *link, struct client_group *group, tcp_link_event_fn *on_next);

/* Starts a call that is not open. */
void grpc_call_start(struct grpc_link *link, struct grpc_call *call, const char *path);
void grpc_call_send(struct grpc_link *link, struct grpc_call *call, struct slice message,
                    bool is_last);

#endif
