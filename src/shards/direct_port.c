#include "shards/direct_port.h"

#include "cluster/interface/health.h"
#include "redis/contacts.h"
#include "shards/internal.h"

#include <errno.h>

enum { RETRY_MS = 500 };

#define FAILURE "cannot listen on the direct port %u: %s"

static unsigned own_port(const struct front *front, uint32_t offset)
{
    struct member_address own;
    CHECK(members_split_address(front->config->client_listen, 0, &own));
    return own.port + offset;
}

static const char *failure_cause(const struct direct_port *port)
{
    return port->error == -ERANGE ? "ports end at 65535" : io_error_sentence(port->error);
}

static void open_port(struct front *front, struct direct_port *port)
{
    const int old_error = port->error;
    const unsigned number = port->offset == 0 ? 0 : own_port(front, port->offset);
    const int err = front_listen_directly(front, number > UINT16_MAX ? 0 : (uint16_t)number);
    port->error = number > UINT16_MAX ? -ERANGE : err;
    port->retry_ms = front_now_ms(front) + RETRY_MS;
    if (port->error == 0 && number != 0) {
        TRACE(front->trace, TRACE_INFO, "listening for Redis Cluster clients on port %u", number);
    } else if (port->error != 0 && port->error != old_error) {
        TRACE(front->trace, TRACE_WARN, FAILURE, number, failure_cause(port));
    }
}

void direct_port_step(struct front *front)
{
    struct direct_port *port = &server_of(front->shards)->direct_port;
    const struct map *map = view_map(front->node);
    if (map != NULL && map->settings[SETTING_DIRECT_PORT_OFFSET].number != port->offset) {
        *port = (struct direct_port){
            .offset = (uint32_t)map->settings[SETTING_DIRECT_PORT_OFFSET].number};
        open_port(front, port);
    } else if (port->error != 0 && front_now_ms(front) >= port->retry_ms) {
        open_port(front, port);
    }
    front->shards->has_direct_port = port->offset != 0 && front->shards->is_sharded;
}

void direct_port_check_health(const struct front *front, struct health *health)
{
    const struct direct_port *port = &server_of(front->shards)->direct_port;
    if (port->error != 0) {
        health_add(health, HEALTH_DIRECT_PORT, front->config->id,
                   FAILURE ". Free that port, or choose another with `kvapp client config set "
                           "direct-port-offset N`",
                   own_port(front, port->offset), failure_cause(port));
    }
}

/* ---- addresses ---- */

static const struct contact_list *contacts_of(const struct front *front, unsigned shard)
{
    return shard == front->shards->number ? contacts_known(front)
                                          : &server_of(front->shards)->dialers[shard].last_contacts;
}

bool direct_port_member_serves(const struct front *front, unsigned shard, uint64_t id)
{
    const struct contact_list *list = contacts_of(front, shard);
    const struct contact *contact = contact_find(list, id);
    return contact != NULL ? contact->serves : list->count == 0;
}

struct member_address direct_port_address(const struct front *front, unsigned shard,
                                          const struct shard_member *member)
{
    const struct shard_directory *directory = front->shards->directory;
    const struct shard_row *row = &directory->rows[shard];
    /* Clients are sent to the child of a split before it has links, but its parent knows it. */
    const bool is_newborn =
        contacts_of(front, shard)->count == 0 && row->has_parent && row->revision == 0;
    const struct contact *contact =
        contact_find(contacts_of(front, is_newborn ? row->parent : shard), member->id);
    const uint32_t offset = contact != NULL && contact->serves
                                ? contact->direct_offset
                                : server_of(front->shards)->direct_port.offset;
    struct member_address address = {.id = member->id};
    CHECK(members_split_address(member->address, row->client_port_offset, &address));
    members_announce(contact, directory->count > 1 ? offset : 0, &address);
    return address;
}
