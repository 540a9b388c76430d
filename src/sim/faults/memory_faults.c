/*
 * The memory of a simulated machine. All machines have the same amount.
 *
 *     other programs │ a state of `room` bytes │ reserve, a tenth of all
 *                                              ▲         ▲ beyond it, the system kills the server
 *                                              └ from here on, the cluster must reject puts
 *
 * The reserve is for writes that are in flight when the limit is reached. Sometimes a server has no
 * free memory at all, and its state machine then waits in the middle of an entry.
 */
#include "sim/faults/faults.h"

#include "cluster/disk/disk_full.h"
#include "cluster/memory/eviction.h"
#include "cluster/snapshots/snapshots.h"
#include "sim/checks/reference_log.h"
#include "sim/clients/client_kinds.h"
#include "sim/clients/workload.h"
#include "sim/cluster.h"
#include "store/encoding/command_row.h"

#include <inttypes.h>

enum {
    ON_PERCENT = 35,
    CACHE_SEEDS = 2, /* One in so many of the runs with at most CACHE_ROOM_MAX has a cache. */
    CACHE_ROOM_MAX = 128 * 1024,
    ROOM_MIN = 32 * 1024,
    ROOM_MAX = 2 * 1024 * 1024,
    RESERVE_MIN = 512 * 1024,
    PROMISED_RESERVE_PARTS = 10,
    ALLOCATIONS_MAX = 200,
    DISK_SECONDS = 20, /* more than a server takes to find space again */
    PAUSE_US_MAX = 30 * SECOND_US,
    LASTS_US_MAX = 15 * SECOND_US,
    TOLD_US = 12 * SECOND_US, /* After this time, the leader knows the memory of all members, and
                                 has forgotten removed ones. */
};

struct memory_faults {
    struct simulation *simulation;
    /* random numbers of its own, so that other faults do not depend on this kind */
    struct prng chance;
    bool on;
    uint64_t room;
    uint64_t reserve;
    const struct server *victim; /* the server without free memory, or NULL */
    int64_t allocations;         /* allocations that the victim's state machine can still make */
    int64_t turn_budget;         /* the work after which commands pause */
    struct sim_event inject;
    struct sim_event give_back;
};

static void schedule(struct memory_faults *faults, struct sim_event *event, uint64_t longest_us)
{
    struct sim_world *world = faults->simulation->world;
    sim_world_schedule_in(world, event, prng_between(&faults->chance, 1, longest_us));
}

static void take_memory(struct memory_faults *faults, const struct server *victim)
{
    faults->victim = victim;
    SIMULATION_TRACE(faults->simulation, victim->name, "loses its free memory to another process");
}

static void inject(struct sim_event *event)
{
    struct memory_faults *faults = CONTAINER_OF(event, struct memory_faults, inject);
    const struct cluster *cluster = faults->simulation->cluster;
    take_memory(faults, &cluster->servers[prng_between(&faults->chance, 0, cluster->count - 1)]);
    faults->allocations = prng_chance(&faults->chance, 1, 2)
                              ? (int64_t)prng_between(&faults->chance, 0, ALLOCATIONS_MAX)
                              : INT64_MAX;
    schedule(faults, &faults->give_back, LASTS_US_MAX);
}

static void give_back(struct sim_event *event)
{
    struct memory_faults *faults = CONTAINER_OF(event, struct memory_faults, give_back);
    faults->victim = NULL;
    faults->allocations = INT64_MAX;
    schedule(faults, &faults->inject, PAUSE_US_MAX);
}

struct memory_faults *memory_faults_new(struct simulation *simulation)
{
    struct memory_faults *faults = arena_new(&simulation->arena, 1, sizeof *faults);
    faults->simulation = simulation;
    faults->inject.run = inject;
    faults->give_back.run = give_back;
    prng_init(&faults->chance, simulation->options->seed ^ UINT64_C(0x6d656d6f7279));
    faults->on = prng_chance(&faults->chance, ON_PERCENT, 100) &&
                 (simulation->options->faults & 1u << FAULT_MEMORY) != 0;
    faults->room = (uint64_t)ROOM_MIN << prng_between(&faults->chance, 0, 5);
    faults->room += prng_between(&faults->chance, 0, faults->room);
    CHECK(faults->room <= ROOM_MAX);
    faults->reserve = RESERVE_MIN + faults->room / 8;
    faults->allocations = INT64_MAX;
    faults->turn_budget = (int64_t)1 << prng_between(&faults->chance, 8, 20);
    if (faults->on) {
        schedule(faults, &faults->inject, PAUSE_US_MAX);
    }
    return faults;
}

uint64_t memory_faults_cache_room(const struct memory_faults *faults)
{
    const bool is_cache = faults->on && faults->room <= CACHE_ROOM_MAX &&
                          faults->simulation->options->seed % CACHE_SEEDS == 0;
    return is_cache ? faults->room : 0;
}

bool memory_faults_are_drawn(const struct memory_faults *faults)
{
    return faults->on;
}

bool memory_faults_have_victim(const struct memory_faults *faults)
{
    return faults->victim != NULL;
}

bool memory_faults_are_tight(const struct memory_faults *faults)
{
    const struct kv *state = faults->simulation->reference_log->reference;
    return faults->victim != NULL || (faults->on && kv_memory(state) > faults->room / 2);
}

static uint64_t state_size(const struct kvapp_node *node)
{
    return (node->machine.kv == NULL ? 0 : kv_memory(node->machine.kv)) +
           snapshot_load_memory(node->load);
}

/* Lets allocations of the state machine fail, if this server has no memory left, and commands take
 * many turns. */
static void set_limits(const struct memory_faults *faults, const struct server *server)
{
    struct state_machine *calls = &server->node->machine;
    const int64_t most = faults->victim == server ? faults->allocations : INT64_MAX;
    calls->turn_budget = faults->turn_budget;
    calls->task.pauser.claim_memory = NULL; /* The server sees only the memory of its state. */
    if (most == INT64_MAX || calls->task.pauser.allocations > most) {
        calls->task.pauser.allocations = most;
    }
}

/* The server reserves memory for the log's cache, so there is additional memory for it. A cluster
 * that evicts keys gets only what is still reserved, so that its state fills up sooner. */
static uint64_t for_log_cache(const struct memory_faults *faults, const struct server *server)
{
    const uint64_t size = memory_log_cache_size(&server->node->memory);
    struct storage_stats stats = {0};
    if (memory_faults_cache_room(faults) != 0 && server->node->core.raft != NULL &&
        server->node->core.storage != NULL) {
        storage_stats(server->node->core.storage, &stats);
    }
    return size > stats.cache_bytes ? size - stats.cache_bytes : 0;
}

void memory_faults_set_available(struct memory_faults *faults, struct server *server)
{
    if (!faults->on) {
        return;
    }
    set_limits(faults, server);
    server->node->eviction->first_database = CACHE_FIRST_DATABASE;
    const uint64_t state = state_size(server->node) + slabs_holes(&server->node->memory.slabs);
    uint64_t available = faults->room + faults->reserve;
    available = available > state ? available - state : 0;
    const struct io_memory memory = {
        .used = state,
        .limit_count = 1,
        .limits = {{
            .kind = IO_MEMORY_MACHINE,
            .size = PROMISED_RESERVE_PARTS * faults->reserve,
            .available = faults->victim == server ? 0 : available + for_log_cache(faults, server),
        }},
    };
    sim_memory_set(server->host, &memory);
}

void memory_faults_check_size(struct memory_faults *faults, const struct server *server)
{
    const uint64_t state = faults->on ? state_size(server->node) : 0;
    if (server->node->eviction->waits_since_ms != 0) {
        simulation_reached(faults->simulation, REACHED_EVICTION_AWAITED);
    }
    if (state > faults->room + faults->reserve) {
        simulation_fail(faults->simulation, "memory",
                        "%s has a state of %" PRIu64
                        " bytes; writes should have been refused above %" PRIu64
                        ", and the kernel kills it above %" PRIu64,
                        server->name, state, faults->room, faults->room + faults->reserve);
    }
}

void memory_faults_heal(struct memory_faults *faults)
{
    sim_world_cancel(faults->simulation->world, &faults->inject);
    sim_world_cancel(faults->simulation->world, &faults->give_back);
    faults->victim = NULL;
    faults->allocations = INT64_MAX;
}

/* ---- at the end ---- */

/* Sends a request and checks whether it is rejected or not, as expected. */
static void expect(struct memory_faults *faults, enum operation operation, bool refused,
                   const char *when)
{
    struct simulation *simulation = faults->simulation;
    struct workload *workload = simulation->workload;
    if (simulation_failed(simulation)) {
        return;
    }
    const struct operation_note *note = workload_send_request(workload, operation);
    const uint64_t until_us =
        sim_world_now(simulation->world) + 2 * workload_timeout_us(workload) + TOLD_US;
    while (!simulation_failed(simulation) && note->outcome == OUTCOME_OPEN &&
           sim_world_now(simulation->world) < until_us) {
        simulation_advance_by(simulation, SECOND_US / 10);
    }
    if ((note->status == KV_ERR_FULL) != refused || note->outcome == OUTCOME_OPEN) {
        simulation_fail(simulation, "memory", "%s, a %s gets %s", when, operation_name(operation),
                        note->outcome == OUTCOME_OPEN ? "no reply" : kvapp_err_name(note->status));
    }
}

static void wait(struct memory_faults *faults)
{
    struct simulation *simulation = faults->simulation;
    simulation_advance_by(simulation, TOLD_US + 2 * cluster_election_us(simulation->cluster));
}

/* A server whose disk was full may refuse even deletes until it has tried to write again. */
static void wait_for_disks(struct memory_faults *faults)
{
    struct simulation *simulation = faults->simulation;
    const struct cluster *cluster = simulation->cluster;
    for (unsigned second = 0; second < DISK_SECONDS; second++) {
        bool is_full = false;
        for (size_t i = 0; i < cluster->count; i++) {
            const struct kvapp_node *node = cluster->servers[i].node;
            is_full = is_full || (node != NULL && disk_full_is_short(node->disk_full));
        }
        if (!is_full) {
            return;
        }
        simulation_advance_by(simulation, SECOND_US);
    }
}

/* Returns a random running data voter, or NULL. */
static const struct server *draw_member(struct memory_faults *faults)
{
    const struct raft_membership *members =
        faults->simulation->reference_log->membership->membership;
    const size_t drawn = prng_between(&faults->chance, 0, members->count - 1);
    const struct server *chosen = NULL;
    for (size_t i = 0; i < members->count; i++) {
        const struct raft_member *member = &members->members[(drawn + i) % members->count];
        const struct server *server = &faults->simulation->cluster->servers[member->id - 1];
        if (!server_is_sound(server) || server->node == NULL || server->is_witness) {
            continue;
        }
        chosen = member->voter ? server : chosen;
    }
    return chosen;
}

void memory_faults_check(struct memory_faults *faults)
{
    if (!faults->on) {
        return;
    }
    wait_for_disks(faults);
    expect(faults, OPERATION_DELETE_RANGE, false, "with any amount of free memory");
    wait(faults);
    expect(faults, OPERATION_PUT, false, "after all keys were deleted");
    clients_check_memory(faults->simulation);
    const struct server *victim = draw_member(faults);
    if (victim == NULL) {
        return;
    }
    take_memory(faults, victim);
    wait(faults);
    expect(faults, OPERATION_PUT, true, "while a member has no free memory");
    expect(faults, OPERATION_DELETE, false, "while a member has no free memory");
    faults->victim = NULL;
    wait(faults);
    expect(faults, OPERATION_PUT, false, "when all members have free memory again");
}
