/* Finds out which user of this machine has opened a loopback connection. */
#ifndef CONSOLE_PROXY_SOCKET_OWNER_H
#define CONSOLE_PROXY_SOCKET_OWNER_H

#include "io/io.h"

/* Whether the connection from `peer`, an IPv4 address, to the local port is open, and belongs to
 * the user of this process. */
bool socket_owner_is_self(const struct io_address *peer, uint16_t port);

#endif
