/* Unary gRPC calls to etcd's API, with its login. */
#ifndef TOOLS_CONNECTION_GRPC_LINK_H
#define TOOLS_CONNECTION_GRPC_LINK_H

#include "tools/connection/channel.h"
#include "tools/connection/links.h"

/* Calls a method such as "KV/Range". The response is valid until the next call. */
int grpc_link_call(struct grpc_link *link, const char *method, bool is_write, struct slice request,
                   struct slice *ret_response);

const struct channel *grpc_link_channel(const struct grpc_link *link);

/* Whether the client has asked for stale reads, which etcd calls serializable. */
bool grpc_link_reads_stale(const struct grpc_link *link);

/* Returns an empty buffer for the data of a reply, which the link owns. */
struct buf *grpc_link_page(struct grpc_link *link);

#endif
