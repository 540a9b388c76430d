/* Redis's "cluster" commands, which describe the shards. */
#include "base/amounts.h"
#include "redis/contacts.h"
#include "redis/execute.h"
#include "redis/members.h"
#include "server/connections/front.h"
#include "shards/direct_port.h"
#include "shards/overview.h"
#include "shards/shards.h"
#include "store/encoding/shard_directory.h"

#include <inttypes.h>

/* ---- the topology ---- */

/*
 * The shards and their servers, as Redis Cluster clients see them. A cluster without shards looks
 * like one shard that has all slots. Witnesses are never listed.
 */

struct topology_node {
    struct member_address address;
    unsigned peer_port;
    char id[MEMBER_ID_SIZE];
    bool is_self;
    bool is_reachable;
    bool serves; /* It is reachable, and has its data. */
};

struct topology_shard {
    char id[MEMBER_ID_SIZE];
    uint64_t epoch;
    uint64_t commit_index;
    /* The index of the master in `nodes`; `count`: there is none. With shards there always is one,
     * because some clients do not start unless every slot has an address. */
    size_t primary;
    size_t count;
    struct topology_node nodes[MEMBERS_MAX];
};

static size_t topology_count(const struct front *front)
{
    return front->shards->directory == NULL ? 1 : front->shards->directory->count;
}

/* As shard_directory_next_range. */
static bool topology_next_range(const struct front *front, struct slot_range *range)
{
    if (front->shards->directory != NULL) {
        return shard_directory_next_range(front->shards->directory, range);
    }
    const bool is_first = range->end == 0;
    *range = (struct slot_range){.end = SLOTS};
    return is_first;
}

static unsigned port_of(const char *address)
{
    struct member_address parts;
    CHECK(members_split_address(address, 0, &parts));
    return parts.port;
}

static void describe_only_shard(const struct front *front, struct topology_shard *shard)
{
    const struct group_view view = view_of(front->node);
    struct member_address members[MEMBERS_MAX];
    shard->epoch = view.term;
    shard->commit_index = view.commit_index;
    shard->primary = shard->count = members_list(front, 0, members);
    members_format_id(view.cluster_id, 0, shard->id); /* No member has the id 0. */
    for (size_t i = 0; i < shard->count; i++) {
        const uint64_t id = members[i].id;
        struct topology_node *node = &shard->nodes[i];
        node->address = members[i];
        node->peer_port = port_of(view_of_member(front->node, id).address);
        members_format_id(view.cluster_id, id, node->id);
        node->is_self = id == front->config->id;
        node->is_reachable = view_of_member(front->node, id).is_reachable;
        node->serves = contacts_can_serve(front, id);
        shard->primary = id == view_leader(front->node) ? i : shard->primary;
    }
}

static void describe_row(const struct front *front, unsigned number, struct topology_shard *shard)
{
    const struct shard_row *row = &front->shards->directory->rows[number];
    const struct shard_view view = shards_view(front->shards, number);
    /* GLIDE notices a split by a higher epoch. */
    shard->epoch = view.status.term + front->shards->directory->count;
    /* A child has its parent's cluster id. */
    const uint64_t name = row->has_parent ? row->identity : row->cluster_id;
    shard->commit_index = view.status.commit_index;
    shard->count = 0;
    members_format_id(name, 0, shard->id);
    for (size_t i = 0; i < row->member_count; i++) {
        const struct shard_member *member = &row->members[i];
        if (member->is_witness) {
            continue;
        }
        shard->primary = member == view.primary ? shard->count : shard->primary;
        struct topology_node *node = &shard->nodes[shard->count++];
        node->peer_port = port_of(member->address);
        node->address = direct_port_address(front, number, member);
        members_format_id(name, member->id, node->id);
        node->is_self = number == front->shards->number && member->id == front->config->id;
        node->is_reachable = view.is_linked && shard_status_reaches(&view.status, member->id);
        node->serves = node->is_reachable && direct_port_member_serves(front, number, member->id);
    }
}

static void topology_describe(const struct front *front, unsigned number,
                              struct topology_shard *ret_shard)
{
    ret_shard->primary = 0;
    if (front->shards->directory == NULL) {
        describe_only_shard(front, ret_shard);
    } else {
        describe_row(front, number, ret_shard);
    }
}

static bool has_primary(const struct topology_shard *shard)
{
    return shard->primary < shard->count;
}

static void describe_own(const struct front *front, struct topology_shard *ret_shard)
{
    topology_describe(front, front->shards->number, ret_shard);
}

/* ---- CLUSTER INFO ---- */

/* The slots that are unavailable. Those of a shard without a leader have only probably failed,
 * because an election may be under way. */
struct failed_slots {
    unsigned certain;
    unsigned probable;
};

static struct failed_slots count_failed_slots(const struct front *front, bool has_own_primary)
{
    const struct shard_directory *directory = front->shards->directory;
    struct failed_slots failed = {.certain = has_own_primary ? 0 : SLOTS};
    for (unsigned shard = 0; directory != NULL && shard < directory->count; shard++) {
        const struct shard_overview overview = shards_overview(front->shards, shard);
        if (!shard_overview_serves(&overview)) {
            *(overview.state == SHARD_NO_LEADER ? &failed.probable : &failed.certain) +=
                shard_directory_count_slots(directory, shard);
        }
    }
    return failed;
}

/* With shards, the state is ok while one is down, or new clients would refuse to use the others. */
static void cmd_cluster_info(const struct handler_call *call)
{
    const struct front *front = call->front;
    struct topology_shard shard;
    size_t node_count = 0;
    uint64_t newest_epoch = 0;
    for (unsigned i = 0; i < topology_count(front); i++) {
        topology_describe(front, i, &shard);
        node_count += shard.count;
        newest_epoch = larger(newest_epoch, shard.epoch);
    }
    describe_own(front, &shard);
    const bool is_ok = has_primary(&shard);
    const struct failed_slots failed = count_failed_slots(front, is_ok);
    struct buf text = {0};
    buf_print(&text, "cluster_enabled:1\r\ncluster_state:%s\r\ncluster_slots_assigned:%d\r\n",
              is_ok ? "ok" : "fail", SLOTS);
    buf_print(&text,
              "cluster_slots_ok:%u\r\ncluster_slots_pfail:%u\r\ncluster_slots_fail:%u\r\n"
              "cluster_known_nodes:%zu\r\ncluster_size:%zu\r\ncluster_current_epoch:%" PRIu64
              "\r\ncluster_my_epoch:%" PRIu64 "\r\n",
              SLOTS - failed.certain - failed.probable, failed.probable, failed.certain, node_count,
              topology_count(front), newest_epoch, shard.epoch);
    put_text_and_free(call->writer, &text);
}

static void cmd_cluster_keyslot(const struct handler_call *call)
{
    resp_integer(call->writer, key_slot(call->request->arguments[2]));
}

static void cmd_cluster_myid(const struct handler_call *call)
{
    char id[MEMBER_ID_SIZE];
    members_redis_id(call->front, call->front->config->id, id);
    resp_bulk_string(call->writer, id);
}

static void cmd_cluster_myshardid(const struct handler_call *call)
{
    struct topology_shard shard;
    describe_own(call->front, &shard);
    resp_bulk_string(call->writer, shard.id);
}

/* ---- CLUSTER NODES, CLUSTER REPLICAS ---- */

static void put_node_line(const struct front *front, unsigned number,
                          const struct topology_shard *shard, size_t index, struct buf *out)
{
    const struct topology_node *node = &shard->nodes[index];
    const bool leads = index == shard->primary;
    buf_print(out, "%s %s:%u@%u %s%s%s %s 0 0 %" PRIu64 " %s", node->id, node->address.host,
              node->address.port, node->peer_port, node->is_self ? "myself," : "",
              leads ? "master" : "slave", leads || node->serves ? "" : ",fail",
              leads || !has_primary(shard) ? "-" : shard->nodes[shard->primary].id, shard->epoch,
              node->is_reachable ? "connected" : "disconnected");
    for (struct slot_range range = {0}; leads && topology_next_range(front, &range);) {
        if (range.shard == number && range.end == range.first + 1) {
            buf_print(out, " %u", range.first);
        } else if (range.shard == number) {
            buf_print(out, " %u-%u", range.first, range.end - 1);
        }
    }
}

static void cmd_cluster_nodes(const struct handler_call *call)
{
    struct buf text = {0};
    for (unsigned number = 0; number < topology_count(call->front); number++) {
        struct topology_shard shard;
        topology_describe(call->front, number, &shard);
        for (size_t i = 0; i < shard.count; i++) {
            put_node_line(call->front, number, &shard, i, &text);
            buf_put_u8(&text, '\n');
        }
    }
    put_text_and_free(call->writer, &text);
}

static void put_replica_lines(const struct handler_call *call, unsigned number,
                              const struct topology_shard *shard)
{
    struct buf line = {0};
    resp_array(call->writer, shard->count - 1);
    for (size_t i = 0; i < shard->count; i++) {
        if (i != shard->primary) {
            buf_clear(&line);
            put_node_line(call->front, number, shard, i, &line);
            resp_bulk(call->writer, buf_slice(&line));
        }
    }
    buf_done(&line);
}

static void cmd_cluster_replicas(const struct handler_call *call)
{
    const struct slice id = call->request->arguments[2];
    for (unsigned number = 0; number < topology_count(call->front); number++) {
        struct topology_shard shard;
        topology_describe(call->front, number, &shard);
        for (size_t i = 0; i < shard.count; i++) {
            if (!slice_equal(id, slice_of_string(shard.nodes[i].id))) {
                continue;
            }
            if (i == shard.primary) {
                put_replica_lines(call, number, &shard);
            } else {
                resp_error(call->writer, "ERR The specified node is not a master");
            }
            return;
        }
    }
    resp_error(call->writer, "ERR Unknown node %.*s", (int)least(id.size, 128),
               (const char *)id.data);
}

/* ---- CLUSTER SLOTS, CLUSTER SHARDS ---- */

/* Appends an error if there is no leader: some clients would keep an empty list, and never find a
 * server again. */
static bool check_primary(const struct handler_call *call)
{
    struct topology_shard shard;
    describe_own(call->front, &shard);
    if (!has_primary(&shard)) {
        redis_error_of(KV_ERR_NO_LEADER, NULL, call->writer);
    }
    return has_primary(&shard);
}

/* Returns the nodes in the order that clients expect: the master comes first. */
static const struct topology_node *node_at(const struct topology_shard *shard, size_t place)
{
    return &shard->nodes[place == 0 ? shard->primary : place - (place <= shard->primary)];
}

/* Clients try every replica that is listed, so those that cannot serve are left out. */
static void put_range(const struct resp_writer *writer, const struct slot_range *range,
                      const struct topology_shard *shard)
{
    const struct topology_node *listed[MEMBERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < shard->count; i++) {
        const struct topology_node *node = node_at(shard, i);
        if (i == 0 || node->serves) {
            listed[count++] = node;
        }
    }
    resp_array(writer, 2 + count);
    resp_integer(writer, range->first);
    resp_integer(writer, range->end - 1);
    for (size_t i = 0; i < count; i++) {
        resp_array(writer, 4);
        resp_bulk_string(writer, listed[i]->address.host);
        resp_integer(writer, listed[i]->address.port);
        resp_bulk_string(writer, listed[i]->id);
        resp_array(writer, 0);
    }
}

/* Counts the ranges of one shard, or with SHARDS_MAX those of all. */
static size_t count_ranges(const struct front *front, unsigned number)
{
    size_t count = 0;
    for (struct slot_range range = {0}; topology_next_range(front, &range);) {
        count += number == SHARDS_MAX || range.shard == number;
    }
    return count;
}

static void cmd_cluster_slots(const struct handler_call *call)
{
    if (!check_primary(call)) {
        return;
    }
    resp_array(call->writer, count_ranges(call->front, SHARDS_MAX));
    for (struct slot_range range = {0}; topology_next_range(call->front, &range);) {
        struct topology_shard shard;
        topology_describe(call->front, range.shard, &shard);
        put_range(call->writer, &range, &shard);
    }
}

static void put_shard(const struct handler_call *call, unsigned number)
{
    const struct resp_writer *writer = call->writer;
    struct topology_shard shard;
    topology_describe(call->front, number, &shard);
    resp_map(writer, 2);
    resp_bulk_string(writer, "slots");
    resp_array(writer, 2 * count_ranges(call->front, number));
    for (struct slot_range range = {0}; topology_next_range(call->front, &range);) {
        if (range.shard == number) {
            resp_integer(writer, range.first);
            resp_integer(writer, range.end - 1);
        }
    }
    resp_bulk_string(writer, "nodes");
    resp_array(writer, shard.count);
    for (size_t i = 0; i < shard.count; i++) {
        const struct topology_node *node = node_at(&shard, i);
        resp_map(writer, 7);
        resp_field_string(writer, "id", node->id);
        resp_field_integer(writer, "port", node->address.port);
        resp_field_string(writer, "ip", node->address.host);
        resp_field_string(writer, "endpoint", node->address.host);
        resp_field_string(writer, "role", i == 0 ? "master" : "replica");
        resp_field_integer(writer, "replication-offset", (int64_t)shard.commit_index);
        resp_field_string(writer, "health",
                          !node->is_reachable      ? "fail"
                          : i == 0 || node->serves ? "online"
                                                   : "loading");
    }
}

static void cmd_cluster_shards(const struct handler_call *call)
{
    if (!check_primary(call)) {
        return;
    }
    resp_array(call->writer, topology_count(call->front));
    for (unsigned number = 0; number < topology_count(call->front); number++) {
        put_shard(call, number);
    }
}

/* ---- rows ---- */

#define ROW_DEFAULTS .group = "cluster"

static const struct command_row rows[] = {
    /* No server ever replies ASK, but some clients send this with each retry. */
    {.name = WITH_DEFAULTS("asking"),
     .arity = 1,
     .flags = ROW_FAST,
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Has no effect, because slots never move key by key",
     .categories = "connection",
     .redis = HANDLER(.execute = cmd_ok)},
    {.name = WITH_DEFAULTS("cluster|info"),
     .arity = 2,
     .flags = ROW_STALE,
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Returns the state of the cluster",
     .redis = HANDLER(.execute = cmd_cluster_info)},
    {.name = WITH_DEFAULTS("cluster|keyslot"),
     .arity = 3,
     .flags = ROW_STALE,
     .since = "3.0.0",
     .complexity = "O(N), N bytes of the key",
     .summary = "Returns the hash slot of a key",
     .syntax = "key:string",
     .redis = HANDLER(.execute = cmd_cluster_keyslot)},
    {.name = WITH_DEFAULTS("cluster|myid"),
     .arity = 2,
     .flags = ROW_STALE,
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Returns the id of this server",
     .redis = HANDLER(.execute = cmd_cluster_myid)},
    {.name = WITH_DEFAULTS("cluster|myshardid"),
     .arity = 2,
     .flags = ROW_ANY_TIME,
     .since = "7.2.0",
     .complexity = "O(1)",
     .summary = "Returns the id of this server's shard",
     .redis = HANDLER(.execute = cmd_cluster_myshardid)},
    {.name = WITH_DEFAULTS("cluster|nodes"),
     .arity = 2,
     .flags = ROW_STALE,
     .since = "3.0.0",
     .complexity = "O(N), N servers",
     .summary = "Describes each server in one line",
     .redis = HANDLER(.execute = cmd_cluster_nodes)},
    {.name = WITH_DEFAULTS("cluster|replicas"),
     .arity = 3,
     .flags = ROW_ADMIN | ROW_STALE,
     .since = "5.0.0",
     .complexity = "O(N), N servers",
     .summary = "Describes the replicas of a master, as CLUSTER NODES does",
     .syntax = "node-id",
     .redis = HANDLER(.execute = cmd_cluster_replicas)},
    {.name = WITH_DEFAULTS("cluster|shards"),
     .arity = 2,
     .flags = ROW_STALE,
     .since = "7.0.0",
     .complexity = "O(N), N servers",
     .summary = "Returns the slots and their servers, with health",
     .redis = HANDLER(.execute = cmd_cluster_shards)},
    {.name = WITH_DEFAULTS("cluster|slaves"),
     .arity = 3,
     .flags = ROW_ADMIN | ROW_STALE,
     .since = "3.0.0",
     .complexity = "O(N), N servers",
     .summary = "Describes the replicas of a master, as CLUSTER NODES does",
     .syntax = "node-id",
     .redis = HANDLER(.execute = cmd_cluster_replicas)},
    {.name = WITH_DEFAULTS("cluster|slots"),
     .arity = 2,
     .flags = ROW_STALE,
     .since = "3.0.0",
     .complexity = "O(N), N servers",
     .summary = "Returns the slots and their servers",
     .redis = HANDLER(.execute = cmd_cluster_slots)},
    /* Every server answers reads with the latest state, so there is no mode to change. */
    {.name = WITH_DEFAULTS("readonly"),
     .arity = 1,
     .flags = ROW_ANY_TIME | ROW_FAST,
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Allows reads from a follower on this connection",
     .categories = "connection",
     .redis = HANDLER(.execute = cmd_ok)},
    {.name = WITH_DEFAULTS("readwrite"),
     .arity = 1,
     .flags = ROW_ANY_TIME | ROW_FAST,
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
