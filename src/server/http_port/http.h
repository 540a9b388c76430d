/* The read-only HTTP port: http.c. */
#ifndef SERVER_HTTP_PORT_HTTP_H
#define SERVER_HTTP_PORT_HTTP_H

#include "io/io.h"

struct kvapp_node;

/* Opens the port. Returns 0, or a negative errno. */
int http_listen(struct kvapp_node *node, const struct io_addresses *addresses);
/* After http_listen: serves the same pages at a second port. */
int http_listen_for_browsers(struct kvapp_node *node, const struct io_addresses *addresses);

/* Lets `kvapp console` reach the HTTP port through the client port, or learn that there is none. */
void http_offer_tunnel(struct kvapp_node *node);

#endif
