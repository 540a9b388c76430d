/*
 * Protects the HTTP port from web pages that read it through a browser on the same machine or
 * network. A page may only read servers whose name in the Host header is that of the page itself,
 * and its owner can let that name resolve to any address (DNS rebinding). So the server only takes
 * requests for IP addresses, localhost, and the names in its options and its certificate. etcd's
 * gateway follows the same rule.
 */
#ifndef FRONT_WEB_HTTP_HOST_H
#define FRONT_WEB_HTTP_HOST_H

#include "base/bytes.h"

#include <stdbool.h>

struct front;
struct node_config;

/* `host` is the value of a Host header, with or without a port. */
bool http_host_is_known(const struct front *front, struct slice host);

/* Whether the header names this machine: localhost, or a loopback address. */
bool http_host_is_loopback(struct slice host);

/* Returns what follows the name in the header, such as ":8080". */
struct slice http_host_port(struct slice host);

/* Notes more names, which commas or spaces separate. Returns false if the list is too long, or a
 * name has a scheme, a port, or a wildcard other than in "*.domain" and "*". */
bool http_host_take_names(const char *list, struct node_config *config);

/* Notes the name and the path under which a proxy shows the port. The URL may lack its scheme.
 * Returns false if the text is no such URL. */
bool http_host_take_url(const char *url, struct node_config *config);

#endif
