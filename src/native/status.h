/* Handles the native protocol's request for a server's status. */
#ifndef NATIVE_STATUS_H
#define NATIVE_STATUS_H

#include "server/connections/connections.h"

/* Handles the payload of a StatusRequest. Returns 0 or KV_ERR_MALFORMED. */
int status_request_take(struct client_connection *connection, struct slice payload);

#endif
