/* The page /status. */
#ifndef SERVER_HTTP_PORT_HTTP_STATUS_H
#define SERVER_HTTP_PORT_HTTP_STATUS_H

#include "cluster/interface/health.h"

struct buf;
struct front;

/* Appends one JSON object: what `kvapp client status --json` shows for this server, and its health
 * problems. Facts that the server does not know until it has loaded its data are null. */
void http_status_write(struct front *front, struct buf *out);

/* The same without the braces, for an object that has more members. */
void http_status_put(struct front *front, enum health_detail detail, struct buf *out);

#endif
