/* Connections of gRPC: HTTP/2, with a stream for each call. */
#ifndef FRONT_ETCD_GRPC_GRPC_H
#define FRONT_ETCD_GRPC_GRPC_H

#include "front/connections.h"

extern const struct protocol grpc_protocol;

/* Tells every client to begin its next calls at another server (GOAWAY). */
void grpc_send_away(struct kvapp_node *node);

#endif
