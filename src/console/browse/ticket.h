/*
 * The ticket proves that a viewer reaches the client port, where it could read the keys anyway. The
 * HTTP port cannot tell a local browser from a local proxy, so the page fetches the ticket from the
 * client port and sends it with each request. If the browser cannot connect to that port, its user
 * can get the ticket with KV.TICKET, and paste it into the login form. The ticket is random, and
 * valid until the process exits.
 */
#ifndef CONSOLE_BROWSE_TICKET_H
#define CONSOLE_BROWSE_TICKET_H

#include "base/bytes.h"
#include "base/limits.h"

struct front;

enum { TICKET_ORIGIN_SIZE_MAX = ADDRESS_SIZE_MAX + 8 };

/* Creates the ticket, and lets the client port serve it. Call it when the HTTP port opens. */
void ticket_offer(struct front *front);

/* Writes the client port's origin as a local browser reaches it, such as "http://127.0.0.1:9080".
 * Returns false if browsers get no ticket from this server. */
bool ticket_origin(const struct front *front, char ret_origin[TICKET_ORIGIN_SIZE_MAX]);

/* Whether reaching the client port is enough to use it. It is not if clients need certificates. */
bool ticket_is_sufficient(const struct front *front);

bool ticket_is_valid(const struct front *front, struct slice ticket);

#endif
