/* The client side of a server: its ports and its shutdown. */
#include "server/connections/front.h"

#include "base/memory.h"
#include "io/address.h"
#include "io/process.h"
#include "server/connections/activity.h"

#include <stdlib.h>

void port_add_protocol(struct port *port, const struct protocol *protocol)
{
    size_t count = 0;
    while (port->protocols[count] != NULL) {
        count++;
    }
    CHECK(count < PROTOCOLS_MAX);
    port->protocols[count] = protocol;
}

struct io_process front_process(const struct front *front)
{
    struct io_process process = {0};
    if (front->process != NULL) {
        front->process(&process);
    }
    return process;
}

void memory_use(const struct front *front, struct memory_use *ret_use)
{
    const struct io_process process = front_process(front);
    struct io_memory memory;
    io_memory(front->io, &memory);
    const uint64_t dataset = kv_memory(view_keys(front->node));
    const uint64_t data = dataset + memory_of_indexes(front->memory);
    const uint64_t reusable =
        memory_reusable(front->memory, process.memory, data + front->memory->beside_state);
    *ret_use = (struct memory_use){
        .used = process.memory > reusable + data ? process.memory - reusable : data,
        .dataset = dataset,
        .resident = process.memory,
        .peak = process.memory_peak,
    };
    for (size_t i = 0; i < memory.limit_count; i++) {
        if (memory.limits[i].kind == IO_MEMORY_MACHINE) {
            ret_use->machine = memory.limits[i].size;
        }
    }
}

struct command_counts front_count_commands(const struct front *front)
{
    struct command_counts counts = {0};
    for (size_t i = 0; front->clients->protocols[i] != NULL; i++) {
        front->clients->protocols[i]->count_commands(front, &counts);
    }
    return counts;
}

struct front *front_new(const struct front *process)
{
    struct front *front = memory_new(1, sizeof *front);
    *front = *process;
    front->clients = port_new(front);
    client_index_init(&front->client_index);
    front->shards = &front->no_shards;
    return front;
}

void front_free(struct front *front)
{
    CHECK(front_is_closed(front));
    client_index_done(&front->client_index);
    audit_done(&front->audit);
    activity_free(front->activity);
    buf_done(&front->counters_at_reset);
    free(front->clients);
    free(front->http);
    free(front);
}

/* Returns io_accept.buffer_size for the ports of clients. */
static size_t socket_size(const struct front *front)
{
    enum { SOCKET_PARTS = 2048 /* of a container, for each direction of a socket */ };
    struct io_memory system; /* The ports open before the first reading. */
    io_memory(front->io, &system);
    uint64_t container = UINT64_MAX;
    for (size_t i = 0; i < system.limit_count; i++) {
        if (system.limits[i].kind == IO_MEMORY_GROUP) {
            container = least(container, system.limits[i].size);
        }
    }
    return container == UINT64_MAX ? 0 : container / SOCKET_PARTS;
}

int front_listen(struct kvapp_node *node, const struct io_addresses *addresses)
{
    struct front *front = front_of(node);
    front->clients->addresses = *addresses;
    front->clients->accept.uses_threads = true;
    front->clients->accept.buffer_size = socket_size(front);
    return io_listen_all(front->io, addresses, &front->clients->accept, &front->clients->listeners);
}

int front_listen_for_etcd(struct kvapp_node *node, const struct io_addresses *addresses)
{
    struct front *front = front_of(node);
    front->clients->etcd_accept.uses_threads = true;
    front->clients->etcd_accept.buffer_size = socket_size(front);
    return io_listen_all(front->io, addresses, &front->clients->etcd_accept,
                         &front->clients->etcd_listeners);
}

int front_listen_directly(struct front *front, uint16_t number)
{
    struct port *port = front->clients;
    io_listeners_close(front->io, &port->direct_listeners);
    const bool is_closing = port->listeners.count == 0;
    if (number == 0 || is_closing) {
        return 0;
    }
    struct io_addresses addresses = port->addresses;
    for (size_t i = 0; i < addresses.count; i++) {
        address_set_port(&addresses.at[i], number);
    }
    port->direct_accept.uses_threads = true;
    port->direct_accept.buffer_size = port->accept.buffer_size;
    return io_listen_all(front->io, &addresses, &port->direct_accept, &port->direct_listeners);
}

bool port_make_room(struct port *port)
{
    const struct list *all = &port->connections;
    for (struct list *at = all->next; at != all; at = at->next) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, link);
        if (connection_is_open(connection)) {
            connection_abort(connection);
            return true;
        }
    }
    return false;
}

static void close_all(struct port *port)
{
    struct list *all = &port->connections;
    struct list *at = all->next;
    while (at != all) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, link);
        at = at->next;
        connection_abort(connection);
    }
}

void front_close_http(struct front *front)
{
    if (front->http != NULL) {
        io_listeners_close(front->io, &front->http->listeners);
        io_listeners_close(front->io, &front->http->browser_listeners);
        close_all(front->http);
    }
}

void front_close(struct front *front)
{
    io_listeners_close(front->io, &front->clients->listeners);
    io_listeners_close(front->io, &front->clients->etcd_listeners);
    io_listeners_close(front->io, &front->clients->direct_listeners);
    close_all(front->clients);
    front_close_http(front);
    activity_free(front->activity); /* It has a timer. */
    front->activity = NULL;
}

bool front_is_closed(const struct front *front)
{
    const struct port *http = front->http;
    return list_empty(&front->clients->connections) &&
           (http == NULL || list_empty(&http->connections));
}

bool front_is_drained(const struct kvapp_node *node)
{
    const struct front *front = front_of(node);
    const struct list *all = &front->clients->connections;
    for (const struct list *at = all->next; at != all; at = at->next) {
        const struct client_connection *connection =
            CONTAINER_OF(at, struct client_connection, link);
        if (connection->stream != NULL && send_buffer_size(&connection->out) > 0) {
            return false;
        }
    }
    return true;
}

uint64_t front_next_us(struct kvapp_node *node)
{
    const struct front *front = front_of(node);
    uint64_t next_us =
        list_empty(&front->clients->clogged) ? UINT64_MAX : front->clients->read_ahead_us;
    const struct list *dirty = &front->clients->dirty;
    for (const struct list *at = dirty->next; at != dirty; at = at->next) {
        uint64_t us = send_buffer_next_us(&CONTAINER_OF(at, struct client_connection, dirty)->out);
        next_us = us < next_us ? us : next_us;
    }
    return next_us;
}
