/* Handles the native protocol's request for a server's status. */
#ifndef FRONT_NATIVE_STATUS_H
#define FRONT_NATIVE_STATUS_H

#include "front/connections.h"

/* Handles the payload of a StatusRequest. Returns 0 or KV_ERR_MALFORMED. */
int status_request_take(struct client_connection *connection, struct slice payload);

#endif
