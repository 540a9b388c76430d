/* Accepts the clients of a port, within its limits. */
#ifndef SERVER_CONNECTIONS_ADMIT_H
#define SERVER_CONNECTIONS_ADMIT_H

#include "server/connections/connections.h"

/* Whether there is no memory for this cost of a connection. The HTTP port has its own small limit.
 */
bool port_lacks_memory(const struct port *port, size_t cost);

/* ---- connections.c ---- */

/* Adds a connection to the port. It does not receive yet. */
struct client_connection *connection_new(struct port *port, struct io_stream *stream);
void connection_start_receiving(struct client_connection *connection);

#endif
