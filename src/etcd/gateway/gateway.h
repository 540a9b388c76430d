/* What the etcd port serves besides gRPC: the JSON gateway, and the version and health pages. */
#ifndef ETCD_GATEWAY_GATEWAY_H
#define ETCD_GATEWAY_GATEWAY_H

#include "server/connections/connections.h"
#include "server/http_port/http_pages.h"
#include "wire/http/http_request.h"

struct http2_headers;
struct http2_streams;

/* HTTP/1.1, and WebSockets. */
extern const struct protocol gateway_protocol;

/* HTTP/2: creates the stream `id` for a request that is not gRPC. */
void gateway_begin_stream(struct http2_streams *streams, int32_t id,
                          const struct http2_headers *headers);

/* Whether the path, which may have a query, is that of a health check. */
bool gateway_is_probe(struct slice path);

/* ---- pages.c ---- */

/* Returns false, and writes nothing, if there is no page at the request's path. */
bool gateway_page_write(const struct client_connection *connection,
                        const struct http_request *request, struct http_page *ret_page);

#endif
