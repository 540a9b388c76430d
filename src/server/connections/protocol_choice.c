#include "server/connections/protocol_choice.h"

#include "server/connections/front.h"

void protocol_use(struct client_connection *connection, const struct protocol *protocol)
{
    connection->protocol = protocol;
    connection->out.is_chunked = protocol->reads_ahead; /* to see whether the client reads */
    protocol->open(connection);
}

const struct protocol *protocol_by_byte(const struct port *port, uint8_t first)
{
    const struct protocol *const *protocol = port->protocols;
    while (*protocol != NULL &&
           ((*protocol)->begins_with == NULL || !(*protocol)->begins_with(first))) {
        protocol++;
    }
    return *protocol != NULL ? *protocol : port->protocols[0]; /* which rejects the bytes */
}

/* Returns the only protocol whose preface the connection may be sending, or NULL. */
static const struct protocol *protocol_by_preface(const struct client_connection *connection)
{
    const struct port *port = connection->port;
    const struct protocol *const of_console[] = {port->ticket, port->tunnel};
    for (size_t i = 0; i < sizeof of_console / sizeof of_console[0]; i++) {
        if (of_console[i] != NULL && !connection->is_at_etcd_port &&
            connection->first_byte == (uint8_t)of_console[i]->preface[0]) {
            return of_console[i];
        }
    }
    return port->grpc;
}

struct slice protocol_choose(struct client_connection *connection, struct slice bytes)
{
    const struct port *port = connection->port;
    if (connection->preface_size == 0) {
        connection->first_byte = bytes.data[0];
    }
    const struct protocol *prefaced = protocol_by_preface(connection);
    if (prefaced == NULL) {
        protocol_use(connection, protocol_by_byte(port, connection->first_byte));
        return (struct slice){0};
    }
    const struct slice earlier = slice_of(prefaced->preface, connection->preface_size);
    const struct slice missing = slice_of_string(prefaced->preface + earlier.size);
    if (slice_has_prefix(bytes, missing)) {
        protocol_use(connection, prefaced);
    } else if (slice_has_prefix(missing, bytes)) {
        connection->preface_size += (uint8_t)bytes.size;
    } else if (connection->is_at_etcd_port) {
        protocol_use(connection, port->gateway);
    } else {
        protocol_use(connection, protocol_by_byte(port, connection->first_byte));
    }
    return earlier;
}

/* Anybody who reaches the client port can open tunnels, which must not displace the monitoring. */
static void make_room_for_tunnel(struct port *http)
{
    struct client_connection *oldest = NULL;
    size_t count = 0;
    for (struct list *at = http->connections.prev; at != &http->connections; at = at->prev) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, link);
        if (connection->is_tunnel && connection_is_open(connection)) {
            oldest = connection;
            count++;
        }
    }
    if (oldest != NULL && count >= http->count_max / 2) {
        connection_abort(oldest);
    } else {
        (void)port_make_room(http);
    }
}

void protocol_hand_over(struct client_connection *connection, struct port *port,
                        const struct protocol *protocol)
{
    CHECK(connection_is_open(connection) && connection->waiting == 0 &&
          connection->ahead.size == 0);
    if (port->is_http && port->count >= port->count_max) {
        make_room_for_tunnel(port);
    }
    if (connection->spare != NULL) {
        spare_note_probe(connection);
        spare_lost(connection);
        spare_end(connection);
    }
    unfinished_lost(connection);
    connection->protocol->close(connection);
    connection->port->count--;
    list_remove(&connection->link);
    list_remove(&connection->dirty);
    list_remove(&connection->stuck); /* take_bytes puts it back if it is paused. */
    connection->port = port;
    port->count++;
    list_push(&port->connections, &connection->link);
    connection_mark_dirty(connection);
    protocol_use(connection, protocol);
}
