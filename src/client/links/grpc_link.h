/* Unary gRPC calls to etcd's API, with its login. */
#ifndef CLIENT_LINKS_GRPC_LINK_H
#define CLIENT_LINKS_GRPC_LINK_H

#include "client/links/links.h"

/* Calls a method such as "KV/Range". The response is valid until the next call. */
int grpc_link_call(struct grpc_link *link, const char *method, bool is_write, struct slice request,
                   struct slice *ret_response);

/* Whether the client has asked for stale reads, which etcd calls serializable. */
bool grpc_link_reads_stale(const struct grpc_link *link);

/* Returns an empty buffer for the data of a reply, which the link owns. */
struct buf *grpc_link_page(struct grpc_link *link);

#endif
