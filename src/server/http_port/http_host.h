/*
 * Protects the HTTP port from web pages that read it through a browser on the same machine or
 * network. Browsers let a page read only from its own host name, but the page's owner can make that
 * name resolve to any address (DNS rebinding). So the server only accepts requests for IP
 * addresses, localhost, and the names in its options and its certificate. etcd's gateway follows
 * the same rule.
 */
#ifndef SERVER_HTTP_PORT_HTTP_HOST_H
#define SERVER_HTTP_PORT_HTTP_HOST_H

#include "base/bytes.h"

struct front;
struct http_request;
struct node_config;

/* `host` is the value of a Host header, with or without a port. */
bool http_host_is_known(const struct front *front, struct slice host);

/* Whether the header names this machine: localhost, or a loopback address. */
bool http_host_is_loopback(struct slice host);

/* Returns the "host:port" of an Origin header, or an empty slice if it is not an HTTP origin. */
struct slice http_host_of_origin(struct slice origin);

/* Whether the request comes from a page of this port: its Origin has the host that it is addressed
 * to, or the one in --http-url. */
bool http_host_is_own_origin(const struct front *front, const struct http_request *request);

/* Returns what follows the name in the header, such as ":8080". */
struct slice http_host_port(struct slice host);

/* Adds a list of allowed host names, separated by commas or spaces. Returns false if the list is
 * too long, or a name has a scheme, a port, or a wildcard other than in "*.domain" and "*". */
bool http_host_take_names(const char *list, struct node_config *config);

/* Records the host name and the path under which a proxy exposes the port. The scheme is optional.
 * Returns false if the URL is invalid. */
bool http_host_take_url(const char *url, struct node_config *config);

#endif
