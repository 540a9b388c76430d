/* The page /activity: what the clients of this server do, as JSON. Asking for it lets the server
 * count for some seconds (front/activity.h). */
#ifndef FRONT_WEB_HTTP_ACTIVITY_H
#define FRONT_WEB_HTTP_ACTIVITY_H

#include "base/bytes.h"

struct front;

void http_activity_write(struct front *front, struct buf *out);

#endif
