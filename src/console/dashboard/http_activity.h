/* The page /activity: the activity report of this server, as JSON. A request makes the server
 * count for some seconds (server/connections/activity.h). */
#ifndef CONSOLE_DASHBOARD_HTTP_ACTIVITY_H
#define CONSOLE_DASHBOARD_HTTP_ACTIVITY_H

#include "base/bytes.h"

struct client_connection;

void http_activity_write(const struct client_connection *connection, struct buf *out);

#endif
