/*
 * Derives the addresses and ids that Redis clients see from the cluster's membership.
 */
#include "redis/members.h"

#include "redis/contacts.h"
#include "redis/state/handlers.h"
#include "server/route.h"

#include <inttypes.h>
#include <stdio.h>

bool members_split_address(const char *peer_address, uint32_t port_offset,
                           struct member_address *member)
{
    char address[ADDRESS_SIZE_MAX];
    if (address_add_port(peer_address, port_offset, address) != 0) {
        return false;
    }
    const char *colon = strrchr(address, ':');
    uint64_t port = 0;
    if (colon == NULL || !redis_parse_number(slice_of_string(colon + 1), &port)) {
        return false;
    }
    address_host(address, member->host);
    member->port = (unsigned)port;
    return true;
}

void members_announce(const struct contact *contact, uint32_t direct_offset,
                      struct member_address *member)
{
    static const struct contact none;
    contact = contact != NULL ? contact : &none;
    if (contact->host[0] != '\0') {
        memcpy(member->host, contact->host, sizeof member->host);
    }
    member->port = contact->port != 0 ? contact->port : member->port;
    if (direct_offset != 0 && contact->direct_port != 0) {
        member->port = contact->direct_port;
    } else if (member->port + direct_offset <= UINT16_MAX) {
        member->port += direct_offset;
    }
}

static bool describe(const struct front *front, uint64_t id, const char *address, bool is_direct,
                     struct member_address *ret_member)
{
    if (address == NULL ||
        !members_split_address(address, front->config->client_port_offset, ret_member)) {
        return false;
    }
    const struct contact *contact = contact_find(contacts_known(front), id);
    members_announce(contact, is_direct && contact != NULL ? contact->direct_offset : 0,
                     ret_member);
    ret_member->id = id;
    return true;
}

bool members_find(const struct front *front, uint64_t id, struct member_address *ret_member)
{
    return describe(front, id, view_of_member(front->node, id).address, false, ret_member);
}

bool members_find_leader(const struct front *front, struct member_address *ret_leader)
{
    return describe(front, view_leader(front->node), view_leader_address(front->node), false,
                    ret_leader);
}

bool members_find_direct_leader(const struct front *front, struct member_address *ret_leader)
{
    return describe(front, view_leader(front->node), view_leader_address(front->node), true,
                    ret_leader);
}

bool members_leader_address(const struct front *front, char ret_address[ADDRESS_SIZE_MAX])
{
    const char *leader = view_leader_address(front->node);
    return leader != NULL &&
           address_add_port(leader, front->config->client_port_offset, ret_address) == 0;
}

bool members_is_master(const struct front *front)
{
    return view_is_leader(front->node) || front->options->redis_role == KVAPP_REDIS_MASTER;
}

enum slot_check_mode slot_check_mode(const struct front *front)
{
    const struct kv *kv = view_keys(front->node);
    return kv == NULL || front->shards->is_sharded
               ? SLOT_CHECK_OFF
               : (enum slot_check_mode)kv_setting(kv, SETTING_CHECK_SLOTS)->number;
}

bool members_sees_all_shards(const struct front *front, const struct client_connection *connection)
{
    return connection != NULL ? route_forwards(connection) : front->shards->has_direct_port;
}

enum kvapp_redis_mode members_mode(const struct front *front,
                                   const struct client_connection *connection)
{
    const bool forwards = members_sees_all_shards(front, connection);
    return (front->shards->is_sharded && !forwards) || slot_check_mode(front) == SLOT_CHECK_ENFORCE
               ? KVAPP_REDIS_CLUSTER
               : front->options->redis_mode;
}

size_t members_list(const struct front *front, uint64_t excluded,
                    struct member_address ret_members[MEMBERS_MAX])
{
    const struct members members = view_members(front->node);
    size_t count = 0;
    for (size_t i = 0; i < members.count; i++) {
        uint64_t id = members.at[i].id;
        if (id != excluded && !members.at[i].is_witness &&
            members_find(front, id, &ret_members[count])) {
            count++;
        }
    }
    return count;
}

size_t members_list_replicas(struct front *front, struct member_address ret_members[MEMBERS_MAX])
{
    const size_t count = members_list(front, front->config->id, ret_members);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (view_of_member(front->node, ret_members[i].id).is_reachable) {
            ret_members[kept++] = ret_members[i];
        }
    }
    return kept;
}

void members_format_id(uint64_t cluster_id, uint64_t id, char ret_id[MEMBER_ID_SIZE])
{
    (void)snprintf(ret_id, MEMBER_ID_SIZE, "%016" PRIx64 "%08x%016" PRIx64, cluster_id, 0u, id);
}

void members_redis_id(const struct front *front, uint64_t id, char ret_id[MEMBER_ID_SIZE])
{
    members_format_id(view_of(front->node).cluster_id, id, ret_id);
}
