/* The servers of all shards. A supervisor restarts each one that is down. */
#include "sim/shards/run.h"

#include "base/fixed_text.h"
#include "cluster/node.h"
#include "server/server.h"

#include <stdio.h>

enum {
    RAFT_PORT = 7000,
    CLIENT_PORT = 8000,
    FIRST_START_US = 200 * 1000,
    SEGMENT_SIZE = 512 * 1024,
    CACHE_SIZE = 1024 * 1024,
};

/* ---- processes ---- */

static void log_line(void *context, enum kvapp_log_level level, const char *line)
{
    const struct shard_node *server = context;
    (void)level;
    if (!server->is_muted) {
        SIMULATION_TRACE(&server->group->run->simulation, server->name, "%s", line);
    }
}

void shard_node_start(struct shard_node *server)
{
    const struct group *group = server->group;
    struct simulation *simulation = &group->run->simulation;
    if (server->node != NULL || server->is_destroyed) {
        return;
    }
    sim_world_cancel(simulation->world, &server->supervisor);
    sim_host_boot(server->host, &server->io);
    struct kvapp_node_options options;
    kvapp_node_options_init(&options);
    options.protected_mode = false; /* Simulated clients have their own hosts, and no password. */
    options.node_id = server->id;
    options.bind = server->address;
    options.witness = server->is_witness;
    options.cluster = group->parent == NULL ? group->list : NULL;
    options.join = group->parent == NULL ? NULL : group->parent->nodes[0].address;
    options.has_shard = !group->lacks_option;
    options.redis_mode = group->lacks_option ? KVAPP_REDIS_CLUSTER : options.redis_mode;
    options.shard = group->shard;
    options.data_dir = "/data";
    options.timing = group->run->timing;
    options.segment_size = SEGMENT_SIZE;
    options.cache_size = CACHE_SIZE;
    options.snapshot_entries = group->run->snapshot_entries;
    options.log = log_line;
    options.log_context = server;
    options.log_level =
        trace_wanted(simulation->options->trace, TRACE_DEBUG) ? KVAPP_LOG_DEBUG : KVAPP_LOG_ERROR;
    server->keys_digest = server->other_digest = 0;
    char error[512];
    if (node_new_on(server->io, &options, error, sizeof error, &server->node) != 0) {
        simulation_fail(simulation, "start", "%s cannot be created: %s", server->name, error);
        io_free(server->io);
    }
}

static void free_process(struct shard_node *server)
{
    server->is_muted = true;
    kvapp_node_free(server->node);
    server->is_muted = false;
    io_free(server->io);
    server->node = NULL;
    server->is_stopping = false;
}

void shard_node_crash(struct shard_node *server, enum sim_crash crash, uint64_t down_us)
{
    struct simulation *simulation = &server->group->run->simulation;
    if (server->node != NULL) {
        simulation->result->crashes++;
        sim_host_crash(server->host, crash);
        free_process(server);
    }
    sim_world_schedule_in(simulation->world, &server->supervisor, down_us);
}

void shard_node_stop(struct shard_node *server)
{
    if (server->node != NULL && !server->is_stopping) {
        server->is_stopping = true;
        kvapp_node_stop(server->node);
        sim_host_wake(server->host);
    }
}

static void supervise(struct sim_event *event)
{
    shard_node_start(CONTAINER_OF(event, struct shard_node, supervisor));
}

static void turn(void *context)
{
    struct shard_node *server = context;
    struct simulation *simulation = &server->group->run->simulation;
    struct kvapp_node *node = server->node;
    const bool was_leader = view_is_leader(node);
    (void)kvapp_node_step(node, 0);
    if (node->shared.state != NODE_ENDED) {
        simulation->result->elections += !was_leader && view_is_leader(node);
        checks_after_turn(server);
        splits_after_turn(server);
        if (node->shared.more_work) {
            sim_host_wake(server->host);
        }
        return;
    }
    if (!server->is_stopping || node->ended_err != 0) {
        simulation_fail(simulation, "stays-up", "%s stopped unexpectedly: %s", server->name,
                        kvapp_node_error(node));
    }
    free_process(server);
    sim_world_schedule_in(simulation->world, &server->supervisor, FIRST_START_US);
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
        .group = group, .id = id, .is_witness = is_witness, .supervisor.run = supervise};
    (void)snprintf(host, sizeof host, "10.0.%u.%u", network % GROUPS_MAX, id % 10);
    (void)snprintf(server->address, sizeof server->address, "%s:%d", host, RAFT_PORT);
    (void)snprintf(server->client_address, sizeof server->client_address, "%s:%d", host,
                   CLIENT_PORT);
    (void)snprintf(server->name, sizeof server->name, "server %u.%u", network, id);
    const size_t size = strlen(group->list);
    (void)snprintf(group->list + size, sizeof group->list - size, "%s%u=%s:%d",
                   size == 0 ? "" : ",", id, host, RAFT_PORT);
    server->host = sim_host_new(run->simulation.world, host);
    CHECK(sim_disk_make_path(server->host, "/data") == 0);
    sharded_add_process(run, server->host, (struct process){.turn = turn, .context = server});
    sim_world_schedule_in(run->simulation.world, &server->supervisor,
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
            sim_world_cancel(run->simulation.world, &server->supervisor);
            if (server->node != NULL) {
                sim_host_crash(server->host, SIM_CRASH_KILL);
                free_process(server);
            }
        }
        run->simulation.result->commits += group->applied_index;
    }
}

void group_wipe(struct group *group)
{
    for (size_t i = 0; i < group->count; i++) {
        struct shard_node *server = &group->nodes[i];
        shard_node_crash(server, SIM_CRASH_POWER, sharded_draw(group->run, 0, FIRST_START_US));
        sim_disk_wipe(server->host);
        server->is_destroyed = false;
        CHECK(sim_disk_make_path(server->host, "/data") == 0);
    }
    group->was_assigned = group->is_ready = group->lacks_option = false;
    group->parent = NULL;
    group->applied_index = 0;
}

struct shard_node *group_draw_data_member(struct group *group)
{
    const size_t count = group->count - group->nodes[group->count - 1].is_witness;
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
        member->is_witness = server->is_witness;
        text_copy(member->address, sizeof member->address, slice_of_string(server->address));
        if (server->node != NULL && view_is_leader(server->node)) {
            row.cluster_id = view_of(server->node).cluster_id;
        }
    }
    return row;
}

struct group *group_at(struct sharded *run, struct slice address)
{
    for (struct group *group = run->groups; group < run->groups + run->group_count; group++) {
        for (size_t i = 0; i < group->count; i++) {
            const struct shard_node *server = &group->nodes[i];
            if (!server->is_witness &&
                slice_equal(address, slice_of_string(server->client_address))) {
                return group;
            }
        }
    }
    return NULL;
}

void groups_list(const struct sharded *run, char text[SIMULATED_SHARDS_MAX * LIST_SIZE])
{
    size_t size = 0;
    for (unsigned shard = 0; shard < run->count; shard++) {
        size += (size_t)snprintf(text + size, SIMULATED_SHARDS_MAX * LIST_SIZE - size, "%s%s",
                                 shard == 0 ? "" : "/", run->current[shard]->list);
    }
}
