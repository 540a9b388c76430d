/* The routes below /browse/, from which the key browser reads: README.md. */
#ifndef FRONT_WEB_BROWSE_BROWSE_H
#define FRONT_WEB_BROWSE_BROWSE_H

#include "base/bytes.h"

struct browse;
struct client_connection;
struct front;
struct http_page;
struct http_request;
struct request;
struct result;

/* Call it when the HTTP port opens. */
void browse_init(struct front *front);

bool browse_has_path(struct slice path);

/* Appends PAGE_HEADERS. Those of the key browser's page also let it fetch the ticket. */
void browse_put_page_headers(const struct client_connection *connection,
                             const struct http_request *request, struct buf *out);

/* The state of one connection, which has one request at a time. */
struct browse *browse_new(struct client_connection *connection);
void browse_free(struct browse *browse); /* may be NULL */

/* Starts or continues a request. Returns true with the response. Otherwise call it again with the
 * same request once browse_is_waiting is false. */
bool browse_continue(struct browse *browse, const struct http_request *request,
                     struct http_page *ret_page);
bool browse_is_waiting(const struct browse *browse);

/* Takes the result of a request that browse_continue has submitted for the connection. */
void browse_on_result(struct browse *browse, const struct request *request,
                      const struct result *result);

#endif
