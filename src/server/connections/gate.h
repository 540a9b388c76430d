/*
 * A witness has no users, and neither has a server whose data directory is empty, so they cannot
 * tell whom to admit. They end a connection before the protocol sees a request. The HTTP port and
 * the native protocol have their own gates.
 */
#ifndef SERVER_CONNECTIONS_GATE_H
#define SERVER_CONNECTIONS_GATE_H

#include "server/connections/connections.h"

/* Takes the first bytes of a client. Returns false after it has turned the client away. */
bool front_gate_admits(struct client_connection *connection, struct slice bytes);

#endif
