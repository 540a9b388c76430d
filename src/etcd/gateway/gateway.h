/* What the etcd port serves besides gRPC: the JSON gateway, and the version and health pages. */
#ifndef ETCD_GATEWAY_GATEWAY_H
#define ETCD_GATEWAY_GATEWAY_H

#include "server/connections/connections.h"

struct http2_headers;
struct http2_streams;

/* HTTP/1.1, and WebSockets. */
extern const struct protocol gateway_protocol;

/* HTTP/2: creates the stream `id` for a request that is not gRPC. */
void gateway_begin_stream(struct http2_streams *streams, int32_t id,
                          const struct http2_headers *headers);

/* Whether the path, which may have a query, is that of a health check. */
bool gateway_is_probe(struct slice path);

#endif
