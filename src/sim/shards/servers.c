/* The servers of all shards. A supervisor restarts each one that is down. */
#include "sim/shards/run.h"

#include "base/fixed_text.h"

#include <stdio.h>

enum {
    CLIENT_PORT = 8000,
    DIRECT_PORT = CLIENT_PORT + 500, /* as the option in shard_node_start says */
    FIRST_START_US = 200 * 1000,
    SEGMENT_SIZE = 512 * 1024,
    CACHE_SIZE = 1024 * 1024,
};

/* ---- processes ---- */

void shard_node_start(struct shard_node *server)
{
    const struct group *group = server->group;
    if (server->base.node != NULL || server->is_destroyed) {
        return;
    }
    struct kvapp_node_options options;
    sim_server_boot(&server->base, &options);
    options.node_id = server->id;
    options.cluster = group->parent == NULL ? group->list : NULL;
    options.join = group->parent == NULL ? NULL : group->parent->nodes[0].base.address;
    options.has_shard = !group->lacks_option;
    options.redis_mode = group->lacks_option ? KVAPP_REDIS_CLUSTER : options.redis_mode;
    options.shard = group->shard;
    /* As an option, it also opens the port before a first split. */
    static const struct kvapp_setting direct_port = {.name = "direct-port-offset", .value = "500"};
    options.cluster_settings = &direct_port;
    options.cluster_setting_count = group->shard == 0;
    options.timing = group->run->timing;
    options.segment_size = SEGMENT_SIZE;
    options.cache_size = CACHE_SIZE;
    options.snapshot_entries = group->run->snapshot_entries;
    server->keys_digest = server->other_digest = server->links_digest = 0;
    (void)sim_server_launch(&server->base, &options);
}

void shard_node_crash(struct shard_node *server, enum sim_crash crash, uint64_t down_us)
{
    sim_server_crash(&server->base, crash);
    sim_world_schedule_in(server->base.simulation->world, &server->base.supervisor, down_us);
}

static void supervise(struct sim_event *event)
{
    shard_node_start(CONTAINER_OF(event, struct shard_node, base.supervisor));
}

static void turn(void *context)
{
    struct shard_node *server = context;
    struct simulation *simulation = &server->group->run->simulation;
    struct kvapp_node *node = server->base.node;
    const bool was_leader = view_is_leader(node);
    (void)kvapp_node_step(node, 0);
    if (node->shared.state != NODE_ENDED) {
        simulation->result->elections += !was_leader && view_is_leader(node);
        checks_after_turn(server);
        splits_after_turn(server);
        if (node->shared.more_work) {
            sim_host_wake(server->base.host);
        }
        return;
    }
    if (!server->base.stopping || node->ended_err != 0) {
        simulation_fail(simulation, "stays-up", "%s stopped unexpectedly: %s", server->base.name,
                        kvapp_node_error(node));
    }
    sim_server_free_process(&server->base);
    sim_world_schedule_in(simulation->world, &server->base.supervisor, FIRST_START_US);
}

/* ---- groups ---- */

static void add_member(struct group *group, bool is_witness)
{
    struct sharded *run = group->run;
    struct shard_node *server = &group->nodes[group->count++];
    const unsigned network = (unsigned)(group - run->groups);
    const unsigned id = (unsigned)group->count + (group->parent == NULL ? 0 : 100 * group->shard);
    char host[16];
    *server = (struct shard_node){
        .group = group, .id = id, .base = {.is_witness = is_witness, .supervisor.run = supervise}};
    (void)snprintf(host, sizeof host, "10.0.%u.%u", network % GROUPS_MAX, id % 10);
    sim_server_init(&server->base, &run->simulation, host);
    (void)snprintf(server->direct_address, sizeof server->direct_address, "%s:%d", host,
                   DIRECT_PORT);
    (void)snprintf(server->client_address, sizeof server->client_address, "%s:%d", host,
                   CLIENT_PORT);
    (void)snprintf(server->base.name, sizeof server->base.name, "server %u.%u", network, id);
    const size_t size = strlen(group->list);
    (void)snprintf(group->list + size, sizeof group->list - size, "%s%u=%s:%d",
                   size == 0 ? "" : ",", id, host, SERVER_RAFT_PORT);
    sharded_add_process(run, server->base.host, (struct process){.turn = turn, .context = server});
    sim_world_schedule_in(run->simulation.world, &server->base.supervisor,
                          sharded_draw(run, 0, FIRST_START_US));
    run->simulation.result->servers++;
}

struct group *group_add(struct sharded *run, unsigned shard, struct group *parent)
{
    const struct simulation_options *options = run->simulation.options;
    CHECK(run->group_count < GROUPS_MAX);
    struct group *group = run->current[shard] = &run->groups[run->group_count++];
    group->run = run;
    group->shard = shard;
    group->parent = parent;
    group->lacks_option = run->count == 1 && parent == NULL;
    group->was_assigned = group->lacks_option || parent != NULL;
    const bool is_alone = sharded_chance(run, 40) && !options->has_witnesses;
    const bool has_witness = sharded_chance(run, 40) || options->has_witnesses;
    const size_t count = options->servers != 0 ? options->servers : is_alone ? 1 : GROUP_SIZE_MAX;
    for (size_t i = 0; i < count; i++) {
        add_member(group, has_witness && i == GROUP_SIZE_MAX - 1);
    }
    return group;
}

void groups_free(struct sharded *run)
{
    for (struct group *group = run->groups; group < run->groups + run->group_count; group++) {
        for (struct shard_node *server = group->nodes; server < group->nodes + group->count;
             server++) {
            sim_server_done(&server->base);
        }
        run->simulation.result->commits += group->applied_index;
    }
}

void group_wipe(struct group *group)
{
    for (size_t i = 0; i < group->count; i++) {
        struct shard_node *server = &group->nodes[i];
        shard_node_crash(server, SIM_CRASH_POWER, sharded_draw(group->run, 0, FIRST_START_US));
        sim_server_wipe_disk(&server->base);
        server->is_destroyed = false;
    }
    group->was_assigned = group->is_ready = group->lacks_option = false;
    group->parent = NULL;
    group->applied_index = 0;
}

struct shard_node *group_draw_data_member(struct group *group)
{
    const size_t count = group->count - group->nodes[group->count - 1].base.is_witness;
    const size_t place = sharded_draw(group->run, 0, count - 1);
    return &group->nodes[(place + group->nodes[place].is_destroyed) % count];
}

struct shard_row group_describe(const struct group *group, uint32_t client_port_offset)
{
    struct shard_row row = {.client_port_offset = client_port_offset, .member_count = group->count};
    for (size_t i = 0; i < group->count; i++) {
        const struct shard_node *server = &group->nodes[i];
        struct shard_member *member = &row.members[i];
        member->id = server->id;
        member->is_witness = server->base.is_witness;
        text_copy(member->address, sizeof member->address, slice_of_string(server->base.address));
        if (server->base.node != NULL && view_is_leader(server->base.node)) {
            row.cluster_id = view_of(server->base.node).cluster_id;
        }
    }
    return row;
}

const struct shard_node *data_member_at(const struct sharded *run, struct slice address)
{
    for (const struct group *group = run->groups; group < run->groups + run->group_count; group++) {
        for (size_t i = 0; i < group->count; i++) {
            const struct shard_node *server = &group->nodes[i];
            if (!server->base.is_witness && (slice_equal_string(address, server->client_address) ||
                                             slice_equal_string(address, server->direct_address))) {
                return server;
            }
        }
    }
    return NULL;
}

struct group *group_at(struct sharded *run, struct slice address)
{
    const struct shard_node *server = data_member_at(run, address);
    return server == NULL ? NULL : server->group;
}

void groups_list(const struct sharded *run, char text[SIMULATED_SHARDS_MAX * LIST_SIZE])
{
    size_t size = 0;
    for (unsigned shard = 0; shard < run->count; shard++) {
        size += (size_t)snprintf(text + size, SIMULATED_SHARDS_MAX * LIST_SIZE - size, "%s%s",
                                 shard == 0 ? "" : "/", run->current[shard]->list);
    }
}
