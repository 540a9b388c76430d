/*
 * A witness has no users, so it cannot tell whom to admit. It ends a connection before the protocol
 * sees a request, unless the protocol has its own gate, as the native one and the HTTP port do.
 */
#ifndef FRONT_WITNESS_GATE_H
#define FRONT_WITNESS_GATE_H

#include "front/connections.h"

/* Takes the first bytes of a client. Returns false after it has turned the client away. */
bool witness_gate_admits(struct client_connection *connection, struct slice bytes);

#endif
