/*
 * The probes of a pressure run. Each one knows how much memory the servers really have, and sends
 * requests that clearly fit, which must be served. One also sends a script that clearly does not.
 */
#include "sim/redis/pressure/pressure.h"

#include "base/amounts.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/memory/ceiling.h"
#include "store/kv/kv.h"
#include "store/large_values/uploads.h"
#include "store/values/victims.h"

#include <inttypes.h>

enum {
    STEP_US = SECOND_US / 50,
    RECOVERY_US = 120 * SECOND_US,
    REPORTED_US = 3 * SECOND_US, /* Then the leader knows the memory of all members. */
    COMPACTED_US = 10 * SECOND_US,
    SLOW_PROBE_SEEDS = 7,               /* Each of the slow probes runs in one of so many seeds. */
    ALLOWS_LONG_COMMANDS = LIMIT(1, 0), /* Tiny limits refuse the probes' LREM and BF.MADD. */
    SESSIONS_SIZE = LIMIT(70, 30) * 1024 * 1024, /* twice the reserve */
    SESSION_SIZE = 250,                          /* small enough to be in the leaves */
    FILL_PERCENT = 55, /* More than half, so that a second copy does not fit. */
};

/* A kind of request, and how many times its size must be free for it to fit clearly. */
static const struct fitting_request {
    const char *name;
    load_fn *put;
    uint64_t factor;
    size_t size_max;
} fitting_requests[] = {
    {"an MSET", load_mset, 6, STRING_SIZE_MAX / 2},
    {"a transaction", load_transaction_of_sets, 6, STRING_SIZE_MAX / 2},
    {"a script with an argument", load_script_argument, 8, STRING_SIZE_MAX / 4},
    {"a script with Lua values", load_script_holding, 2, SIZE_MAX},
};

static uint64_t state_size(const struct simulation *simulation)
{
    return kv_memory(simulation->reference_log->reference);
}

static bool is_settled(struct pressure *pressure)
{
    struct simulation *simulation = pressure->load.simulation;
    const struct server *leader = cluster_leader(simulation->cluster);
    bool is_settled = leader != NULL;
    for (size_t i = 0; i < simulation->cluster->count && is_settled; i++) {
        const struct kvapp_node *node = simulation->cluster->servers[i].node;
        is_settled = node != NULL && node->shared.state == NODE_SERVING &&
                     node_progress(node) == kvapp_node_last_index(leader->node) &&
                     uploads_memory(kv_map(simulation->reference_log->reference)) == 0;
    }
    for (size_t i = 0; i < PRESSURE_CLIENTS; i++) {
        is_settled = is_settled && pressure->clients[i].replies_left == 0;
    }
    return is_settled;
}

/* Waits until no request is open, and all servers have applied the log and reported their memory.
 */
static void settle(struct pressure *pressure)
{
    struct simulation *simulation = pressure->load.simulation;
    for (uint64_t us = 0; !is_settled(pressure) && !simulation_failed(simulation); us += STEP_US) {
        if (us >= RECOVERY_US) {
            simulation_fail(simulation, "liveness", "the servers do not recover from the load");
        }
        simulation_advance_by(simulation, STEP_US);
    }
    simulation_advance_by(simulation, REPORTED_US);
}

/* Waits for the end of the client's round, in which no request may fail. */
static void expect_served(struct pressure *pressure, const struct pressure_client *client,
                          const char *what)
{
    struct simulation *simulation = pressure->load.simulation;
    const uint64_t free = ceiling_least_free(simulation->ceiling);
    while (client->replies_left > 0 && !simulation_failed(simulation)) {
        simulation_advance_by(simulation, STEP_US);
    }
    if (client->error[0] != '\0') {
        simulation_fail(simulation, "fits",
                        "%s should fit in %" PRIu64 " free bytes beside a state of %" PRIu64
                        ", but got: %s",
                        what, free, state_size(simulation), client->error);
    }
}

static void serve(struct pressure *pressure, const char *what)
{
    pressure->clients[0].stall_us = 0;
    SIMULATION_TRACE(pressure->load.simulation, "probe", "sends %s: %zu", what,
                     pressure->load.out.size);
    pressure_send(pressure, &pressure->clients[0]);
    expect_served(pressure, &pressure->clients[0], what);
}

/* Returns the free memory beyond the reserve, with a margin for the log's cache. */
static uint64_t room_for_data(const struct simulation *simulation)
{
    const uint64_t reserve = memory_reserve_of(ceiling_limit(simulation->ceiling));
    return minus(ceiling_least_free(simulation->ceiling),
                 reserve + simulation->cluster->cache_size);
}

static void delete_all(struct pressure *pressure)
{
    load_line(&pressure->load, "FLUSHALL");
    serve(pressure, "FLUSHALL");
    settle(pressure);
}

/* A request may use the memory that is really free. A cache makes room for it, but no more. */
static void probe_large_request(struct pressure *pressure)
{
    struct simulation *simulation = pressure->load.simulation;
    const size_t count = sizeof fitting_requests / sizeof fitting_requests[0];
    const struct fitting_request *request =
        &fitting_requests[simulation_draw(simulation, 0, count - 1)];
    const bool evicts = pressure->is_cache && request->put != load_script_holding;
    if (evicts) { /* Evicting one large key could free much more than is needed. */
        load_delete_large_keys(&pressure->load);
        load_sets(&pressure->load, pressure->room / 4);
        serve(pressure, "a cached string");
        settle(pressure);
    } else if (room_for_data(simulation) < pressure->room / 8) {
        delete_all(pressure);
    }
    const uint64_t room = evicts ? pressure->room / 3 : room_for_data(simulation);
    const uint64_t before = state_size(simulation);
    request->put(&pressure->load, least(room / request->factor, request->size_max));
    serve(pressure, request->name);
    if (state_size(simulation) + room < before) {
        simulation_fail(simulation, "fits",
                        "%s that needs at most %" PRIu64 " bytes shrinks the state from %" PRIu64
                        " to %" PRIu64,
                        request->name, room, before, state_size(simulation));
    }
}

static void write_all_strings(struct pressure *pressure, const char *what)
{
    struct load *load = &pressure->load;
    const size_t chunk = larger(pressure->room / 64, load->value_size);
    for (load->next_key = 0;
         load->next_key < load->key_count && !simulation_failed(load->simulation);) {
        load_sets(load, chunk);
        serve(pressure, what);
    }
}

/* A slow reader keeps only the value that it reads, so other keys can be overwritten. */
static void probe_slow_reader(struct pressure *pressure)
{
    struct load *load = &pressure->load;
    struct simulation *simulation = load->simulation;
    struct pressure_client *reader = &pressure->clients[1];
    load_line(load, "CONFIG SET maxmemory-policy noeviction");
    delete_all(pressure);
    load_push(load, 2 * REPLY_SIZE_MAX);
    serve(pressure, "a list");
    settle(pressure);
    load->value_size = LIMIT(VALUE_SIZE_MAX / 8, VALUE_SIZE_MAX);
    load->key_count = room_for_data(simulation) * FILL_PERCENT / 100 / load->value_size;
    write_all_strings(pressure, "a new string");
    /* Servers keep the replies of reads and writes differently, so test both. */
    load_line(load,
              simulation->options->seed % 2 == 1 ? "LPOP events 1000000000" : "LRANGE events 0 -1");
    reader->stall_us = 20 * SECOND_US;
    pressure_send(pressure, reader);
    simulation_advance_by(simulation, SECOND_US);
    write_all_strings(pressure, "a string that replaces another beside a slow reader");
    expect_served(pressure, reader, "a slow read");
}

static bool is_refused(struct pressure *pressure)
{
    struct pressure_client *client = &pressure->clients[0];
    struct simulation *simulation = pressure->load.simulation;
    client->stall_us = 0;
    pressure_send(pressure, client);
    while (client->replies_left > 0 && !simulation_failed(simulation)) {
        simulation_advance_by(simulation, STEP_US);
    }
    return client->error[0] != '\0' || simulation_failed(simulation);
}

/* Fills the store, and starts a snapshot. `put_small` writes the small values. */
static void fill_and_snapshot(struct pressure *pressure, void (*put_small)(struct load *, uint64_t))
{
    struct load *load = &pressure->load;
    load_line(load, "CONFIG SET maxmemory-policy noeviction");
    delete_all(pressure);
    load->session_count = 0;
    load->has_session_hash = true; /* A follower would pace the long replies for keys. */
    load->session_size = SESSION_SIZE;
    load->value_size = VALUE_SIZE_MAX / 8;
    load->key_count = UINT64_MAX;
    /* Small values take long to simulate, so large ones fill the rest. */
    put_small(load, SESSIONS_SIZE / SESSION_SIZE);
    (void)is_refused(pressure);
    do {
        load_sets(load, pressure->room / 64);
    } while (!is_refused(pressure));
    settle(pressure);
    load_line(load, "BGSAVE");
    (void)is_refused(pressure); /* A snapshot may be running already. */
}

/* One short request copies every leaf of a list. Only the ceiling can slow that down. */
static void probe_scattered_removal(struct pressure *pressure)
{
    fill_and_snapshot(pressure, load_jobs);
    load_line(&pressure->load, "LREM jobs 0 cancelled");
    serve(pressure, "LREM during a snapshot");
}

/* Deletes drain a full store, although a snapshot shares every leaf that they change. The memory
 * that they free then takes values that fit none of the holes. */
static void probe_cleanup(struct pressure *pressure)
{
    struct load *load = &pressure->load;
    struct simulation *simulation = load->simulation;
    fill_and_snapshot(pressure, load_sessions);
    const uint64_t full = state_size(simulation);
    load_session_deletes(load, load->session_count / 2);
    serve(pressure, "a delete during a snapshot");
    settle(pressure);
    simulation_advance_by(simulation, COMPACTED_US);
    load_sets(load, minus(full, state_size(simulation)) / 2);
    serve(pressure, "a large string after deletes");
}

/* A script's Lua values and its writes share the free memory. In the second script either would fit
 * alone, but a server that grants both exceeds its ceiling. */
static void probe_script_memory(struct pressure *pressure)
{
    struct load *load = &pressure->load;
    load_line(load, "CONFIG SET maxmemory-policy noeviction");
    delete_all(pressure);
    const uint64_t room = room_for_data(load->simulation);
    load_script_holding_and_writing(load, room / 4, room / 8);
    serve(pressure, "a script with Lua values and a large write");
    settle(pressure);
    load_script_holding_and_writing(load, room / 8 * 7, room / 4 * 3);
    (void)is_refused(pressure);
}

void pressure_probe(void *state)
{
    struct pressure *pressure = state;
    struct simulation *simulation = pressure->load.simulation;
    for (size_t i = 0; i < PRESSURE_CLIENTS; i++) {
        tcp_link_heal(&pressure->clients[i].link, true);
    }
    settle(pressure);
    pressure->is_cache = kv_policy(simulation->reference_log->reference) != POLICY_NOEVICTION;
    const uint64_t slow_probe = simulation->options->seed % SLOW_PROBE_SEEDS;
    if (slow_probe == 0) {
        probe_cleanup(pressure);
    } else if (slow_probe == 1 && ALLOWS_LONG_COMMANDS) {
        probe_scattered_removal(pressure);
    } else if (slow_probe == 3 && ALLOWS_LONG_COMMANDS) {
        probe_script_memory(pressure);
    } else if (simulation_chance(simulation, 30)) {
        probe_slow_reader(pressure);
    } else {
        probe_large_request(pressure);
    }
}
