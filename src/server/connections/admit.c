#include "server/connections/admit.h"

#include "base/memory.h"
#include "io/address.h"
#include "server/connections/front.h"
#include "server/connections/protocol_choice.h"

bool port_lacks_memory(const struct port *port, size_t cost)
{
    return !port->is_http && !memory_admits(port->front->memory, cost);
}

struct client_connection *connection_admit_guest(struct front *front, struct io_stream *stream,
                                                 const struct protocol *protocol)
{
    if (port_lacks_memory(front->clients, CONNECTION_COST)) {
        return NULL;
    }
    struct client_connection *connection = connection_new(front->clients, stream);
    connection->is_guest = connection->is_direct = connection->has_begun = true;
    front->clients->guest_count++;
    protocol_use(connection, protocol);
    connection_start_receiving(connection);
    return connection;
}

static void admit(struct port *port, const struct io_accept *accept, struct io_stream *stream,
                  int64_t error)
{
    struct front *front = port->front;
    if (stream == NULL) {
        TRACE(front->trace, TRACE_WARN, "cannot accept a client: %s", io_error_sentence(error));
        return;
    }
    const bool is_full = port_client_count(port) >= port->count_max;
    if (is_full && port->is_http && !port_make_room(port)) {
        TRACE(front->trace, TRACE_WARN, "rejected a client: too many HTTP connections (%zu)",
              port->count);
        port->counts.rejected++;
        io_stream_close(front->io, stream, NULL);
        return;
    }
    struct client_connection *connection = connection_new(port, stream);
    connection->is_at_etcd_port = accept == &port->etcd_accept;
    connection->is_direct = connection->is_at_direct_port = accept == &port->direct_accept;
    connection->is_remote = !address_is_loopback(connection_peer(connection).text);
    if (is_full && !port->is_http) {
        spare_begin(connection, SPARE_TOO_MANY);
    } else if (port_lacks_memory(port, CONNECTION_COST)) {
        spare_begin(connection, SPARE_NO_MEMORY);
    } else {
        port->counts.accepted++;
    }
    if (port->is_http) {
        protocol_use(connection, port->protocols[0]);
    }
    if (view_is_serving(front->node) || view_waiting(front->node) != NULL || port->is_http) {
        connection_start_receiving(connection);
    } else {
        connection->paused = true;
    }
}

static void on_accepted(struct io_accept *accept, struct io_stream *stream, int64_t error)
{
    admit(CONTAINER_OF(accept, struct port, accept), accept, stream, error);
}

static void on_accepted_for_etcd(struct io_accept *accept, struct io_stream *stream, int64_t error)
{
    admit(CONTAINER_OF(accept, struct port, etcd_accept), accept, stream, error);
}

static void on_accepted_directly(struct io_accept *accept, struct io_stream *stream, int64_t error)
{
    admit(CONTAINER_OF(accept, struct port, direct_accept), accept, stream, error);
}

struct port *port_new(struct front *front)
{
    struct port *port = memory_new(1, sizeof *port);
    port->front = front;
    port->count_max = CLIENTS_MAX;
    port->count_limit = CLIENTS_MAX;
    port->accept.on_done = on_accepted;
    port->etcd_accept.on_done = on_accepted_for_etcd;
    port->direct_accept.on_done = on_accepted_directly;
    list_init(&port->connections);
    list_init(&port->spares.open);
    list_init(&port->dirty);
    list_init(&port->stuck);
    list_init(&port->clogged);
    return port;
}
