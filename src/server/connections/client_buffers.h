/*
 * The front's side of the memory account (cluster/memory/account.h): measures what each connection
 * holds, and reclaims memory under pressure, in this order:
 *
 *     1. Idle buffers are freed.
 *     2. While memory is short or reads wait for it, stalled clients are disconnected: those that
 *        have large buffers, and have neither read replies nor sent anything for three seconds.
 *        After ten seconds of shortage, stalled clients with small buffers are disconnected too.
 *     3. Only if memory is critical are active clients disconnected, too. Those that hold the most
 *        and have been inactive longest go first.
 *
 * Under cgroup v2, a connection's memory includes the kernel's buffers of its socket.
 */
#ifndef SERVER_CONNECTIONS_CLIENT_BUFFERS_H
#define SERVER_CONNECTIONS_CLIENT_BUFFERS_H

#include "cluster/memory/account.h"

struct client_connection;
struct front;
struct kvapp_node;

enum {
    /* Memory pressure does not delay a client whose buffers have at most this many bytes. */
    SMALL_CLIENT_SIZE = 64 * 1024,
    CONNECTION_COST = 4 * 1024,      /* its structs and its socket */
    TLS_CONNECTION_COST = 32 * 1024, /* with the session */
    CLIENT_STALLED_US = 3 * 1000 * 1000,
};

struct client_buffers {
    uint64_t check_us; /* when to look at the connections again */
    uint64_t evicted;  /* clients that were disconnected since the start */
    bool counts_sockets;
};

/* Returns the bytes of a connection's requests and replies. */
size_t client_buffers_of(const struct client_connection *connection);

struct client_totals client_buffers_measure(const struct front *front);

/* Whether the connection must yield to others, because its buffers are large and memory is
 * short. */
bool client_buffers_are_too_large(const struct client_connection *connection);

/* Disconnects a client for lack of memory, and logs why. */
void client_buffers_evict(struct client_connection *connection);

/* Call it once a turn. */
void client_buffers_step(struct kvapp_node *node);

/* Returns when the next turn is due because of memory pressure, or UINT64_MAX. */
uint64_t client_buffers_next_us(struct kvapp_node *node);

#endif
