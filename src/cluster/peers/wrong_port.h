/* Tells a client that has connected to the peer port which port to use. Pure. */
#ifndef CLUSTER_PEERS_WRONG_PORT_H
#define CLUSTER_PEERS_WRONG_PORT_H

#include "base/bytes.h"

struct wrong_port {
    struct slice received; /* all bytes of the connection so far */
    bool is_first;         /* This is the first call for the connection. */
    const char *client_address;
    uint32_t etcd_port; /* 0: none */
};

enum wrong_port_step {
    WRONG_PORT_CLOSE, /* The protocol is unknown. */
    WRONG_PORT_WAIT,  /* Send `out`, and call again with more bytes. */
    WRONG_PORT_REPLY, /* Send `out`, and close. */
};

/* Appends an error in the client's protocol: Redis, HTTP/1 or gRPC. */
enum wrong_port_step wrong_port_reply(const struct wrong_port *client, struct buf *out);

#endif
