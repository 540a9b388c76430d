/* Handles the native protocol's requests for options: wire/native_frames/admin.h. */
#ifndef NATIVE_CONFIG_H
#define NATIVE_CONFIG_H

#include "server/connections/connections.h"

/* Handles the payload of a ConfigRequest. Returns 0 or KV_ERR_MALFORMED. */
int config_take(struct client_connection *connection, struct slice payload);

#endif
