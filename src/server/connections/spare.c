#include "server/connections/spare.h"

#include "base/memory.h"
#include "server/connections/front.h"

#include <stdlib.h>

enum {
    SPARES_MIN = 16,
    /* A burst of connections must not push a health probe out before its first bytes are read. */
    SPARES_MAX = 512,
    SILENCE_US = 1000 * 1000,      /* until the first bytes */
    LIFETIME_US = 3 * 1000 * 1000, /* from then on */
};

struct spare {
    struct list link; /* in spares->open */
    struct client_connection *connection;
    struct io_timer deadline;
    enum spare_cause cause;
    bool is_probe;
};

static void on_deadline(struct io_timer *timer)
{
    connection_abort(CONTAINER_OF(timer, struct spare, deadline)->connection);
}

static void set_deadline(const struct client_connection *connection, uint64_t after_us)
{
    struct io *io = connection->front->io;
    io_timer_set(io, &connection->spare->deadline, io_now_us(io) + after_us);
}

/* Spare connections beyond SPARES_MIN only use memory and file descriptors that nothing needs. */
static bool has_room(const struct port *port, size_t open_count)
{
    if (open_count < SPARES_MIN) {
        return true;
    }
    return open_count < SPARES_MAX && memory_admits(port->front->memory, TLS_CONNECTION_COST) &&
           (port->count < port->count_limit || port->count < io_descriptors_max() / 2);
}

void spare_begin(struct client_connection *connection, enum spare_cause cause)
{
    struct spares *spares = &connection->port->spares;
    size_t open_count = 0;
    for (const struct list *at = spares->open.next; at != &spares->open; at = at->next) {
        open_count++;
    }
    if (!has_room(connection->port, open_count)) {
        connection_abort(CONTAINER_OF(spares->open.next, struct spare, link)->connection);
    }
    struct spare *spare = memory_new(1, sizeof *spare);
    spare->connection = connection;
    spare->cause = cause;
    list_init(&spare->link);
    list_push(&spares->open, &spare->link);
    spares->count++;
    io_timer_init(&spare->deadline, on_deadline);
    connection->spare = spare;
    set_deadline(connection, SILENCE_US);
}

void spare_heard(struct client_connection *connection)
{
    set_deadline(connection, LIFETIME_US);
}

void spare_note_probe(struct client_connection *connection)
{
    connection->spare->is_probe = true;
}

void spare_reject(struct client_connection *connection)
{
    const struct protocol *protocol = connection->protocol;
    if (connection->spare->cause == SPARE_TOO_MANY && protocol->too_many_error != NULL) {
        protocol->refuse(connection, protocol->too_many_error);
    } else {
        connection_abort(connection);
    }
}

void spare_lost(struct client_connection *connection)
{
    struct spare *spare = connection->spare;
    struct port *port = connection->port;
    list_remove(&spare->link);
    io_timer_cancel(port->front->io, &spare->deadline);
    if (spare->is_probe) {
        return;
    }
    port->counts.rejected++;
    if (spare->cause == SPARE_TOO_MANY) {
        TRACE(port->front->trace, TRACE_WARN,
              "rejected a client: too many connections (%zu); raise --clients-max and `ulimit -n`",
              port_client_count(port));
    } else {
        TRACE(port->front->trace, TRACE_WARN,
              "rejected a client: not enough memory for more than %zu connections; use fewer "
              "connections or add memory",
              port_client_count(port));
    }
}

void spare_end(struct client_connection *connection)
{
    connection->port->spares.count--;
    free(connection->spare);
    connection->spare = NULL;
}
