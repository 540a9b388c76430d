#include "sim/faults/faults.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "cluster/disk/small_disk.h"
#include "sim/checks/liveness.h"
#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/clients/client_kinds.h"
#include "sim/clients/workload.h"
#include "sim/cluster.h"
#include "sim/faults/clocks.h"
#include "sim/faults/operator.h"

enum {
    FIRST_FAULT_US = SECOND_US,
    INTERVAL_US_MIN = 700 * 1000,
    INTERVAL_US_MAX = 24 * SECOND_US,
    ELECTIONS_PAUSED_MAX = 10,
    JUMP_MS_MAX = 3600 * 1000,
    RATE_PPM_MAX = 200 * 1000,
    CRASH_POINT_DOWN_US = SECOND_US / 5,
    ROLE_PERCENT = 70,
};

/* One kind of fault, and when it happens next. */
struct fault_kind {
    struct faults *faults;
    enum simulation_fault kind;
    struct sim_event inject;
    uint64_t interval_us; /* average time between two faults; 0: never */
};

/* A fault of one server that lasts for a while, and the event that ends it. */
struct lasting_fault {
    struct faults *faults;
    struct server *server;
    struct sim_event end;
    struct sim_disk_faults healthy; /* the disk without faults */
    uint64_t ended_us;              /* of the last fault of the disk; 0: none has ended */
    uint64_t freed_us;              /* the same for a limit on its space */
};

struct faults {
    struct simulation *simulation;
    struct fault_kind kinds[FAULT_COUNT];
    struct lasting_fault disks[SERVERS_MAX];
    struct lasting_fault clocks[SERVERS_MAX];
    uint32_t drawn;
    struct sim_event crash_point;
    struct network_faults *network;
    struct copies *copies;
    struct unmounted *unmounted;
};

static struct server *draw_server(struct faults *faults)
{
    return cluster_draw_server(faults->simulation->cluster);
}

/* Returns a random server whose disk may be damaged, or NULL if the fault budget does not
 * allow it. */
static struct server *draw_victim(struct faults *faults)
{
    struct server *server = draw_server(faults);
    if (!server->may_be_damaged) {
        if (!quorums_may_damage(faults->simulation->cluster, server)) {
            return NULL;
        }
        server->may_be_damaged = true;
    }
    return server;
}

static uint64_t draw_end(struct faults *faults, uint64_t low_us, uint64_t high_us)
{
    struct simulation *simulation = faults->simulation;
    return sim_world_now(simulation->world) + simulation_draw_wide(simulation, low_us, high_us);
}

/* Ends a lasting fault at once, if it has not ended yet. */
static void end_now(struct lasting_fault *lasting)
{
    if (heap_holds(&lasting->end.node)) {
        sim_world_cancel(lasting->faults->simulation->world, &lasting->end);
        lasting->end.run(&lasting->end);
    }
}

/* ---- processes and machines ---- */

static void inject_crash(struct faults *faults, enum sim_crash crash)
{
    struct simulation *simulation = faults->simulation;
    struct cluster *cluster = simulation->cluster;
    uint64_t down_us = simulation_draw_wide(simulation, 1000, 8 * SECOND_US);
    if (!simulation_chance(simulation, 15)) {
        struct server *leader = cluster_raft_leader(cluster);
        bool aimed = leader != NULL && simulation_chance(simulation, 50);
        cluster_crash(aimed ? leader : draw_server(faults), crash, down_us);
        return;
    }
    for (size_t i = 0; i < cluster->count; i++) {
        if (simulation_chance(simulation, 80)) {
            cluster_crash(&cluster->servers[i], crash, down_us);
        }
    }
}

static void inject_kill(struct faults *faults)
{
    struct simulation *simulation = faults->simulation;
    if (roles_witnesses(simulation->cluster) != 0 && simulation_chance(simulation, 60)) {
        roles_provoke_hand_over(simulation->cluster);
    } else {
        inject_crash(faults, SIM_CRASH_KILL);
    }
}

/* Crash point N belongs to event (N - 1) / servers and to server (N - 1) % servers. */
static void inject_crash_point(struct sim_event *event)
{
    struct faults *faults = CONTAINER_OF(event, struct faults, crash_point);
    struct cluster *cluster = faults->simulation->cluster;
    uint64_t number = (faults->simulation->options->crash_point - 1) % cluster->first_count;
    if (faults->simulation->quiet) {
        return;
    }
    cluster_crash(&cluster->servers[number], SIM_CRASH_POWER, CRASH_POINT_DOWN_US);
}

static void inject_pause(struct faults *faults)
{
    struct simulation *simulation = faults->simulation;
    struct server *leader = cluster_raft_leader(simulation->cluster);
    bool aimed = leader != NULL && simulation_chance(simulation, 50);
    struct server *server = aimed ? leader : draw_server(faults);
    if (server->node == NULL) {
        return;
    }
    server->paused_leading = server == leader;
    uint64_t longest_us = ELECTIONS_PAUSED_MAX * cluster_election_us(simulation->cluster);
    sim_host_pause(server->host, draw_end(faults, 1000, longest_us));
}

static void inject_clock(struct faults *faults)
{
    struct simulation *simulation = faults->simulation;
    struct server *server = draw_server(faults);
    struct lasting_fault *lasting = &faults->clocks[server->number];
    bool frozen = !simulation->cluster->steady && simulation_chance(simulation, 10);
    int32_t rate =
        (int32_t)simulation_draw(simulation, 0, 2 * RATE_PPM_MAX) - (int32_t)RATE_PPM_MAX;
    clocks_set_rate(simulation->clocks, server, frozen ? -SIM_PPM : rate);
    sim_world_schedule(simulation->world, &lasting->end,
                       draw_end(faults, SECOND_US / 10, frozen ? 3 * SECOND_US : 30 * SECOND_US));
}

static void heal_clock(struct sim_event *event)
{
    const struct lasting_fault *lasting = CONTAINER_OF(event, struct lasting_fault, end);
    clocks_set_rate(lasting->faults->simulation->clocks, lasting->server, 0);
}

static void inject_jump(struct faults *faults)
{
    int64_t jump_ms = (int64_t)simulation_draw_wide(faults->simulation, 1, JUMP_MS_MAX);
    bool back = simulation_chance(faults->simulation, 50);
    clocks_jump(faults->simulation->clocks, draw_server(faults), back ? -jump_ms : jump_ms);
}

/* ---- disks ---- */

static void heal_disk(struct sim_event *event)
{
    struct lasting_fault *lasting = CONTAINER_OF(event, struct lasting_fault, end);
    lasting->ended_us = sim_world_now(lasting->faults->simulation->world);
    if (sim_disk_get(lasting->server->host)->space != 0) {
        lasting->freed_us = lasting->ended_us;
    }
    sim_disk_set(lasting->server->host, &lasting->healthy);
}

static void set_disk_faults(struct faults *faults, struct server *server,
                            const struct sim_disk_faults *disk, uint64_t shortest_us,
                            uint64_t longest_us)
{
    sim_disk_set(server->host, disk);
    sim_world_schedule(faults->simulation->world, &faults->disks[server->number].end,
                       draw_end(faults, shortest_us, longest_us));
}

static void inject_slow(struct faults *faults)
{
    struct simulation *simulation = faults->simulation;
    struct server *server = draw_server(faults);
    struct sim_disk_faults disk = *sim_disk_get(server->host);
    disk.device.mean_us = (uint32_t)simulation_draw_wide(simulation, 1000, 200 * 1000);
    disk.device.max_us = disk.device.mean_us * 5;
    disk.spike_ppm = (uint32_t)simulation_draw_wide(simulation, 1000, 200 * 1000);
    disk.spike_max_us = (uint32_t)simulation_draw_wide(simulation, 1000, 2 * SECOND_US);
    set_disk_faults(faults, server, &disk, SECOND_US / 50, 10 * SECOND_US);
}

static void inject_stall(struct faults *faults)
{
    struct server *server = draw_server(faults);
    if (server->node == NULL) {
        return;
    }
    const uint64_t until_us = draw_end(faults, SECOND_US / 50, 12 * SECOND_US);
    struct lasting_fault *lasting = &faults->disks[server->number];
    lasting->ended_us = larger(lasting->ended_us, until_us);
    if (simulation_chance(faults->simulation, 30)) {
        sim_disk_stall_reads(server->host, until_us);
    } else {
        sim_disk_stall(server->host, until_us);
    }
}

static void inject_io_error(struct faults *faults)
{
    struct simulation *simulation = faults->simulation;
    struct server *server = draw_victim(faults);
    if (server == NULL) {
        return;
    }
    struct sim_disk_faults disk = *sim_disk_get(server->host);
    uint32_t ppm = (uint32_t)simulation_draw_wide(simulation, 1000, SIM_PPM);
    switch (simulation_draw(simulation, 0, 2)) {
    case 0:
        disk.read_error_ppm = ppm;
        break;
    case 1:
        disk.write_error_ppm = ppm;
        break;
    default:
        disk.sync_error_ppm = ppm;
        break;
    }
    set_disk_faults(faults, server, &disk, SECOND_US / 50, 5 * SECOND_US);
}

/* A cache would evict keys to fit its disk, which the checks of evictions do not expect. */
static bool read_space(const struct kvapp_node *node, uint64_t *ret_free)
{
    const struct server *server = node->options.log_context;
    const uint64_t space = sim_disk_get(server->host)->space;
    *ret_free = minus(space == 0 ? UINT32_MAX : space, sim_disk_used(server->host));
    return !node->memory.is_cache;
}

/* Limits a disk to what its files use, and lets the server see that. It may then discard its log to
 * make room. A crash loses such a log, so this counts as damage. */
static void inject_small(struct faults *faults)
{
    struct server *server = draw_victim(faults);
    if (server == NULL || server->node == NULL) {
        return;
    }
    struct sim_disk_faults disk = *sim_disk_get(server->host);
    disk.space = larger(sim_disk_used(server->host), 1);
    server->node->small_disk->read_space = read_space;
    set_disk_faults(faults, server, &disk, 10 * SECOND_US, 60 * SECOND_US);
}

/* Makes one disk full, or sometimes all disks. Writes that need new space fail, such as creating
 * the next log file. */
static void inject_full(struct faults *faults)
{
    struct cluster *cluster = faults->simulation->cluster;
    const struct server *one =
        simulation_chance(faults->simulation, 75) ? draw_server(faults) : NULL;
    for (size_t i = 0; i < cluster->count; i++) {
        struct server *server = &cluster->servers[i];
        if (one == NULL || one == server) {
            struct sim_disk_faults disk = *sim_disk_get(server->host);
            disk.space = 1;
            set_disk_faults(faults, server, &disk, 2 * SECOND_US, 60 * SECOND_US);
        }
    }
}

static void inject_rot(struct faults *faults)
{
    struct server *server = draw_victim(faults);
    if (server == NULL || server->node == NULL || server->node->shared.state != NODE_SERVING) {
        return;
    }
    rot_inject(faults->simulation, server);
}

static void inject_wipe(struct faults *faults)
{
    struct server *server = draw_server(faults);
    uint64_t down_us = simulation_draw_wide(faults->simulation, 1000, 8 * SECOND_US);
    if (quorums_may_wipe(faults->simulation->cluster, server)) {
        cluster_wipe(server, down_us);
    }
}

/* Restarts a server as the other version, or lets the operator finish the upgrade. */
static void inject_upgrade(struct faults *faults)
{
    struct simulation *simulation = faults->simulation;
    if (simulation_chance(simulation, 25)) {
        operator_inject(simulation->operators, FAULT_UPGRADE);
        return;
    }
    struct server *server = draw_server(faults);
    server->old = !server->old;
    sim_server_stop(server);
}

/* Ends all present faults and starts all servers that are down. */
static void end_all(struct faults *faults)
{
    struct cluster *cluster = faults->simulation->cluster;
    network_faults_heal(faults->network);
    for (size_t i = 0; i < cluster->count; i++) {
        struct server *server = &cluster->servers[i];
        end_now(&faults->disks[i]);
        end_now(&faults->clocks[i]);
        sim_disk_stall(server->host, 0);
        sim_host_resume(server->host);
        cluster_start(server);
    }
}

/* ---- timing ---- */

static void inject_kind(struct faults *faults, enum simulation_fault kind)
{
    struct simulation *simulation = faults->simulation;
    switch (kind) {
    case FAULT_POWER:
        inject_crash(faults, SIM_CRASH_POWER);
        break;
    case FAULT_KILL:
        inject_kill(faults);
        break;
    case FAULT_STOP:
        sim_server_stop(draw_server(faults));
        break;
    case FAULT_PAUSE:
        inject_pause(faults);
        break;
    case FAULT_SLOW:
        inject_slow(faults);
        break;
    case FAULT_STALL:
        inject_stall(faults);
        break;
    case FAULT_IO_ERROR:
        inject_io_error(faults);
        break;
    case FAULT_FULL:
        (simulation_chance(simulation, 60) ? inject_full : inject_small)(faults);
        break;
    case FAULT_ROT:
        inject_rot(faults);
        break;
    case FAULT_CLOCK:
        inject_clock(faults);
        break;
    case FAULT_JUMP:
        inject_jump(faults);
        break;
    case FAULT_CLIENT:
        workload_crash(simulation->workload,
                       simulation_draw(simulation, 0, simulation->workload->mortal_count - 1));
        break;
    case FAULT_MEMBERSHIP:
    case FAULT_TRANSFER:
        operator_inject(simulation->operators, kind);
        break;
    case FAULT_WIPE:
        inject_wipe(faults);
        break;
    case FAULT_UPGRADE:
        inject_upgrade(faults);
        break;
    case FAULT_COPY:
        copies_inject(faults->copies);
        break;
    case FAULT_ROLE:
        roles_change(simulation->cluster);
        break;
    case FAULT_UNMOUNT:
        if (unmounted_may_inject(faults->unmounted)) {
            end_all(faults);
            unmounted_inject(faults->unmounted);
        }
        break;
    case FAULT_PARTITION:
    case FAULT_CUT_OFF:
    case FAULT_LINK:
    case FAULT_RESET:
    case FAULT_ACCEPT:
        network_faults_inject(faults->network, kind);
        break;
    case FAULT_MEMORY:
    case FAULT_CRASH:
    case FAULT_COUNT:
        UNREACHABLE();
    }
}

static void inject(struct sim_event *event)
{
    struct fault_kind *kind_of_fault = CONTAINER_OF(event, struct fault_kind, inject);
    struct simulation *simulation = kind_of_fault->faults->simulation;
    if (!simulation->quiet) {
        inject_kind(kind_of_fault->faults, kind_of_fault->kind);
        service_after_fault(simulation->service, kind_of_fault->kind);
    }
    uint64_t pause_us = simulation_draw(simulation, 1, 2 * kind_of_fault->interval_us);
    sim_world_schedule_in(simulation->world, event, pause_us);
}

/* ---- creation and end ---- */

/* Chooses the properties of a machine's disk: what a power loss does to data that was not synced,
 * and the size of its physical sectors. */
static void draw_disk(struct simulation *simulation, struct server *server)
{
    struct sim_disk_faults disk = *sim_disk_get(server->host);
    disk.torn_ppm = (uint32_t)simulation_draw(simulation, 0, SIM_PPM / 4);
    disk.keep_ppm = (uint32_t)simulation_draw(simulation, 0, SIM_PPM - disk.torn_ppm);
    disk.any_names = simulation_chance(simulation, 50);
    /* The sector size matters only after a power loss, and small sectors are faster to simulate. */
    uint64_t doublings = simulation_draw(simulation, 0, 7);
    bool loses_power = (simulation->options->faults & 1u << FAULT_POWER) != 0;
    disk.sector_size = (uint32_t)SIM_SECTOR_SIZE << (loses_power ? doublings : 0);
    disk.ruin_ppm = (uint32_t)simulation_draw(simulation, 0, SIM_PPM);
    sim_disk_set(server->host, &disk);
}

struct faults *faults_new(struct simulation *simulation)
{
    struct faults *faults = arena_new(&simulation->arena, 1, sizeof *faults);
    faults->simulation = simulation;
    faults->copies = copies_new(simulation);
    faults->network = network_faults_new(simulation);
    faults->unmounted = unmounted_new(simulation);
    struct cluster *cluster = simulation->cluster;
    for (size_t i = 0; i < SERVERS_MAX; i++) {
        struct server *server = &cluster->servers[i];
        draw_disk(simulation, server);
        faults->disks[i] = (struct lasting_fault){.faults = faults,
                                                  .server = server,
                                                  .end.run = heal_disk,
                                                  .healthy = *sim_disk_get(server->host)};
        faults->clocks[i] =
            (struct lasting_fault){.faults = faults, .server = server, .end.run = heal_clock};
    }
    CHECK(cluster->first_count > 0);
    if (simulation->options->crash_point != 0) {
        faults->crash_point.run = inject_crash_point;
        sim_world_trap(simulation->world, &faults->crash_point,
                       (simulation->options->crash_point - 1) / cluster->first_count);
    }
    /* the probability of each kind of fault in this run */
    uint64_t percent = simulation_draw(simulation, 5, 70);
    for (unsigned i = 0; i < FAULT_COUNT; i++) {
        struct fault_kind *kind_of_fault = &faults->kinds[i];
        *kind_of_fault = (struct fault_kind){
            .faults = faults, .kind = (enum simulation_fault)i, .inject = {.run = inject}};
        if (i >= FAULT_UPGRADE && (simulation->options->faults & 1u << i) == 0) {
            continue; /* Draw no random number for newer kinds that are disabled, so that old seeds
                         still give the same run. */
        }
        if (i == FAULT_MEMORY || i == FAULT_CRASH) {
            continue; /* memory_faults.c has its own random numbers. */
        }
        if (i == FAULT_ROLE && !simulation->options->has_witnesses) {
            continue;
        }
        bool on = simulation_chance(simulation, i == FAULT_ROLE ? ROLE_PERCENT : (uint32_t)percent);
        uint64_t interval_us = simulation_draw_wide(simulation, INTERVAL_US_MIN, INTERVAL_US_MAX);
        uint64_t first_us = FIRST_FAULT_US + simulation_draw(simulation, 0, interval_us);
        if (on && (simulation->options->faults & 1u << i) != 0) {
            faults->drawn |= 1u << i;
            kind_of_fault->interval_us = interval_us;
            sim_world_schedule(simulation->world, &kind_of_fault->inject, first_us);
        }
    }
    for (size_t i = 0; i < SERVERS_MAX && (faults->drawn & 1u << FAULT_UPGRADE) != 0; i++) {
        cluster->servers[i].old = simulation_chance(simulation, 60);
        cluster->is_of_old_release = true;
    }
    if (simulation->options->has_witnesses) {
        roles_draw(cluster);
    }
    return faults;
}

void faults_free(struct faults *faults)
{
    copies_free(faults->copies);
}

uint32_t faults_drawn(const struct faults *faults)
{
    return faults->drawn;
}

struct network_faults *faults_network(const struct faults *faults)
{
    return faults->network;
}

bool faults_affect_disk(const struct faults *faults, const struct server *server)
{
    return heap_holds(&faults->disks[server->number].end.node) || sim_disk_is_stalled(server->host);
}

static bool is_recent(const struct faults *faults, uint64_t time_us, uint64_t age_us)
{
    return time_us != 0 && minus(sim_world_now(faults->simulation->world), time_us) <= age_us;
}

bool faults_affected_disk(const struct faults *faults, const struct server *server, uint64_t age_us)
{
    return faults_affect_disk(faults, server) ||
           is_recent(faults, faults->disks[server->number].ended_us, age_us);
}

bool faults_limited_disk(const struct faults *faults, const struct server *server, uint64_t age_us)
{
    return sim_disk_get(server->host)->space != 0 ||
           is_recent(faults, faults->disks[server->number].freed_us, age_us);
}

void faults_heal(struct faults *faults)
{
    struct simulation *simulation = faults->simulation;
    SIMULATION_TRACE(simulation, "faults", "end; everything heals");
    for (size_t i = 0; i < FAULT_COUNT; i++) {
        sim_world_cancel(simulation->world, &faults->kinds[i].inject);
    }
    unmounted_heal(faults->unmounted);
    operator_heal(simulation->operators);
    copies_heal(faults->copies);
    end_all(faults);
    sim_network_keep_alive(simulation->world);
    workload_heal(simulation->workload);
}
