/*
 * The URLs at which clients reach the members. Patroni and Go's Sync connect to them, so a client
 * gets URLs of the kind that it connected to: the etcd port or the client port, with or without
 * TLS. The membership does not include etcd ports, so members announce them in their reports.
 */
#include "etcd/maintenance/cluster.h"

#include "base/number.h"
#include "base/protobuf.h"
#include "cluster/peers/reports.h"
#include "etcd/etcd_front.h"
#include "server/connections/front.h"

#include <inttypes.h>

static uint32_t known_port(const struct front *front, uint64_t id)
{
    const struct etcd_ports *ports = &front->etcd->ports;
    for (size_t i = 0; i < MEMBERS_MAX && id != front->config->id; i++) {
        if (ports->of[i].id == id) {
            return ports->of[i].port;
        }
    }
    return id == front->config->id ? front->options->etcd_port : 0;
}

/* A report is JSON (http_status_put_report). The name cannot be within a string there, where its
 * quotes would be escaped. */
static uint32_t reported_port(struct slice report)
{
    static const char name[] = ",\"etcd_port\":";
    const uint8_t *at = memmem(report.data, report.size, name, strlen(name));
    uint64_t port = 0;
    if (at != NULL) {
        at += strlen(name);
        const uint8_t *end = memchr(at, ',', (size_t)(slice_end(report) - at));
        (void)number_parse_digits(slice_of(at, end == NULL ? 0 : (size_t)(end - at)), &port);
    }
    return (uint32_t)port;
}

bool client_urls_learn(const struct etcd_call *call)
{
    struct front *front = call->front;
    if (!call->connection->is_at_etcd_port) {
        return true;
    }
    const bool has_all = reports_collect(front->reports);
    const struct members members = view_members(front->node);
    struct etcd_ports ports = {0};
    for (size_t i = 0; i < members.count; i++) {
        const uint64_t id = members.at[i].id;
        const struct slice report = reports_of(front->reports, id);
        ports.of[i].id = id;
        ports.of[i].port = report.size > 0 ? reported_port(report) : known_port(front, id);
    }
    front->etcd->ports = ports;
    return has_all;
}

void client_urls_put(const struct etcd_call *call, const struct member_view *member, uint32_t field,
                     struct buf *out)
{
    const struct client_connection *connection = call->connection;
    const uint32_t port = connection->is_at_etcd_port ? known_port(call->front, member->id) : 0;
    char address[ADDRESS_SIZE_MAX];
    /* gRPC can do without an etcd port, but the gateway cannot. */
    if ((port == 0 && connection->protocol == connection->port->gateway) ||
        address_add_port(member->address, call->front->config->client_port_offset, address) != 0) {
        return;
    }
    const size_t begin = protobuf_begin(out, field);
    buf_print(out, "http%s://", io_tls_is_on(connection->stream) ? "s" : "");
    if (port == 0) {
        buf_print(out, "%s", address);
    } else {
        buf_print(out, "%.*s:%" PRIu32, (int)(strrchr(address, ':') - address), address, port);
    }
    protobuf_end(out, begin);
}
