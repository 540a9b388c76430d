/* Handles the native protocol's requests for options: protocol/native/config.h. */
#ifndef FRONT_NATIVE_CONFIG_H
#define FRONT_NATIVE_CONFIG_H

#include "front/connections.h"

/* Handles the payload of a ConfigRequest. Returns 0 or KV_ERR_MALFORMED. */
int config_take(struct client_connection *connection, struct slice payload);

#endif
