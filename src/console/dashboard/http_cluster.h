/* The path /cluster: the status of all members, for the web page at "/". */
#ifndef CONSOLE_DASHBOARD_HTTP_CLUSTER_H
#define CONSOLE_DASHBOARD_HTTP_CLUSTER_H

#include <stddef.h>

struct buf;
struct front;

/* Appends one JSON object: the id of this server, and `members`. A member that does not respond has
 * only its id, address, `voter` and `reachable`. Call it when reports_collect returns true. */
void http_cluster_write(struct front *front, struct buf *out);

/* Appends this server's element of `members`: what /status says, and more. */
void http_cluster_write_own(struct front *front, struct buf *out);

/* Writes the URL of this server's own HTTP port. Returns false, and writes "", if it has none. */
bool http_cluster_url(const struct front *front, char *ret_url, size_t size);

#endif
