/*
 * Simulates servers that start while their disks are not mounted: a majority has empty data
 * directories, while one server with data is up. These servers must not start a new cluster. Later
 * they get their disks back.
 *
 * This happens at most once in a run, and without other faults: the server with data can only
 * prevent a new cluster if the others can reach it.
 *
 *     no faults ──► servers restart with empty disks ──► the server with data restarts
 *               ──► they get their disks back ──► faults continue
 */
#include "sim/faults/faults.h"

#include "base/assert.h"
#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/faults/operator.h"

#include <stdio.h>

enum {
    QUIET_US = 6 * SECOND_US, /* After this time, earlier connection attempts have failed. */
    DOWN_US_MAX = 2 * SECOND_US,
    DATA_SERVER_UP_US = 3 * SECOND_US, /* time for all servers to hear from the server with data */
    DATA_SERVER_DOWN_US = 3 * SECOND_US, /* The other servers must remember it while it is down. */
};

struct unmounted {
    struct simulation *simulation;
    struct sim_event next;
    bool injected;              /* this fault has already happened in this run */
    struct server *data_server; /* the server that keeps its disk */
};

static void schedule_next(struct unmounted *unmounted, void (*stage)(struct sim_event *event),
                          uint64_t us)
{
    unmounted->next.run = stage;
    sim_world_schedule_in(unmounted->simulation->world, &unmounted->next, us);
}

/* ---- choosing the servers ---- */

/* Whether the server can tell the others about the cluster: a voter with the committed membership
 * in its log. */
static bool has_data(const struct simulation *simulation, const struct server *server)
{
    const struct reference_log *log = simulation->reference_log;
    const struct raft_member *member =
        raft_find_member(log->membership->membership, server->number + 1);
    return server->node != NULL && server->node->shared.state == NODE_SERVING &&
           server_is_sound(server) && member != NULL && member->voter &&
           quorums_newest_membership(log, server) == log->membership;
}

/* Whether the others would notice that the server has another disk, and know its present
 * address. */
static bool may_lose_disk(const struct simulation *simulation, const struct server *server)
{
    const struct raft_member *member =
        raft_find_member(simulation->reference_log->membership->membership, server->number + 1);
    return server_is_sound(server) && member != NULL && member->incarnation != 0 &&
           strcmp(member->address, server->address) == 0;
}

/* Chooses the member list for the command lines: the initial or the present members, with their
 * present addresses. */
static uint32_t draw_list(struct simulation *simulation)
{
    struct cluster *cluster = simulation->cluster;
    const struct raft_membership *present = simulation->reference_log->membership->membership;
    bool are_first = simulation_chance(simulation, 50);
    uint32_t listed = 0;
    size_t size = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        if (are_first ? i >= cluster->first_count : raft_find_member(present, i + 1) == NULL) {
            continue;
        }
        size +=
            (size_t)snprintf(cluster->unmounted_list + size, sizeof cluster->unmounted_list - size,
                             "%s%zu=%s", size == 0 ? "" : ",", i + 1, cluster->servers[i].address);
        listed |= 1u << i;
    }
    CHECK(size < sizeof cluster->unmounted_list);
    return listed;
}

static struct server *draw_data_server(struct simulation *simulation)
{
    struct cluster *cluster = simulation->cluster;
    size_t drawn = simulation_draw(simulation, 0, cluster->count - 1);
    for (size_t i = 0; i < cluster->count; i++) {
        struct server *server = &cluster->servers[(drawn + i) % cluster->count];
        if (has_data(simulation, server)) {
            return server;
        }
    }
    return NULL;
}

/* Returns all listed servers except the one with data, or none if they are not a majority of the
 * list. */
static uint32_t choose(struct simulation *simulation, const struct server *data_server,
                       uint32_t listed)
{
    struct cluster *cluster = simulation->cluster;
    uint32_t chosen = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *server = &cluster->servers[i];
        bool is_listed = (listed >> i & 1) != 0;
        if (is_listed && server != data_server && may_lose_disk(simulation, server)) {
            chosen |= 1u << i;
        }
    }
    return 2 * __builtin_popcount(chosen) > __builtin_popcount(listed) ? chosen : 0;
}

/* ---- the stages ---- */

static void end(struct sim_event *event)
{
    struct unmounted *unmounted = CONTAINER_OF(event, struct unmounted, next);
    struct simulation *simulation = unmounted->simulation;
    for (size_t i = 0; i < simulation->cluster->count; i++) {
        cluster_mount(&simulation->cluster->servers[i],
                      simulation_draw_wide(simulation, 1000, DOWN_US_MAX));
    }
    simulation->quiet = false;
}

static void stop_data_server(struct sim_event *event)
{
    struct unmounted *unmounted = CONTAINER_OF(event, struct unmounted, next);
    cluster_crash(unmounted->data_server, SIM_CRASH_KILL, DATA_SERVER_DOWN_US);
    schedule_next(unmounted, end, DATA_SERVER_DOWN_US);
}

static void begin(struct sim_event *event)
{
    struct unmounted *unmounted = CONTAINER_OF(event, struct unmounted, next);
    struct simulation *simulation = unmounted->simulation;
    struct server *data_server = draw_data_server(simulation);
    uint32_t listed = draw_list(simulation);
    uint32_t chosen = data_server == NULL || operator_has_unknown_outcome(simulation->operators) ||
                              simulation->reference_log->membership->membership->joint
                          ? 0
                          : choose(simulation, data_server, listed);
    if (chosen == 0) {
        simulation->quiet = false;
        return;
    }
    SIMULATION_TRACE(simulation, "faults",
                     "%s keeps its disk; the others start without theirs, with the list %s",
                     data_server->name, simulation->cluster->unmounted_list);
    for (size_t i = 0; i < simulation->cluster->count; i++) {
        if ((chosen >> i & 1) != 0) {
            cluster_unmount(&simulation->cluster->servers[i],
                            simulation_draw_wide(simulation, 1000, DOWN_US_MAX));
        }
    }
    unmounted->data_server = data_server;
    schedule_next(unmounted, stop_data_server, DOWN_US_MAX + DATA_SERVER_UP_US);
}

bool unmounted_may_inject(const struct unmounted *unmounted)
{
    return !unmounted->injected;
}

void unmounted_inject(struct unmounted *unmounted)
{
    unmounted->injected = true;
    unmounted->simulation->quiet = true;
    schedule_next(unmounted, begin, QUIET_US);
}

void unmounted_heal(struct unmounted *unmounted)
{
    sim_world_cancel(unmounted->simulation->world, &unmounted->next);
    end(&unmounted->next);
}

/* ---- creation and end ---- */

struct unmounted *unmounted_new(struct simulation *simulation)
{
    struct unmounted *unmounted = arena_new(&simulation->arena, 1, sizeof *unmounted);
    unmounted->simulation = simulation;
    return unmounted;
}
