/* The pages of the etcd port: /version, /health, /livez, /readyz and /metrics. None needs a
 * login. */
#ifndef FRONT_ETCD_GATEWAY_PAGES_H
#define FRONT_ETCD_GATEWAY_PAGES_H

#include "front/web/http_pages.h"
#include "protocol/http/http_request.h"

/* Returns false, and writes nothing, if there is no page at the request's path. */
bool gateway_page_write(const struct client_connection *connection,
                        const struct http_request *request, struct http_page *ret_page);

#endif
