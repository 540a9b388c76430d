/*
 * Redis's "sentinel" commands. Clients ask a Sentinel for the address of the master. Every server
 * acts as a Sentinel, and every master name refers to the leader.
 */
#include "base/fixed_text.h"
#include "redis/contacts.h"
#include "redis/execute.h"
#include "redis/members.h"
#include "server/connections/front.h"

#include <stdio.h>

static void put_instance(struct front *front, const struct member_address *member, const char *name,
                         const char *kind, const struct resp_writer *writer)
{
    const bool is_reachable = view_of_member(front->node, member->id).is_reachable;
    const bool is_up =
        strcmp(kind, "slave") == 0 ? contacts_can_serve(front, member->id) : is_reachable;
    char flags[32]; /* "s_down" keeps clients from using an instance. */
    (void)snprintf(flags, sizeof flags, "%s%s%s", is_up ? "" : "s_down,", kind,
                   is_reachable ? "" : ",disconnected");
    char id[MEMBER_ID_SIZE];
    members_redis_id(front, member->id, id);
    struct member_address replicas[MEMBERS_MAX];
    resp_map(writer, 8);
    resp_field_string(writer, "name", name);
    resp_field_string(writer, "ip", member->host);
    resp_bulk_string(writer, "port");
    put_number_string(writer, member->port);
    resp_field_string(writer, "runid", id);
    resp_field_string(writer, "flags", flags);
    resp_field_string(writer, "link-pending-commands", "0");
    resp_bulk_string(writer, "num-slaves");
    put_number_string(writer, members_list(front, member->id, replicas));
    /* Libraries take this for the size of the group that elects, so witnesses count. */
    resp_bulk_string(writer, "num-other-sentinels");
    put_number_string(writer, view_members(front->node).count - 1);
}

/* The client will hear of a new leader by this name. */
static void note_name(const struct handler_call *call)
{
    sentinel_note_name(&call->front->redis->sentinel, call->request->arguments[2]);
}

static void put_master(const struct handler_call *call, const struct member_address *leader)
{
    const struct resp_request *request = call->request;
    char name[MASTER_NAME_SIZE] = MASTER_NAME_USUAL;
    if (request->count > 2 && request->arguments[2].size < sizeof name) {
        text_copy(name, sizeof name, request->arguments[2]);
    }
    put_instance(call->front, leader, name, "master", call->writer);
}

static void put_members(struct front *front, const struct member_address *members, size_t count,
                        const char *kind, const struct resp_writer *writer)
{
    resp_array(writer, count);
    for (size_t i = 0; i < count; i++) {
        char name[ADDRESS_SIZE_MAX + 8];
        (void)snprintf(name, sizeof name, "%s:%u", members[i].host, members[i].port);
        put_instance(front, &members[i], name, kind, writer);
    }
}

/* Whether the client must hear of this server alone in a list: sentinel.h. */
static bool lists_itself(struct client_connection *connection, enum told_role role,
                         struct member_address *ret_member)
{
    struct member_address own;
    if (!members_find(connection->front, connection->front->config->id, &own) ||
        !sentinel_role_offer(connection, role)) {
        return false;
    }
    *ret_member = own;
    return true;
}

/* SENTINEL GET-MASTER-ADDR-BY-NAME */
static void cmd_sentinel_address(const struct handler_call *call)
{
    struct member_address leader;
    note_name(call);
    if (!members_find_leader(call->front, &leader)) {
        resp_null_array(call->writer);
        return;
    }
    resp_array(call->writer, 2);
    resp_bulk_string(call->writer, leader.host);
    put_number_string(call->writer, leader.port);
}

static void cmd_sentinel_master(const struct handler_call *call)
{
    struct member_address leader;
    note_name(call);
    if (members_find_leader(call->front, &leader)) {
        put_master(call, &leader);
    } else {
        resp_error(call->writer, "ERR No such master with that name");
    }
}

static void cmd_sentinel_masters(const struct handler_call *call)
{
    struct member_address master;
    if (!members_find_leader(call->front, &master)) {
        resp_array(call->writer, 0);
        return;
    }
    (void)lists_itself(call->connection, TOLD_MASTER, &master);
    resp_array(call->writer, 1);
    put_master(call, &master);
}

static void cmd_sentinel_replicas(const struct handler_call *call)
{
    struct member_address leader;
    note_name(call);
    bool has_leader = members_find_leader(call->front, &leader);
    struct member_address replicas[MEMBERS_MAX];
    const size_t count = has_leader && lists_itself(call->connection, TOLD_REPLICA, &replicas[0])
                             ? 1
                             : members_list(call->front, has_leader ? leader.id : 0, replicas);
    put_members(call->front, replicas, count, "slave", call->writer);
}

static void cmd_sentinel_sentinels(const struct handler_call *call)
{
    note_name(call);
    struct member_address others[MEMBERS_MAX];
    const size_t count = members_list(call->front, call->front->config->id, others);
    put_members(call->front, others, count, "sentinel", call->writer);
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "sentinel", .categories = "connection"
#define LIKE_SENTINEL_SLAVES                                                                       \
    .arity = 3, .complexity = "O(N), N replicas", .syntax = "master-name",                         \
    .redis = HANDLER(.execute = cmd_sentinel_replicas)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("sentinel|get-master-addr-by-name"),
     .arity = 3,
     .since = "2.8.4",
     .complexity = "O(1)",
     .summary = "Returns the address of the primary",
     .syntax = "master-name",
     .redis = HANDLER(.execute = cmd_sentinel_address)},
    {.name = WITH_DEFAULTS("sentinel|master"),
     .arity = 3,
     .since = "2.8.4",
     .complexity = "O(1)",
     .summary = "Describes the primary",
     .syntax = "master-name",
     .redis = HANDLER(.execute = cmd_sentinel_master)},
    {.name = WITH_DEFAULTS("sentinel|masters"),
     .arity = 2,
     .since = "2.8.4",
     .complexity = "O(N), N primaries",
     .summary = "Describes every primary; there is one",
     .redis = HANDLER(.execute = cmd_sentinel_masters)},
    {.name = WITH_DEFAULTS("sentinel|replicas"),
     .since = "5.0.0",
     .summary = "Describes the replicas",
     LIKE_SENTINEL_SLAVES},
    {.name = WITH_DEFAULTS("sentinel|sentinels"),
     .arity = 3,
     .since = "2.8.4",
     .complexity = "O(N), N servers",
     .summary = "Describes other servers that know the primary",
     .syntax = "master-name",
     .redis = HANDLER(.execute = cmd_sentinel_sentinels)},
    {.name = WITH_DEFAULTS("sentinel|slaves"),
     .since = "2.8.0",
     .summary = "Describes the replicas",
     LIKE_SENTINEL_SLAVES},
};

const struct command_rows redis_sentinel_rows = COMMAND_ROWS(rows);
