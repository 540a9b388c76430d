/* The routes below /browse/, from which the key browser reads: README.md. */
#ifndef CONSOLE_BROWSE_BROWSE_H
#define CONSOLE_BROWSE_BROWSE_H

#include "base/bytes.h"

struct browse;
struct client_connection;
struct http_page;
struct http_request;
struct request;
struct result;

bool browse_has_path(struct slice path);

/* Appends PAGE_HEADERS. Those of an HTML page also let it fetch the ticket. */
void browse_put_page_headers(const struct client_connection *connection,
                             const struct http_request *request, const struct http_page *page,
                             struct buf *out);

/* The refusal of a request that another site could have made a browser send. */
extern const char browse_script_sentence[];

/* The console's login and logout: session_routes.c. browse_write_session returns false if the
 * response has to wait until connection->login_due_ms. */
bool browse_is_session_path(struct slice path);
bool browse_write_session(struct client_connection *connection, const struct http_request *request,
                          struct http_page *ret_page);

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

/* Runs a route for a server of another shard. */
extern const struct inquiry_handler browse_inquiry_handler;

#endif
