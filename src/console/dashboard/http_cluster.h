/* The path /cluster: the status of all members, for the web page at "/". */
#ifndef CONSOLE_DASHBOARD_HTTP_CLUSTER_H
#define CONSOLE_DASHBOARD_HTTP_CLUSTER_H

struct buf;
struct front;

/* Appends one JSON object: the id of this server, and `members`. A member that does not respond has
 * only its id, address, `voter` and `reachable`. Call it when reports_collect returns true. */
void http_cluster_write(struct front *front, struct buf *out);

#endif
