/* gRPC calls, each on its own HTTP/2 stream. */
#ifndef ETCD_GRPC_H
#define ETCD_GRPC_H

#include "base/bytes.h"

struct http2_headers;
struct http2_streams;

/* Creates the stream `id`, and opens its call or refuses it. */
void grpc_begin_call(struct http2_streams *streams, int32_t id,
                     const struct http2_headers *headers);

/* Whether the path is that of a health check. */
bool grpc_is_probe(struct slice path);

#endif
