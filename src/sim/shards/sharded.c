/*
 * One run with shards, from its seed to its result.
 *
 *     ├── assembly and faults: duration_s ──┤── recovery ──┤── failover ──┤── one shard down ──┤
 *
 * A run with --migration ends after the recovery, which includes the cut-over.
 */
#include "sim/shards/run.h"

#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    POLL_US = 50 * 1000,
    RECOVERY_US = 60 * SECOND_US,
    OUTAGE_US = 15 * SECOND_US, /* in which the other shards must have served every client */
    SETTLING_US = SECOND_US,
    FAILOVER_US = 2 * SECOND_US,
    RANGES = 32, /* of the slots, if they are not divided evenly */
    LINK_PAUSE_US_MAX = 200 * 1000,
};

/* ---- processes ---- */

void sharded_add_process(struct sharded *run, struct sim_host *host, struct process process)
{
    CHECK(sim_host_number(host) == run->process_count);
    process.host = host;
    run->processes[run->process_count++] = process;
}

static void run_link(void *context)
{
    tcp_link_turn(context);
}

static void restart_link(void *context)
{
    tcp_link_die(context);
    tcp_link_start(context);
}

void sharded_add_link(struct sharded *run, struct tcp_link *link, unsigned network, size_t number,
                      tcp_link_event_fn *on_next, tcp_link_received_fn *on_received,
                      tcp_link_event_fn *on_lost)
{
    char address[40];
    (void)snprintf(address, sizeof address, "10.1.%u.%zu", network, number + 1);
    tcp_link_init_alone(link, &run->simulation, address, on_next, on_received, on_lost);
    link->number = number;
    link->is_directed = true;
    link->pause_us_max = LINK_PAUSE_US_MAX;
    sharded_add_process(run, link->host,
                        (struct process){.turn = run_link, .kill = restart_link, .context = link});
    tcp_link_start(link);
}

static void advance(struct sharded *run, uint64_t for_us)
{
    struct simulation *simulation = &run->simulation;
    const uint64_t until_us = sim_world_now(simulation->world) + for_us;
    const struct sim_host *host = NULL;
    while (!simulation_failed(simulation) &&
           (host = sim_world_step(simulation->world, until_us)) != NULL) {
        const struct process *process = &run->processes[sim_host_number(host)];
        simulation->step++;
        process->turn(process->context);
    }
}

/* ---- after the faults ---- */

/* Runs until `find_problem` returns NULL. */
static void await(struct sharded *run, const char *(*find_problem)(struct sharded *run),
                  uint64_t limit_us, const char *property)
{
    const char *problem = find_problem(run);
    for (uint64_t waited_us = 0; problem != NULL && !simulation_failed(&run->simulation);
         waited_us += POLL_US) {
        if (waited_us >= limit_us) {
            simulation_fail(&run->simulation, property, "after %u seconds without a fault, %s",
                            (unsigned)(limit_us / SECOND_US), problem);
        }
        advance(run, POLL_US);
        problem = find_problem(run);
    }
}

static void begin_probe(struct sharded *run, unsigned down)
{
    run->probe_step = run->simulation.step;
    memset(run->written, 0, sizeof run->written);
    run->has_changed_users = run->has_broadcast = run->has_searched = false;
    run->down = down;
}

static const char *find_unserved_writer(struct sharded *run)
{
    for (size_t i = 0; i < WRITERS; i++) {
        if (((run->written[i] | 1u << run->down) & ((1u << run->count) - 1)) !=
            (1u << run->count) - 1) {
            return i < CLUSTER_CLIENTS ? "a Redis Cluster client cannot write to a running shard"
                   : i < CLUSTER_CLIENTS + LIBRARY_CLIENTS
                       ? "a client of the library cannot write to a running shard"
                       : "a plain Redis client cannot write to a running shard";
        }
    }
    return NULL;
}

static const char *find_missing_service(struct sharded *run)
{
    return !run->has_changed_users ? "no change of the users succeeds"
           : !run->has_broadcast   ? "no message reaches all shards"
           : !run->has_searched    ? "no search succeeds"
                                   : find_unserved_writer(run);
}

static void recover(struct sharded *run)
{
    run->simulation.healed = true;
    shard_faults_heal(run);
    await(run, checks_find_disorder, RECOVERY_US, "liveness");
    await(run, cache_clients_problem, RECOVERY_US, "cache");
    /* Like an application's restart. A connection may be half-open, or lead to replaced servers. */
    for (size_t i = 0; i < run->process_count; i++) {
        if (run->processes[i].kill != NULL) {
            run->processes[i].kill(run->processes[i].context);
        }
    }
    begin_probe(run, NO_SHARD);
    await(run, find_missing_service, RECOVERY_US, "liveness");
}

/* One leader crashes during a plain client's write, and no such client may get UNKNOWN. */
static void survive_failover(struct sharded *run)
{
    advance(run, SETTLING_US);
    run->failover_step = run->simulation.step;
    advance(run, FAILOVER_US);
    begin_probe(run, NO_SHARD);
    await(run, find_unserved_writer, OUTAGE_US, "failover");
    run->failover_step = UINT64_MAX;
    await(run, cache_clients_problem, RECOVERY_US, "cache");
    await(run, checks_find_disorder, RECOVERY_US, "liveness");
}

/* The other shards must serve without one, even if they restart meanwhile. */
static void survive_outage(struct sharded *run)
{
    const unsigned down =
        sharded_chance(run, 50) ? 0 : (unsigned)sharded_draw(run, 1, run->count - 1);
    struct group *group = run->current[down];
    struct group *restarted = run->current[sharded_draw(run, 0, run->count - 1)];
    const enum sim_crash crash = sharded_chance(run, 50) ? SIM_CRASH_POWER : SIM_CRASH_KILL;
    SIMULATION_TRACE(&run->simulation, "faults", "shard %u stays down", down);
    for (size_t i = 0; i < restarted->count; i++) {
        shard_node_crash(&restarted->nodes[i], SIM_CRASH_KILL, POLL_US);
    }
    for (size_t i = 0; i < group->count; i++) {
        shard_node_crash(&group->nodes[i], crash, 2 * OUTAGE_US);
    }
    begin_probe(run, down);
    await(run, find_unserved_writer, OUTAGE_US, "isolation");
    simulation_reached(&run->simulation, REACHED_SHARD_OUTAGE);
    run->down = NO_SHARD;
    for (size_t i = 0; i < group->count; i++) {
        shard_node_start(&group->nodes[i]);
    }
}

static void finish_migration(struct sharded *run)
{
    run->simulation.healed = true;
    shard_faults_heal(run);
    await(run, migrator_problem, RECOVERY_US, "liveness");
    await(run, checks_find_disorder, RECOVERY_US, "liveness");
}

static void finish_clients(struct sharded *run)
{
    recover(run);
    if (!simulation_failed(&run->simulation)) {
        survive_failover(run);
    }
    if (!simulation_failed(&run->simulation)) {
        survive_outage(run);
        run->simulation.quiet = true;
        await(run, checks_find_disorder, RECOVERY_US, "liveness");
        keys_check_end(run);
    }
}

/* ---- the run ---- */

/* Half of the runs have slots that the client library cannot guess. */
static void draw_slots(struct sharded *run)
{
    const bool is_even = sharded_chance(run, 50);
    for (unsigned slot = 0; is_even && slot < SLOTS; slot++) {
        run->owners[slot] = (uint8_t)(slot * run->count / SLOTS);
    }
    for (unsigned range = 0; !is_even && range < RANGES; range++) {
        const uint64_t owner =
            range < run->count ? run->count - 1 - range : sharded_draw(run, 0, run->count - 1);
        memset(run->owners + range * (SLOTS / RANGES), (int)owner, SLOTS / RANGES);
    }
}

static void add_clients(struct sharded *run)
{
    cluster_clients_new(run);
    library_clients_new(run);
    plain_clients_new(run);
    queue_clients_new(run);
    cache_clients_new(run);
    pinner_new(run);
    subscribers_new(run);
    searchers_new(run);
}

static void begin(struct sharded *run)
{
    struct simulation *simulation = &run->simulation;
    simulation_create_world(simulation);
    run->count = simulation->options->shards == 0 ? 1 : simulation->options->shards;
    run->renewed = run->down = NO_SHARD;
    run->probe_step = run->failover_step = UINT64_MAX;
    const uint32_t heartbeat_ms = (uint32_t)sharded_draw(run, 8, 15) * 10;
    run->timing = (struct kvapp_timing){
        .name = "simulated",
        .event_loop_ms = 10,
        .heartbeat_ms = heartbeat_ms,
        .election_min_ms = 3 * heartbeat_ms,
        .election_max_ms = 6 * heartbeat_ms,
    };
    run->snapshot_entries =
        sharded_chance(run, 60) ? simulation_draw_wide(simulation, 10, 200) : UINT32_MAX;
    draw_slots(run);
    memcpy(run->owners_with[run->count], run->owners, sizeof run->owners);
    for (unsigned shard = 0; shard < run->count; shard++) {
        (void)group_add(run, shard, NULL);
    }
    keys_new(run);
    users_new(run);
    assembler_new(run);
    (simulation->options->has_migration ? migrator_new : add_clients)(run);
    shard_faults_new(run);
    splitter_new(run);
    if (run->count > 1) {
        assembler_begin(run);
    }
}

static void end(struct sharded *run)
{
    struct simulation *simulation = &run->simulation;
    simulation_record_result(simulation);
    for (const struct process *at = run->processes; at < run->processes + run->process_count;
         at++) {
        if (at->turn == run_link) {
            tcp_link_die(at->context);
            tcp_link_done(at->context);
        }
    }
    if (run->migrator != NULL) {
        migrator_free(run);
    } else {
        subscribers_free(run);
        plain_clients_free(run);
        library_clients_free(run);
    }
    splitter_free(run);
    assembler_free(run);
    groups_free(run);
    keys_free(run);
    simulation_free_world(simulation);
}

void sharded_simulate(const struct simulation_options *options,
                      struct simulation_result *ret_result)
{
    struct sharded *run = memory_new(1, sizeof *run);
    *ret_result = (struct simulation_result){0};
    run->simulation = (struct simulation){.options = options, .result = ret_result};
    begin(run);
    advance(run, (uint64_t)options->duration_s * SECOND_US);
    if (!ret_result->failed) {
        (run->migrator != NULL ? finish_migration : finish_clients)(run);
    }
    end(run);
    free(run);
}
