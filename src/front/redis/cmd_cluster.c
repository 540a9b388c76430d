/*
 * Redis's "cluster" commands. Cluster clients see one shard that has all slots. The leader is its
 * master.
 */
#include "front/front.h"
#include "front/redis/execute.h"
#include "front/redis/members.h"

#include <inttypes.h>

enum { SLOTS = 16384 };

static void cmd_cluster_info(const struct handler_call *call)
{
    struct member_address leader;
    struct member_address members[MEMBERS_MAX];
    bool has_leader = members_find_leader(call->front, &leader);
    struct buf text = {0};
    buf_print(&text, "cluster_enabled:1\r\ncluster_state:%s\r\ncluster_slots_assigned:%d\r\n",
              has_leader ? "ok" : "fail", SLOTS);
    buf_print(&text,
              "cluster_slots_ok:%d\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:%d\r\n"
              "cluster_known_nodes:%zu\r\ncluster_size:1\r\ncluster_current_epoch:%" PRIu64
              "\r\ncluster_my_epoch:%" PRIu64 "\r\n",
              has_leader ? SLOTS : 0, has_leader ? 0 : SLOTS, members_list(call->front, 0, members),
              view_of(call->front->node).term, view_of(call->front->node).term);
    put_text_and_free(call->writer, &text);
}

static void cmd_cluster_keyslot(const struct handler_call *call)
{
    resp_integer(call->writer, redis_slot(call->request->arguments[2]));
}

static void cmd_cluster_myid(const struct handler_call *call)
{
    char id[MEMBER_ID_SIZE];
    members_redis_id(call->front, call->front->config->id, id);
    resp_bulk_string(call->writer, id);
}

static void cmd_cluster_myshardid(const struct handler_call *call)
{
    char id[MEMBER_ID_SIZE];
    members_redis_id(call->front, 0, id); /* No member has the id 0. */
    resp_bulk_string(call->writer, id);
}

static void cmd_cluster_nodes(const struct handler_call *call)
{
    struct front *front = call->front;
    struct member_address members[MEMBERS_MAX];
    size_t count = members_list(front, 0, members);
    uint64_t leader = view_leader(front->node);
    char leader_id[MEMBER_ID_SIZE];
    members_redis_id(front, leader, leader_id);
    struct buf text = {0};
    for (size_t i = 0; i < count; i++) {
        const struct member_address *member = &members[i];
        char id[MEMBER_ID_SIZE];
        members_redis_id(front, member->id, id);
        bool leads = member->id == leader;
        bool is_reachable = view_of_member(front->node, member->id).is_reachable;
        buf_print(&text, "%s %s:%u@%u %s%s%s %s 0 0 %" PRIu64 " %s%s\n", id, member->host,
                  member->port, member->port - front->config->client_port_offset,
                  member->id == front->config->id ? "myself," : "", leads ? "master" : "slave",
                  leads || is_reachable ? "" : ",fail", leads || leader == 0 ? "-" : leader_id,
                  view_of(front->node).term, is_reachable ? "connected" : "disconnected",
                  leads ? " 0-16383" : "");
    }
    put_text_and_free(call->writer, &text);
}

/* Lists the leader first, as clients expect it. Returns 0 after appending an error if there is no
 * leader: some clients would keep an empty list, and never find a server again. */
static size_t list_leader_first(struct front *front, struct member_address members[MEMBERS_MAX + 1],
                                const struct resp_writer *writer)
{
    if (!members_find_leader(front, &members[0])) {
        redis_error_of(KV_ERR_NO_LEADER, NULL, writer);
        return 0;
    }
    return 1 + members_list(front, members[0].id, members + 1);
}

static void cmd_cluster_slots(const struct handler_call *call)
{
    const struct resp_writer *writer = call->writer;
    struct member_address members[MEMBERS_MAX + 1];
    size_t count = list_leader_first(call->front, members, writer);
    if (count == 0) {
        return;
    }
    resp_array(writer, 1);
    count = members_remove_unreachable(call->front, members, 1, count);
    resp_array(writer, 2 + count);
    resp_integer(writer, 0);
    resp_integer(writer, SLOTS - 1);
    for (size_t i = 0; i < count; i++) {
        char id[MEMBER_ID_SIZE];
        members_redis_id(call->front, members[i].id, id);
        resp_array(writer, 4);
        resp_bulk_string(writer, members[i].host);
        resp_integer(writer, members[i].port);
        resp_bulk_string(writer, id);
        resp_array(writer, 0);
    }
}

static void cmd_cluster_shards(const struct handler_call *call)
{
    const struct resp_writer *writer = call->writer;
    struct member_address members[MEMBERS_MAX + 1];
    size_t count = list_leader_first(call->front, members, writer);
    if (count == 0) {
        return;
    }
    resp_array(writer, 1);
    resp_map(writer, 2);
    resp_bulk_string(writer, "slots");
    resp_array(writer, 2);
    resp_integer(writer, 0);
    resp_integer(writer, SLOTS - 1);
    resp_bulk_string(writer, "nodes");
    resp_array(writer, count);
    for (size_t i = 0; i < count; i++) {
        char id[MEMBER_ID_SIZE];
        members_redis_id(call->front, members[i].id, id);
        resp_map(writer, 7);
        resp_field_string(writer, "id", id);
        resp_field_integer(writer, "port", members[i].port);
        resp_field_string(writer, "ip", members[i].host);
        resp_field_string(writer, "endpoint", members[i].host);
        resp_field_string(writer, "role", i == 0 ? "master" : "replica");
        resp_field_integer(writer, "replication-offset",
                           (int64_t)view_of(call->front->node).commit_index);
        resp_field_string(writer, "health",
                          view_of_member(call->front->node, members[i].id).is_reachable ? "online"
                                                                                        : "fail");
    }
}

/* ---- rows ---- */

static const struct command_row rows[] = {
    {.name = "cluster|info",
     .arity = 2,
     .flags = ROW_STALE,
     .group = "cluster",
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Returns the state of the cluster",
     .redis = HANDLER(.execute = cmd_cluster_info)},
    {.name = "cluster|keyslot",
     .arity = 3,
     .flags = ROW_STALE,
     .group = "cluster",
     .since = "3.0.0",
     .complexity = "O(N), N bytes of the key",
     .summary = "Returns the hash slot of a key",
     .syntax = "key:string",
     .redis = HANDLER(.execute = cmd_cluster_keyslot)},
    {.name = "cluster|myid",
     .arity = 2,
     .flags = ROW_STALE,
     .group = "cluster",
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Returns the id of this server",
     .redis = HANDLER(.execute = cmd_cluster_myid)},
    {.name = "cluster|myshardid",
     .arity = 2,
     .flags = ROW_ANY_TIME,
     .group = "cluster",
     .since = "7.2.0",
     .complexity = "O(1)",
     .summary = "Returns the id of the only shard, which is the same on all servers",
     .redis = HANDLER(.execute = cmd_cluster_myshardid)},
    {.name = "cluster|nodes",
     .arity = 2,
     .flags = ROW_STALE,
     .group = "cluster",
     .since = "3.0.0",
     .complexity = "O(N), N servers",
     .summary = "Describes each server in one line",
     .redis = HANDLER(.execute = cmd_cluster_nodes)},
    {.name = "cluster|shards",
     .arity = 2,
     .flags = ROW_STALE,
     .group = "cluster",
     .since = "7.0.0",
     .complexity = "O(N), N servers",
     .summary = "Returns the slots and their servers, with health",
     .redis = HANDLER(.execute = cmd_cluster_shards)},
    {.name = "cluster|slots",
     .arity = 2,
     .flags = ROW_STALE,
     .group = "cluster",
     .since = "3.0.0",
     .complexity = "O(N), N servers",
     .summary = "Returns the slots and their servers",
     .redis = HANDLER(.execute = cmd_cluster_slots)},
    /* Every server answers reads with the latest state, so there is no mode to change. */
    {.name = "readonly",
     .arity = 1,
     .flags = ROW_ANY_TIME | ROW_FAST,
     .group = "cluster",
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Allows reads from a follower on this connection",
     .categories = "connection",
     .redis = HANDLER(.execute = cmd_ok)},
    {.name = "readwrite",
     .arity = 1,
     .flags = ROW_ANY_TIME | ROW_FAST,
     .group = "cluster",
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Turns READONLY off",
     .categories = "connection",
     .redis = HANDLER(.execute = cmd_ok)},
    {.name = "sentinel|myid",
     .arity = 2,
     .group = "sentinel",
     .since = "6.2.0",
     .complexity = "O(1)",
     .summary = "Returns the id of this server",
     .categories = "connection",
     .redis = HANDLER(.execute = cmd_cluster_myid)},
};

const struct command_rows redis_cluster_rows = COMMAND_ROWS(rows);
