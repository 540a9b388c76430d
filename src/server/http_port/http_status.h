/* This server's status as JSON: the page /status, and its report for other members. */
#ifndef SERVER_HTTP_PORT_HTTP_STATUS_H
#define SERVER_HTTP_PORT_HTTP_STATUS_H

#include "cluster/interface/health.h"

struct front;

void http_status_write(struct front *front, struct buf *out);

/* Appends an object with what /status says, and more. It is an element of the page /cluster. */
void http_status_put_report(struct front *front, enum health_detail detail, struct buf *out);
void http_status_write_report(struct front *front, struct buf *out); /* for another member */

/* Writes the URL of this server's own HTTP port. Returns false, and writes "", if it has none. */
bool http_status_url(const struct front *front, char *ret_url, size_t size);

#endif
