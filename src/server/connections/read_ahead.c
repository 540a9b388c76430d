#include "server/connections/read_ahead.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "server/connections/front.h"

#include <stdlib.h>

enum {
    CHECK_US = 20 * 1000,
    BYTES_PER_SQUARE_MS = 64,
    STALL_MS_MAX = 1000 * 1000, /* keeps the square from overflowing */
};

/* Returns how long the client has not read any of its replies. */
static uint64_t stalled_us(const struct client_connection *connection)
{
    const struct send_buffer *out = &connection->out;
    return out->is_sending ? io_now_us(out->io) - out->send_began_us : 0;
}

/* The chunks leave memory for the writes of other clients. */
static bool is_out_of_memory(const struct port *port)
{
    const struct memory_account *memory = port->front->memory;
    return port->read_ahead_size > least(memory->available_if_empty, memory->free) / 2 &&
           port->read_ahead_size > port->front->memory->request_limit;
}

static bool may_grow(const struct client_connection *connection)
{
    const uint64_t ms = least(stalled_us(connection) / 1000, STALL_MS_MAX);
    return connection->ahead.size + READ_AHEAD_CHUNK_SIZE <= ms * ms * BYTES_PER_SQUARE_MS &&
           memory_pressure(connection->front->memory) == PRESSURE_NONE &&
           !is_out_of_memory(connection->port);
}

void read_ahead_start(struct client_connection *connection)
{
    struct read_ahead *ahead = &connection->ahead;
    if (!ahead->is_receiving && !ahead->has_end && connection->protocol->reads_ahead &&
        !connection->must_log_in) {
        ahead->is_receiving = true;
        connection->receive.is_frugal = connection->front->memory->is_tight;
        io_receive_start(connection->front->io, connection->stream, &connection->receive);
    }
}

void read_ahead_stop(struct client_connection *connection)
{
    if (connection->ahead.is_receiving) {
        connection->ahead.is_receiving = false;
        io_receive_pause(connection->front->io, connection->stream);
    }
}

void read_ahead_step(struct port *port)
{
    const uint64_t now_us = io_now_us(port->front->io);
    if (now_us < port->read_ahead_us) {
        return;
    }
    port->read_ahead_us = now_us + CHECK_US;
    struct client_connection *largest = NULL;
    for (struct list *at = port->clogged.next; at != &port->clogged; at = at->next) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, stuck);
        if (may_grow(connection)) {
            read_ahead_start(connection);
        } else if (connection->ahead.size > (largest == NULL ? 0 : largest->ahead.size)) {
            largest = connection;
        }
    }
    if (largest != NULL && is_out_of_memory(port) && stalled_us(largest) >= CLIENT_STALLED_US) {
        client_buffers_evict(largest);
    }
}

/* ---- chunks ---- */

static struct read_ahead_chunk *chunk_with_room(struct client_connection *connection)
{
    struct list *chunks = &connection->ahead.chunks;
    if (list_empty(chunks) ||
        CONTAINER_OF(chunks->prev, struct read_ahead_chunk, link)->size == READ_AHEAD_CHUNK_SIZE) {
        struct read_ahead_chunk *chunk = memory_new(1, sizeof *chunk);
        list_init(&chunk->link);
        list_push(chunks, &chunk->link);
        connection->ahead.size += READ_AHEAD_CHUNK_SIZE;
        connection->port->read_ahead_size += READ_AHEAD_CHUNK_SIZE;
    }
    return CONTAINER_OF(chunks->prev, struct read_ahead_chunk, link);
}

void read_ahead_push(struct client_connection *connection, struct slice bytes)
{
    if (bytes.size == 0) {
        connection->ahead.has_end = true;
        connection->ahead.is_receiving = false;
    }
    for (size_t at = 0; at < bytes.size;) {
        struct read_ahead_chunk *chunk = chunk_with_room(connection);
        const size_t size = least(bytes.size - at, READ_AHEAD_CHUNK_SIZE - chunk->size);
        memcpy(chunk->bytes + chunk->size, bytes.data + at, size);
        chunk->size += size;
        at += size;
    }
    if (!may_grow(connection)) {
        read_ahead_stop(connection);
    }
}

struct read_ahead_chunk *read_ahead_pop(struct client_connection *connection)
{
    struct list *first = list_pop(&connection->ahead.chunks);
    if (first == NULL) {
        return NULL;
    }
    connection->ahead.size -= READ_AHEAD_CHUNK_SIZE;
    connection->port->read_ahead_size -= READ_AHEAD_CHUNK_SIZE;
    return CONTAINER_OF(first, struct read_ahead_chunk, link);
}

void read_ahead_clear(struct client_connection *connection)
{
    while (connection->ahead.size > 0) {
        free(read_ahead_pop(connection));
    }
}
