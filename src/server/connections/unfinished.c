#include "server/connections/unfinished.h"

#include "server/connections/front.h"

enum { SILENCE_US = 100 * 1000 };

static void count(struct client_connection *connection, size_t size)
{
    struct unfinished *unfinished = &connection->port->unfinished;
    unfinished->bytes += size - connection->unfinished;
    connection->unfinished = size;
    if (size == 0 && unfinished->first == connection) {
        unfinished->first = NULL;
    }
}

static uint64_t most(const struct client_connection *connection)
{
    return memory_share(connection->front->memory, NODE_WAITING_MAX);
}

static void go_first(struct client_connection *connection)
{
    connection->port->unfinished.first = connection;
    connection->port->unfinished.first_us = io_now_us(connection->front->io);
}

/* Whether the client has to take turns with others. */
static bool is_limited(const struct client_connection *connection, uint64_t bytes_max)
{
    return (connection->unfinished > 0 && connection->port->unfinished.bytes > bytes_max) ||
           (connection->front->memory->pressure != PRESSURE_NONE &&
            client_buffers_are_too_large(connection));
}

static bool another_is_first(const struct client_connection *connection)
{
    const struct client_connection *first = connection->port->unfinished.first;
    return first != NULL && first != connection && is_limited(first, 0);
}

bool unfinished_waits(struct client_connection *connection)
{
    unfinished_update(connection);
    if (!is_limited(connection, most(connection))) {
        return false;
    }
    if (another_is_first(connection)) {
        return true;
    }
    go_first(connection);
    return false;
}

bool unfinished_may_go_on(struct client_connection *connection)
{
    const struct unfinished *unfinished = &connection->port->unfinished;
    if (!is_limited(connection, most(connection) / 2) || unfinished->first == connection) {
        return true;
    }
    if (another_is_first(connection) &&
        io_now_us(connection->front->io) < unfinished->first_us + SILENCE_US) {
        return false;
    }
    go_first(connection);
    return true;
}

void unfinished_update(struct client_connection *connection)
{
    count(connection, connection->protocol->partial_size(connection));
}

void unfinished_lost(struct client_connection *connection)
{
    count(connection, 0);
}
