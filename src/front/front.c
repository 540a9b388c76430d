/* A port for clients as a whole: its protocols and listeners, and how it stops. */
#include "front/front.h"

#include "base/amounts.h"
#include "front/activity.h"
#include "node/node.h"

#include <stdlib.h>

void front_add_protocol(struct front *front, const struct protocol *protocol)
{
    size_t count = 0;
    while (front->protocols[count] != NULL) {
        count++;
    }
    CHECK(count < PROTOCOLS_MAX);
    front->protocols[count] = protocol;
}

void front_free(struct front *front)
{
    if (front != NULL) {
        CHECK(list_empty(&front->connections));
        native_stats_done(&front->native_stats);
        audit_done(&front->audit);
        activity_free(front->activity);
        free(front);
    }
}

int front_listen(struct kvapp_node *node, const struct io_addresses *addresses)
{
    node->front->accept.uses_threads = true;
    return io_listen_all(node->io, addresses, &node->front->accept, &node->front->listeners);
}

int front_listen_for_etcd(struct kvapp_node *node, const struct io_addresses *addresses)
{
    struct front *front = node->front;
    front->etcd_accept.uses_threads = true;
    return io_listen_all(node->io, addresses, &front->etcd_accept, &front->etcd_listeners);
}

static void close_all(struct front *front)
{
    struct list *all = &front->connections;
    struct list *at = all->next;
    while (at != all) {
        struct client_connection *connection = CONTAINER_OF(at, struct client_connection, link);
        at = at->next;
        connection_abort(connection);
    }
}

void front_close_http(struct kvapp_node *node)
{
    if (node->front->http != NULL) {
        io_listeners_close(node->io, &node->front->http->listeners);
        io_listeners_close(node->io, &node->front->http->browser_listeners);
        close_all(node->front->http);
    }
}

void front_stop(struct kvapp_node *node)
{
    close_all(node->front);
    front_close_http(node);
}

bool front_is_closed(const struct kvapp_node *node)
{
    const struct front *http = node->front->http;
    return list_empty(&node->front->connections) &&
           (http == NULL || list_empty(&http->connections));
}

bool front_is_drained(const struct kvapp_node *node)
{
    const struct list *all = &node->front->connections;
    for (const struct list *at = all->next; at != all; at = at->next) {
        const struct client_connection *connection =
            CONTAINER_OF(at, struct client_connection, link);
        if (connection->stream != NULL && send_buffer_size(&connection->out) > 0) {
            return false;
        }
    }
    return true;
}

uint64_t front_next_us(const struct kvapp_node *node)
{
    uint64_t next_us = least(activity_next_us(node), client_buffers_next_us(node->front));
    const struct list *dirty = &node->front->dirty;
    for (const struct list *at = dirty->next; at != dirty; at = at->next) {
        uint64_t us = send_buffer_next_us(&CONTAINER_OF(at, struct client_connection, dirty)->out);
        next_us = us < next_us ? us : next_us;
    }
    return next_us;
}
