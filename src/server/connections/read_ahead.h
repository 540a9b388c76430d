/*
 * Keeps reading from a client that does not read its replies. Many Redis libraries send a whole
 * pipeline before they read, so backpressure alone would deadlock them.
 *
 *     socket ─► chunks ─► protocol, as soon as the client reads again
 *
 * The chunks extend the kernel's receive buffer: nothing in them is decoded or moved. The server
 * cannot tell a slow reader from a client that is stuck in a send. So the amount that it buffers
 * depends on how long the client has read nothing: under 1 MB after 100 ms, 64 MB after a second,
 * and 1 GB after four seconds. A client that keeps reading therefore still gets backpressure.
 *
 * The chunks count as client memory (client_buffers.h). Together they may take a third to half of
 * the free memory. Beyond that, the stalled client with the most chunks is disconnected.
 */
#ifndef SERVER_CONNECTIONS_READ_AHEAD_H
#define SERVER_CONNECTIONS_READ_AHEAD_H

#include "base/bytes.h"
#include "base/list.h"

struct client_connection;
struct port;

enum { READ_AHEAD_CHUNK_SIZE = 32 * 1024 };

struct read_ahead_chunk {
    struct list link;
    size_t size;
    uint8_t bytes[READ_AHEAD_CHUNK_SIZE];
};

struct read_ahead {
    struct list chunks; /* the oldest first */
    size_t size;        /* bytes allocated for them */
    bool is_receiving;  /* although the connection is paused */
    bool has_end;       /* The stream ends after the last chunk. */
};

/* Whether received bytes must go to read_ahead_push instead of the protocol. */
static inline bool read_ahead_is_active(const struct read_ahead *ahead)
{
    return ahead->is_receiving || ahead->size > 0;
}

/* Buffers received bytes. An empty slice marks the end of the stream. */
void read_ahead_push(struct client_connection *connection, struct slice bytes);

/* Removes the oldest chunk, which the caller frees. Returns NULL if there is none. */
struct read_ahead_chunk *read_ahead_pop(struct client_connection *connection);
void read_ahead_clear(struct client_connection *connection);

/* Starts to receive on a paused connection, if its protocol and its login allow that. */
void read_ahead_start(struct client_connection *connection);
void read_ahead_stop(struct client_connection *connection);

/* Checks the port's clogged connections. Call it once a turn if there are any. */
void read_ahead_step(struct port *port);

#endif
