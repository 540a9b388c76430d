/*
 * Spare connections let a server respond to health probes when it has no room for more clients.
 * Otherwise Kubernetes or a load balancer would take a busy server for a dead one.
 *
 * A probe can only be recognized by its request. So a connection beyond the limit is accepted as a
 * spare, and rejected as soon as it turns out not to be a probe. A spare connection lives for a few
 * seconds. When there is no room for more spares, a new one replaces the oldest.
 */
#ifndef SERVER_CONNECTIONS_SPARE_H
#define SERVER_CONNECTIONS_SPARE_H

#include "base/list.h"

#include <stddef.h>

struct client_connection;
struct spare;

struct spares {
    struct list open; /* the oldest first */
    size_t count;     /* includes those that are being closed */
};

enum spare_cause { SPARE_TOO_MANY, SPARE_NO_MEMORY };

void spare_begin(struct client_connection *connection, enum spare_cause cause);
/* The first bytes have arrived, so the client gets more time. */
void spare_heard(struct client_connection *connection);
/* The client has sent a probe, so it does not count as rejected. */
void spare_note_probe(struct client_connection *connection);
/* The client's protocol has no probes. Ends the connection. */
void spare_reject(struct client_connection *connection);
/* The connection is being closed. Unless it was a probe, logs and counts the rejection. */
void spare_lost(struct client_connection *connection);
/* The connection is closed. */
void spare_end(struct client_connection *connection);

#endif
