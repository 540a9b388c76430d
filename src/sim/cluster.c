#include "sim/cluster.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "cluster/founding.h"
#include "log/layout.h"
#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/checks/server_checks.h"
#include "sim/faults/faults.h"
#include "sim/internals.h"
#include "sim/memory/ceiling.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    LOOK_US = 1000 * 1000,
    RESTART_US = 1000 * 1000, /* when the supervisor restarts a server that ended by itself */
    FIRST_START_US = 200 * 1000,
    RECOVERY_RUNS = 8,
    ETCD_PROGRESS_MS = 700,
    THREADS_SEEDS = 16, /* The servers have network threads in one of so many seeds. */
    UNDO_LOG_SEEDS = 3, /* The same for the log that they keep for undo. */
    UNDO_RETENTION_MS = 3000,
    SNAPSHOT_SECTORS = 64, /* snapshot_bytes in sectors; small, so leaders keep a short log */
};

bool server_is_member(const struct server *server)
{
    const struct reference_log *log = server->simulation->reference_log;
    return raft_find_member(log->membership->membership, server->number + 1) != NULL;
}

/* ---- start, crash, stop ---- */

static void supervise(struct sim_event *event)
{
    cluster_start(CONTAINER_OF(event, struct server, supervisor));
}

static void restart_later(struct server *server, uint64_t down_us)
{
    if (server->supervised && !server->refused && !server->retired) {
        sim_world_schedule_in(server->simulation->world, &server->supervisor, down_us);
    }
}

static uint64_t disk_errors(const struct simulation *simulation)
{
    const uint64_t *faults = sim_world_counters(simulation->world)->faults;
    return faults[SIM_FAULT_READ_ERROR] + faults[SIM_FAULT_WRITE_ERROR] +
           faults[SIM_FAULT_SYNC_ERROR];
}

/* Chooses the address for --join as an operator would: the one at which a present member listens.
 * The cluster may still have the old address of a member that has moved. */
static void draw_join(struct server *server)
{
    struct simulation *simulation = server->simulation;
    const struct raft_membership *members = simulation->reference_log->membership->membership;
    size_t count = members->count;
    CHECK(count > 0);
    size_t drawn = simulation_draw(simulation, 0, count - 1);
    for (size_t i = 0; i < 2 * count; i++) {
        const struct raft_member *member = &members->members[(drawn + i) % count];
        const struct server *other = &server->cluster->servers[member->id - 1];
        /* A member without a log cannot answer the new server, because it waits for an answer
         * itself. Choose one only if there is no other. */
        bool can_tell = !other->joins || other->view.log_count > 0 || i >= count;
        if (other != server && server_is_sound(other) && can_tell) {
            (void)snprintf(server->join, sizeof server->join, "%s", other->address);
            return;
        }
    }
    /* There is no other member, so use the server's own address. This works if its directory knows
     * the cluster, since the server then needs no answer. Otherwise the server ends, and gets
     * another address at its next start. */
    (void)snprintf(server->join, sizeof server->join, "%s", server->address);
}

static void take_role(struct server *server)
{
    struct simulation *simulation = server->simulation;
    if (server->is_witness != server->starts_as_witness) {
        simulation_reached(simulation,
                           server->is_witness ? REACHED_FROM_WITNESS : REACHED_TO_WITNESS);
    }
    server->is_witness = server->starts_as_witness;
    simulation->result->has_witness = simulation->result->has_witness || server->is_witness;
}

void cluster_start(struct server *server)
{
    struct cluster *cluster = server->cluster;
    struct simulation *simulation = cluster->simulation;
    if (server->node != NULL || server->refused || server->retired) {
        return;
    }
    server->starts++;
    take_role(server);
    struct kvapp_node_options options;
    sim_server_boot(server, &options);
    if (simulation->options->seed % THREADS_SEEDS == THREADS_SEEDS - 1 &&
        !simulation->options->calm) {
        sim_threads_start(server->io);
    }
    options.node_id = server->number + 1;
    if (server->disk != NULL) {
        options.cluster = cluster->unmounted_list;
    } else if (server->joins) {
        draw_join(server);
        options.join = server->join;
    } else {
        options.cluster = cluster->members;
    }
    options.timing = cluster->timing;
    options.reads = cluster->reads;
    options.redis_writes = cluster->redis_writes;
    options.segment_size = cluster->segment_size;
    options.cache_size = cluster->cache_size;
    options.snapshot_entries = cluster->snapshot_entries;
    options.snapshot_rate = cluster->snapshot_rate;
    if (simulation->options->has_pressure) {
        options.snapshot_bytes = ceiling_room(simulation->ceiling);
    } else if (cluster->snapshot_entries != UINT32_MAX) {
        options.snapshot_bytes = SNAPSHOT_SECTORS * larger(sim_disk_get(server->host)->sector_size,
                                                           DISK_SECTOR_SIZE_MIN);
    }
    if (server->is_witness && simulation_chance(simulation, 60)) {
        options.snapshot_bytes = DISK_SECTOR_SIZE_MIN; /* It copies most snapshots. */
    }
    if (cluster->archive_retention != 0) {
        options.archive_retention = cluster->archive_retention;
    }
    /* The default would outlast every run. */
    options.undo_retention_ms =
        simulation->options->seed % UNDO_LOG_SEEDS == 1 ? UNDO_RETENTION_MS : 0;
    options.etcd_progress_interval_ms = ETCD_PROGRESS_MS;
    /* The level changes what a server allocates, and --trace must not change a run in which memory
     * is short. */
    const bool logs_all = simulation->options->has_pressure ||
                          memory_faults_are_drawn(simulation->memory) ||
                          trace_wanted(simulation->options->trace, TRACE_DEBUG);
    options.log_level = logs_all ? KVAPP_LOG_DEBUG : KVAPP_LOG_INFO;
    server->view.fresh = server->disk == NULL;
    server->heard_leader = false;
    server->disk_errors = disk_errors(server->simulation);
    ceiling_begin_start(simulation->ceiling, server);
    const bool is_up = sim_server_launch(server, &options);
    ceiling_end_start(simulation->ceiling, server);
    if (!is_up) {
        return;
    }
    if (server->old && !quorums_is_upgraded(cluster)) {
        server->node->level.understood = LEVEL_FLOOR;
    } else {
        server->was_new = true;
        server->node->founding->is_skipped = simulation->options->calm;
    }
}

static void check_storage(struct server *server)
{
    server->heard_leader = server->heard_leader || kvapp_node_leader(server->node) != 0;
    if (server->node->core.storage != NULL) {
        if (!server->heard_leader && internals_log_was_quarantined(server->node->core.storage)) {
            simulation_fail(server->simulation, "repair",
                            "%s quarantined its log before it had heard from a leader",
                            server->name);
        }
        bool known;
        bool spares = internals_spares_sectors(server->node->core.storage, &known);
        server->spares_sectors = known ? spares : server->spares_sectors;
    }
}

/* Cuts the power. A log without the sector layout, as in a new cluster, cannot survive ruined
 * physical sectors, which may contain entries that were synced before. So the power loss ruins no
 * sectors of such a server. */
static void lose_power(struct server *server)
{
    const struct sim_disk_faults disk = *sim_disk_get(server->host);
    struct sim_disk_faults milder = disk;
    milder.ruin_ppm = server->spares_sectors ? disk.ruin_ppm : 0;
    sim_disk_set(server->host, &milder);
    sim_server_crash(server, SIM_CRASH_POWER);
    sim_disk_set(server->host, &disk);
}

void cluster_crash(struct server *server, enum sim_crash crash, uint64_t down_us)
{
    if (server->node == NULL) {
        return;
    }
    if (crash == SIM_CRASH_POWER) {
        lose_power(server);
    } else {
        sim_server_crash(server, crash);
    }
    restart_later(server, down_us);
}

void cluster_start_later(struct server *server, uint64_t after_us)
{
    if (server->node == NULL) {
        restart_later(server, after_us);
    }
}

void cluster_wipe(struct server *server, uint64_t down_us)
{
    cluster_crash(server, SIM_CRASH_POWER, down_us);
    SIMULATION_TRACE(server->simulation, server->name, "has its disk wiped");
    sim_server_wipe_disk(server);
    server->before_wipe = server->view;
    server->view = (struct view){0};
    server->founder = !server->joins;
    server->wiped = true;
    server->spares_sectors = false;
}

void cluster_unmount(struct server *server, uint64_t down_us)
{
    cluster_crash(server, SIM_CRASH_KILL, down_us);
    SIMULATION_TRACE(server->simulation, server->name, "starts without its disk");
    server->disk = sim_disk_snapshot(server->host);
    sim_server_wipe_disk(server);
    cluster_start_later(server, down_us);
}

void cluster_mount(struct server *server, uint64_t down_us)
{
    if (server->disk == NULL) {
        return;
    }
    cluster_crash(server, SIM_CRASH_KILL, down_us);
    SIMULATION_TRACE(server->simulation, server->name, "has its disk again");
    sim_disk_restore(server->host, server->disk);
    sim_image_free(server->disk);
    server->disk = NULL;
    cluster_start_later(server, down_us);
}

void cluster_move(struct server *server, const char *address, uint64_t down_us)
{
    SIMULATION_TRACE(server->simulation, server->name, "moves from %s to %s", server->address,
                     address);
    cluster_crash(server, SIM_CRASH_KILL, down_us);
    (void)snprintf(server->address, sizeof server->address, "%s", address);
    server->joins = true;
}

void cluster_retire(struct server *server)
{
    cluster_crash(server, SIM_CRASH_KILL, RESTART_US);
    sim_world_cancel(server->simulation->world, &server->supervisor);
    server->retired = true;
}

/* Whether a server had a good reason to end by itself. `opened` says whether it had opened its data
 * directory. */
static bool may_end(struct simulation *simulation, const struct server *server, int err,
                    bool opened)
{
    const struct sim_counters *counters = sim_world_counters(simulation->world);
    switch (err) {
    case KV_ERR_IO:
        simulation_reached(simulation, REACHED_DISK_FAILED);
        return server->may_be_damaged && disk_errors(simulation) > server->disk_errors;
    case KV_ERR_FULL:
        return !opened && counters->faults[SIM_FAULT_NO_SPACE] > 0;
    case KV_ERR_DAMAGED:
        return server->may_be_damaged;
    case KV_ERR_INVALID: /* The server had its own address for --join, because there was no other
                            member: draw_join. */
        return !opened && server->joins && strcmp(server->join, server->address) == 0;
    case KV_ERR_REMOVED:
        simulation_reached(simulation, REACHED_REMOVED_ENDED);
        return !server_is_member(server);
    default:
        return false;
    }
}

static void process_ended(struct server *server)
{
    struct simulation *simulation = server->simulation;
    int err = server->node->ended_err;
    bool opened = server->node->core.raft != NULL;
    char sentence[300];
    (void)snprintf(sentence, sizeof sentence, "%.299s", kvapp_node_error(server->node));
    SIMULATION_TRACE(simulation, server->name, "has stopped: %s",
                     err == 0 ? "as requested" : sentence);
    bool asked = server->stopping && err == 0;
    sim_server_free_process(server);
    if (!asked && !may_end(simulation, server, err, opened)) {
        simulation_fail(simulation, "stays-up", "%s stopped unexpectedly: %s", server->name,
                        sentence);
        return;
    }
    /* A server with a damaged log needs the other members to repair it. If it is the only member,
     * it refuses to start. */
    bool damaged =
        err == KV_ERR_DAMAGED || (err == KV_ERR_IO && !opened && sim_disk_damage(server->host) > 0);
    server->refused = damaged && !server->joins && server->cluster->first_count == 1;
    /* Sometimes the supervisor restarts a removed server once more. */
    server->retired = err == KV_ERR_REMOVED && !simulation_chance(simulation, 25);
    restart_later(server, RESTART_US);
}

static void step(struct server *server)
{
    struct ceiling *ceiling = server->simulation->ceiling;
    ceiling_enter(ceiling, server);
    (void)kvapp_node_step(server->node, 0);
    ceiling_leave(ceiling, server);
}

/* Runs a turn of a server whose disk is not mounted. The other checks do not apply, since its log
 * is not the cluster's. But it must not start a new cluster, because it can reach a server with
 * data. */
static void step_without_disk(struct server *server)
{
    struct simulation *simulation = server->simulation;
    step(server);
    if (kvapp_node_role(server->node) == RAFT_LEADER) {
        simulation_fail(simulation, "begin-anew",
                        "%s leads a new cluster without its disk, although %" PRIu64
                        " entries are committed and a server that has them was up",
                        server->name, simulation->reference_log->committed_count);
    }
}

bool cluster_turn(struct cluster *cluster, const struct sim_host *host)
{
    size_t number = sim_host_number(host);
    if (number >= SERVERS_MAX) {
        return false;
    }
    struct server *server = &cluster->servers[number];
    struct kvapp_node *node = server->node;
    CHECK(node != NULL);
    if (cluster->is_of_old_release && !server->wiped && server->disk == NULL &&
        node->peers->admission.is_asking && node->shared.state == NODE_STARTING) {
        admission_finish(node, node->config.list_hash); /* Old releases asked nobody. */
    }
    if (server->view.fresh) {
        /* Check the recovered state before the server's first turn can change it. Recovery needs
         * several rounds of I/O, of which some may complete at once. */
        ceiling_enter(cluster->simulation->ceiling, server);
        memory_account_use(&node->memory); /* as kvapp_node_step does */
        for (int i = 0; i < RECOVERY_RUNS && node->core.raft == NULL; i++) {
            CHECK(io_run(server->io, 0) == 0);
        }
        memory_account_use(NULL);
        ceiling_leave(cluster->simulation->ceiling, server);
        server_checks_after_recovery(cluster->simulation, server);
    }
    if (server->paused_leading) {
        server->paused_leading = false;
        if (cluster->simulation->reference_log->term_max > server->view.term) {
            simulation_reached(cluster->simulation, REACHED_LEADER_PAUSED);
        }
    }
    memory_faults_set_available(cluster->simulation->memory, server);
    crash_faults_before_turn(cluster->simulation->crashes, server);
    if (server->disk != NULL) {
        step_without_disk(server);
    } else {
        step(server);
        check_storage(server);
        server_checks_after_turn(cluster->simulation, server);
    }
    memory_faults_check_size(cluster->simulation->memory, server);
    if (crash_faults_after_turn(cluster->simulation->crashes, server)) {
        return true;
    }
    if (node->shared.state == NODE_ENDED) {
        process_ended(server);
    } else if (node->shared.more_work) {
        sim_host_wake(server->host);
    }
    return true;
}

/* ---- the cluster ---- */

struct server *cluster_raft_leader(struct cluster *cluster)
{
    struct server *leader = NULL;
    for (size_t i = 0; i < cluster->count; i++) {
        struct server *server = &cluster->servers[i];
        if (server->node != NULL && server->node->shared.state == NODE_SERVING &&
            kvapp_node_role(server->node) == RAFT_LEADER &&
            (leader == NULL || kvapp_node_term(server->node) > kvapp_node_term(leader->node))) {
            leader = server;
        }
    }
    return leader;
}

struct server *cluster_leader(struct cluster *cluster)
{
    struct server *leader = cluster_raft_leader(cluster);
    return leader != NULL && leader->is_witness ? NULL : leader;
}

static void look(struct sim_event *event)
{
    struct cluster *cluster = CONTAINER_OF(event, struct cluster, look);
    struct simulation *simulation = cluster->simulation;
    size_t leaders = 0;
    size_t up = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct kvapp_node *node = cluster->servers[i].node;
        leaders += node != NULL && kvapp_node_role(node) == RAFT_LEADER;
        up += node != NULL;
    }
    if (leaders > 1) {
        simulation_reached(simulation, REACHED_TWO_LEADERS);
    }
    cluster->leaderless = leaders == 0 ? cluster->leaderless + 1 : 0;
    if (cluster->leaderless == 2) {
        simulation_reached(simulation, REACHED_NO_LEADER);
    }
    if (up == 0) {
        simulation_reached(simulation, REACHED_ALL_DOWN);
    }
    sim_world_schedule_in(simulation->world, event, LOOK_US);
}

uint64_t cluster_election_us(const struct cluster *cluster)
{
    return (uint64_t)cluster->timing.election_max_ms * 1000;
}

struct server *cluster_draw_server(struct cluster *cluster)
{
    return &cluster->servers[simulation_draw(cluster->simulation, 0, cluster->count - 1)];
}

uint64_t cluster_start_count(const struct cluster *cluster)
{
    uint64_t count = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        count += cluster->servers[i].starts;
    }
    return count;
}

/* ---- creation and end ---- */

/* Derives the cluster's configuration from the seed: the server count, timeouts and sizes. */
static void draw_settings(struct cluster *cluster)
{
    struct simulation *simulation = cluster->simulation;
    static const uint32_t counts[] = {1, 3, 3, 3, 3, 3, 5, 5};
    uint64_t drawn = simulation_draw(simulation, 0, sizeof counts / sizeof counts[0] - 1);
    uint32_t wanted = simulation->options->servers;
    const uint32_t count =
        simulation->options->has_witnesses && counts[drawn] == 1 ? 3 : counts[drawn];
    cluster->count = wanted != 0 ? wanted : count;
    CHECK(cluster->count <= SERVERS_MAX);
    cluster->first_count = cluster->count;
    uint32_t heartbeat_ms = (uint32_t)simulation_draw(simulation, 5, 15) * 10;
    uint32_t min_ms = heartbeat_ms * (uint32_t)simulation_draw(simulation, 3, 5);
    cluster->timing = (struct kvapp_timing){
        .name = "simulated",
        .event_loop_ms = 10,
        .heartbeat_ms = heartbeat_ms,
        .election_min_ms = min_ms,
        .election_max_ms = min_ms * 2,
    };
    /* Log files are small, so that a run uses several of them, but large enough for large values
     * and for a disk that becomes full in the middle of a file. */
    cluster->segment_size = simulation_draw_wide(simulation, 160 * 1024, 1024 * 1024);
    bool snapshots = simulation_chance(simulation, 75);
    uint64_t longest = simulation_chance(simulation, 30) ? 20 : 1000;
    cluster->snapshot_entries =
        snapshots ? simulation_draw_wide(simulation, 10, longest) : UINT32_MAX;
    const uint64_t rate = simulation_draw_wide(simulation, 300, 300 * 1000);
    cluster->snapshot_rate = rate > 150 * 1000 ? UINT64_MAX /* auto */ : rate;
    cluster->cache_size = simulation_draw_wide(simulation, 4096, 1024 * 1024);
    cluster->steady = simulation_chance(simulation, 60);
    if (simulation_chance(simulation, 20)) {
        cluster->redis_writes =
            simulation_chance(simulation, 50) ? KVAPP_REDIS_MOVED : KVAPP_REDIS_REFUSE;
    }
    cluster->reads = (enum kvapp_reads)simulation_draw(simulation, KVAPP_READS_LEADER,
                                                       cluster->steady ? KVAPP_READS_LEASE
                                                                       : KVAPP_READS_LINEARIZABLE);
}

/* A pressure run moves much data, so its servers have the sizes of real ones. */
static void adapt_to_pressure(struct cluster *cluster)
{
    if (cluster->simulation->options->servers == 0) {
        cluster->count = cluster->first_count = least(cluster->count, 3);
    }
    cluster->segment_size = 8 * 1024 * 1024;
    cluster->snapshot_entries = UINT32_MAX;
    cluster->snapshot_rate = 100 * 1024 * 1024;
    cluster->cache_size = LIMIT(LOG_CACHE_SIZE_DEFAULT, 1024 * 1024);
    cluster->redis_writes = KVAPP_REDIS_FORWARD;
}

static void make_server(struct cluster *cluster, size_t number)
{
    struct server *server = &cluster->servers[number];
    char host[32];
    (void)snprintf(host, sizeof host, "10.0.0.%zu", number + 1);
    sim_server_init(server, cluster->simulation, host);
    (void)snprintf(server->name, sizeof server->name, "server %zu", number + 1);
    server->cluster = cluster;
    server->number = number;
    server->supervisor.run = supervise;
    server->supervised = true;
    server->joins = number >= cluster->first_count;
    server->founder = !server->joins;
    CHECK(sim_host_number(server->host) == number);
}

struct cluster *cluster_new(struct simulation *simulation)
{
    struct cluster *cluster = arena_new(&simulation->arena, 1, sizeof *cluster);
    cluster->simulation = simulation;
    draw_settings(cluster);
    if (simulation->options->has_pressure) {
        adapt_to_pressure(cluster);
    }
    size_t size = 0;
    for (size_t i = 0; i < SERVERS_MAX; i++) {
        make_server(cluster, i);
    }
    for (size_t i = 0; i < cluster->first_count; i++) {
        size += (size_t)snprintf(cluster->members + size, sizeof cluster->members - size,
                                 "%s%zu=%s", i == 0 ? "" : ",", i + 1, cluster->servers[i].address);
    }
    cluster->look.run = look;
    return cluster;
}

struct server *cluster_enlist(struct cluster *cluster)
{
    return cluster->count == SERVERS_MAX ? NULL : &cluster->servers[cluster->count++];
}

struct raft_membership *cluster_initial(const struct cluster *cluster)
{
    struct raft_membership *membership =
        arena_new(&cluster->simulation->arena, 1, sizeof *membership);
    membership->count = cluster->first_count;
    for (size_t i = 0; i < cluster->first_count; i++) {
        struct raft_member *member = &membership->members[i];
        member->id = i + 1;
        member->voter = true;
        (void)snprintf(member->address, sizeof member->address, "%s", cluster->servers[i].address);
    }
    return membership;
}

void cluster_begin(struct cluster *cluster)
{
    struct simulation *simulation = cluster->simulation;
    for (size_t i = 0; i < cluster->count; i++) {
        sim_world_schedule(simulation->world, &cluster->servers[i].supervisor,
                           simulation_draw(simulation, 0, FIRST_START_US));
    }
    sim_world_schedule(simulation->world, &cluster->look, LOOK_US);
}

void cluster_free(struct cluster *cluster)
{
    for (size_t i = 0; i < SERVERS_MAX; i++) {
        struct server *server = &cluster->servers[i];
        sim_server_done(server);
        sim_image_free(server->disk);
        view_done(&server->view);
        view_done(&server->before_wipe);
    }
}
