/*
 * The connections of browsers. Each relays one request at a time through a tunnel of its own.
 *
 *     reading ─► connecting ─► waiting ─► responding ─► reading, or closing
 *                   ▲ │ GET, POST   │ GET
 *                   └─┴─────────────┘ another member
 *
 * A POST gets a new tunnel, whose handshake proves that the member is alive. Once any byte of it
 * has been sent, it is never sent again. Its response ends with the connection.
 */
#ifndef CONSOLE_PROXY_RELAY_H
#define CONSOLE_PROXY_RELAY_H

#include "base/list.h"
#include "console/proxy/routes.h"

struct relays {
    struct routes *routes;
    struct io_accept accept; /* for io_listen */
    struct list all;         /* oldest first */
    size_t count;
};

void relays_init(struct relays *relays, struct routes *routes);
/* Closes all connections. */
void relays_done(struct relays *relays);

/* Advances all connections. Call it after each turn of the event loop. */
void relays_step(struct relays *relays);

#endif
