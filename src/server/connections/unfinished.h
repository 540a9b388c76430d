/*
 * Limits the memory for requests that are partially received. Each may be as large as the largest
 * value. When all of them together reach the limit, the server reads from one of these clients at a
 * time, until its request is complete. A client that sends nothing for 100 ms has to let the next
 * one go first.
 *
 * Under memory pressure, all clients with large buffers take turns in the same way, such as those
 * that queue a transaction (client_buffers.h).
 */
#ifndef SERVER_CONNECTIONS_UNFINISHED_H
#define SERVER_CONNECTIONS_UNFINISHED_H

#include <stdint.h>

struct client_connection;

struct unfinished {
    uint64_t bytes; /* bytes that have arrived of all incomplete requests */
    /* the client that is exempt from the limit; NULL: none */
    struct client_connection *first;
    uint64_t first_us; /* when `first` was chosen, or last sent bytes */
};

/* Call it after received bytes were handled. Returns whether the client has to wait now. */
bool unfinished_waits(struct client_connection *connection);

/* Returns whether a client that had to wait may send again. */
bool unfinished_may_go_on(struct client_connection *connection);

/* Call it when a request may have become complete without new bytes, as an upload does. */
void unfinished_update(struct client_connection *connection);

/* Call it when the connection is being closed. Stops counting its incomplete request. */
void unfinished_lost(struct client_connection *connection);

#endif
