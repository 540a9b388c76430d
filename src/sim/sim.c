/*
 * One run, from its seed to its result.
 *
 *     ├── with faults: duration_s ──┤── without: liveness.c ──┤── checks of the history ──┤
 *
 * With `beyond`, a majority of the disks may be damaged. Then the cluster need not recover, and
 * only its replies must be correct.
 */
#include "sim/sim.h"

#include "client/client.h"
#include "sim/archive/archive_client.h"
#include "sim/checks/liveness.h"
#include "sim/checks/reference_log.h"
#include "sim/clients/client_kinds.h"
#include "sim/clients/workload.h"
#include "sim/cluster.h"
#include "sim/faults/clocks.h"
#include "sim/faults/faults.h"
#include "sim/faults/operator.h"
#include "sim/memory/ceiling.h"
#include "sim/run.h"

#include <stdio.h>

enum { BEYOND_US = 20 * 1000 * 1000 };

static const char *const fault_word[] = {
#define SIMULATION_FAULT_WORD(name, word) word,
    SIMULATION_FAULTS(SIMULATION_FAULT_WORD)
#undef SIMULATION_FAULT_WORD
};

static const char *const branch_words[] = {
#define REACHED_WORDS(name, words) words,
    REACHED_BRANCHES(REACHED_WORDS)
#undef REACHED_WORDS
};

const char *simulation_fault_word(enum simulation_fault fault)
{
    return fault_word[fault];
}

const char *reached_words(enum reached_branch branch)
{
    return branch_words[branch];
}

/* ---- functions for all parts ---- */

void simulation_fail(struct simulation *simulation, const char *property, const char *format, ...)
{
    struct simulation_result *result = simulation->result;
    if (result->failed) {
        return;
    }
    result->failed = true;
    result->step = simulation->step;
    (void)snprintf(result->property, sizeof result->property, "%s", property);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(result->sentence, sizeof result->sentence, format, arguments);
    va_end(arguments);
    SIMULATION_TRACE(simulation, "FAILED", "%s: %s", result->property, result->sentence);
}

void simulation_trace(struct simulation *simulation, const char *who, const char *format, ...)
{
    char text[600];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    uint64_t now_us = sim_world_now(simulation->world);
    trace_line(simulation->options->trace, TRACE_DEBUG, "%4llu.%06llu %s: %s",
               (unsigned long long)(now_us / 1000000), (unsigned long long)(now_us % 1000000), who,
               text);
}

uint64_t simulation_draw(struct simulation *simulation, uint64_t low, uint64_t high)
{
    return prng_between(&simulation->chance, low, high);
}

/* First draws the magnitude, then the value. Uses no floating point, so that every machine draws
 * the same numbers. */
uint64_t simulation_draw_wide(struct simulation *simulation, uint64_t low, uint64_t high)
{
    unsigned doublings = 0;
    while (low << (doublings + 1) <= high) {
        doublings++;
    }
    uint64_t from = low << simulation_draw(simulation, 0, doublings);
    uint64_t to = 2 * from - 1 < high ? 2 * from - 1 : high;
    return simulation_draw(simulation, from, to < from ? from : to);
}

bool simulation_chance(struct simulation *simulation, uint32_t percent)
{
    return prng_chance(&simulation->chance, percent, 100);
}

void simulation_create_world(struct simulation *simulation)
{
    prng_init(&simulation->chance, simulation->options->seed);
    simulation->world = sim_world_new(prng_next(&simulation->chance));
    sim_world_trace(simulation->world, simulation->options->trace);
}

void simulation_record_result(struct simulation *simulation)
{
    struct simulation_result *result = simulation->result;
    result->hash = sim_world_hash(simulation->world);
    result->time_us = sim_world_now(simulation->world);
    result->step = result->failed ? result->step : simulation->step;
    memcpy(result->injected, sim_world_counters(simulation->world)->faults,
           sizeof result->injected);
}

void simulation_free_world(struct simulation *simulation)
{
    sim_world_free(simulation->world);
    arena_done(&simulation->arena);
}

void client_process_start(struct client_process *process,
                          const struct kvapp_client_options *options)
{
    sim_host_boot(process->host, &process->io);
    CHECK(client_new_on(process->io, options, &process->client) == 0);
}

void client_process_kill(void *context)
{
    struct client_process *process = context;
    if (process->client != NULL) {
        sim_host_crash(process->host, SIM_CRASH_KILL);
        kvapp_client_free(process->client);
        io_free(process->io);
        process->client = NULL;
    }
}

void client_process_turn(void *context)
{
    const struct client_process *process = context;
    (void)kvapp_client_run(process->client, 0);
    if (!list_empty(&process->client->loop->marked)) {
        sim_host_wake(process->host);
    }
}

/* ---- the run ---- */

void simulation_begin(struct simulation *simulation)
{
    simulation_create_world(simulation);
    simulation->cluster = cluster_new(simulation);
    simulation->ceiling = ceiling_new(simulation);
    simulation->clocks = clocks_new(simulation);
    simulation->reference_log = reference_log_new(simulation);
    simulation->workload = workload_new(simulation);
    simulation->clients = clients_new(simulation);
    clients_create(simulation, STAGE_WORKLOAD);
    simulation->memory = memory_faults_new(simulation);
    clients_create(simulation, STAGE_MEMORY_FAULTS);
    simulation->crashes = crash_faults_new(simulation);
    clients_create(simulation, STAGE_CRASH_FAULTS);
    simulation->operators = operator_new(simulation);
    simulation->archiver = archive_client_new(simulation);
    simulation->faults = faults_new(simulation);
    simulation->service = service_new(simulation);
    cluster_begin(simulation->cluster);
    if (clients_with(simulation, CLIENTS_EXCLUSIVE) == NULL) {
        workload_begin(simulation->workload);
    }
}

void simulation_advance(struct simulation *simulation, uint64_t until_us)
{
    struct sim_host *host = NULL;
    while (!simulation_failed(simulation) &&
           (host = sim_world_step(simulation->world, until_us)) != NULL) {
        simulation->step++;
        if (!cluster_turn(simulation->cluster, host) &&
            !operator_turn(simulation->operators, host) &&
            !archive_client_turn(simulation->archiver, host)) {
            workload_turn(simulation->workload, host);
        }
        service_after_turn(simulation->service);
        if (simulation->options->watcher != NULL) {
            simulation->options->watcher->on_turn(simulation->options->watcher, simulation);
        }
    }
}

void simulation_advance_by(struct simulation *simulation, uint64_t us)
{
    simulation_advance(simulation, sim_world_now(simulation->world) + us);
}

/* Ends all faults. The servers must then recover, unless too many disks are damaged. */
static void heal(struct simulation *simulation, const struct client_group *exclusive)
{
    simulation->healed = true;
    faults_heal(simulation->faults);
    memory_faults_heal(simulation->memory);
    if (simulation->options->beyond) {
        simulation_advance_by(simulation, BEYOND_US);
    } else if (exclusive != NULL) {
        exclusive->kind->recover(exclusive->state);
    } else {
        crash_faults_heal(simulation->crashes);
        liveness_check(simulation);
    }
}

void simulation_end(struct simulation *simulation)
{
    struct simulation_result *result = simulation->result;
    simulation_record_result(simulation);
    result->servers = (uint32_t)simulation->cluster->count;
    result->first_voters = (uint32_t)simulation->cluster->first_count;
    result->faults = faults_drawn(simulation->faults);
    if (memory_faults_are_drawn(simulation->memory)) {
        result->faults |= 1u << FAULT_MEMORY;
    }
    if (crash_faults_are_drawn(simulation->crashes)) {
        result->faults |= 1u << FAULT_CRASH;
    }
    result->reached[REACHED_THREAD_OVERTAKEN] = result->injected[SIM_FAULT_THREAD_OVERTAKEN];
    simulation->service = NULL; /* Clients report the requests that they give up. */
    faults_free(simulation->faults);
    archive_client_free(simulation->archiver);
    operator_free(simulation->operators);
    clients_free(simulation);
    workload_free(simulation->workload);
    cluster_free(simulation->cluster);
    reference_log_free(simulation->reference_log);
    ceiling_free(simulation->ceiling);
    simulation_free_world(simulation);
}

void simulation_run(const struct simulation_options *options, struct simulation_result *ret_result)
{
    if (options->shards != 0 || options->splits != 0) {
        simulated_features.simulate_shards(options, ret_result);
        return;
    }
    if (options->has_accidents) {
        accidents_simulate(options, ret_result);
        return;
    }
    struct simulation_options chosen = *options;
    if (simulated_features.choose_pressure != NULL) {
        simulated_features.choose_pressure(&chosen);
    }
    *ret_result = (struct simulation_result){.has_pressure = chosen.has_pressure};
    struct simulation simulation = {.options = &chosen, .result = ret_result};
    simulation_begin(&simulation);
    const uint64_t duration_us = (uint64_t)options->duration_s * 1000 * 1000;
    const struct client_group *exclusive = clients_with(&simulation, CLIENTS_EXCLUSIVE);
    if (exclusive != NULL && exclusive->kind->run != NULL) {
        exclusive->kind->run(exclusive->state, duration_us);
    } else {
        simulation_advance(&simulation, duration_us);
    }
    ret_result->crash_points =
        sim_world_counters(simulation.world)->events * simulation.cluster->first_count;
    if (!simulation_failed(&simulation)) {
        heal(&simulation, exclusive);
    }
    if (!simulation_failed(&simulation)) {
        linearizable_history_check(&simulation);
    }
    if (!simulation_failed(&simulation)) {
        /* Exclusive clients do not wait until all servers have recovered. */
        archive_client_check(simulation.archiver, !options->beyond && exclusive == NULL);
    }
    simulation_end(&simulation);
}
