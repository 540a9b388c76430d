/* The pages of the etcd port: /version, /health, /livez, /readyz and /metrics. None needs a
 * login. */
#ifndef ETCD_GATEWAY_PAGES_H
#define ETCD_GATEWAY_PAGES_H

#include "server/http_port/http_pages.h"
#include "wire/http/http_request.h"

/* Returns false, and writes nothing, if there is no page at the request's path. */
bool gateway_page_write(const struct client_connection *connection,
                        const struct http_request *request, struct http_page *ret_page);

#endif
