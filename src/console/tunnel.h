/*
 * The console's way in through the client port, for `kvapp console`:
 *
 *     client: KV.CONSOLE\r\n        server: +OK\r\n, or -ERR and a reason
 *
 * After +OK, the connection belongs to the HTTP port. A browser cannot send this preface, and an
 * HTTP proxy does not forward it. So the sender reaches the client port itself, and its certificate
 * or its header Authorization counts as it would there.
 */
#ifndef CONSOLE_TUNNEL_H
#define CONSOLE_TUNNEL_H

#include "server/connections/connections.h"

extern const struct protocol tunnel_protocol;

#endif
