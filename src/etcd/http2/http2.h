/* HTTP/2 connections. Each stream is a gRPC call or a request to the gateway. */
#ifndef ETCD_HTTP2_HTTP2_H
#define ETCD_HTTP2_HTTP2_H

#include "server/connections/connections.h"

extern const struct protocol http2_protocol;

/* Tells every client to begin its next calls at another server (GOAWAY). */
void http2_send_away(struct front *front);

#endif
