/*
 * A run advances in steps. After each turn of a process, and at least every LOOK_US when idle, the
 * run executes the orders that are due, then the steps of the scene, and reports the changes to the
 * audience. Nothing here depends on when the audience pauses, so a recipe always produces the same
 * run.
 *
 * The user's first order takes over from the scene, whose remaining steps are skipped.
 */
#include "base/assert.h"
#include "sim/clients/workload.h"
#include "sim/cluster.h"
#include "sim/viewer/report.h"
#include "sim/viewer/scene_player.h"

enum {
    LOOK_US = 20 * 1000,
    /* All times of a calm cluster have the same magnitude, so that one can see a message travel and
     * an election timeout pass. */
    HEARTBEAT_MS = 300,
    ELECTION_MS_MIN = 1500,
    ELECTION_MS_MAX = 3000,
    SNAPSHOT_ENTRIES = 12,
    SEGMENT_SIZE = 8 * 1024 * 1024,
};

static const struct sim_link calm_link = {
    .delay_min_us = 15 * 1000, .delay_mean_us = 25 * 1000, .delay_max_us = 40 * 1000};
static const struct sim_latency calm_disk = {
    .min_us = 4 * 1000, .mean_us = 8 * 1000, .max_us = 15 * 1000};

struct run {
    struct simulation_watcher watcher;
    const struct watch_recipe *recipe;
    struct watch_audience *audience;
    struct report *report;
    struct orders orders;
    uint64_t until_us; /* the audience wants to see the run up to here */
    size_t given;      /* the orders that were carried out */
    struct scene_player player;
};

/* ---- the run ---- */

static void look(struct run *run, struct simulation *simulation)
{
    const struct watch_recipe *recipe = run->recipe;
    report_cluster(run->report);
    if (recipe->scene != NULL && run->given == 0) {
        if (recipe->order_count > 0 &&
            recipe->orders[0].at_us <= sim_world_now(simulation->world)) {
            report_say(run->report, "own",
                       "You have changed the run. \"Replay\" restarts the scene.");
        } else {
            scene_play(&run->player, &run->orders);
            report_cluster(run->report);
        }
    }
    while (run->given < recipe->order_count &&
           recipe->orders[run->given].at_us <= sim_world_now(simulation->world)) {
        const struct watch_order *order = &recipe->orders[run->given++];
        orders_give(&run->orders, order->verb, order->server, order->other);
        report_cluster(run->report);
    }
    while (sim_world_now(simulation->world) >= run->until_us) {
        run->until_us = run->audience->wait(run->audience, sim_world_now(simulation->world));
        if (run->until_us == WATCH_STOP) {
            /* The run ends as if a check had failed, but says nothing. */
            simulation->result->failed = true;
            return;
        }
    }
}

static void on_turn(struct simulation_watcher *watcher, struct simulation *simulation)
{
    struct run *run = CONTAINER_OF(watcher, struct run, watcher);
    if (run->orders.simulation == NULL) {
        run->orders.simulation = simulation;
        report_begin(run->report, simulation);
    }
    look(run, simulation);
}

/* Gives the cluster of a scene its calm times. */
static void calm_down(struct simulation *simulation)
{
    struct cluster *cluster = simulation->cluster;
    struct sim_host *client = workload_host(simulation->workload, 0);
    cluster->timing.heartbeat_ms = HEARTBEAT_MS;
    cluster->timing.election_min_ms = ELECTION_MS_MIN;
    cluster->timing.election_max_ms = ELECTION_MS_MAX;
    cluster->snapshot_entries = SNAPSHOT_ENTRIES;
    cluster->segment_size = SEGMENT_SIZE;
    cluster->reads = KVAPP_READS_LEADER;
    for (size_t i = 0; i < SERVERS_MAX; i++) {
        struct sim_host *host = cluster->servers[i].host;
        struct sim_disk_faults disk = *sim_disk_get(host);
        disk.device = calm_disk;
        disk.sector_size = SIM_SECTOR_SIZE;
        sim_disk_set(host, &disk);
        sim_link_set(client, host, &calm_link);
        sim_link_set(host, client, &calm_link);
        for (size_t n = 0; n < SERVERS_MAX; n++) {
            if (n != i) {
                sim_link_set(host, cluster->servers[n].host, &calm_link);
            }
        }
    }
}

/* A scene goes on for as long as somebody watches, also while all servers are down. */
static void run_scene(struct run *run, const struct simulation_options *options,
                      struct simulation_result *result)
{
    struct simulation simulation = {.options = options, .result = result};
    simulation_begin(&simulation);
    calm_down(&simulation);
    on_turn(&run->watcher, &simulation);
    while (!simulation_failed(&simulation)) {
        simulation_advance_by(&simulation, LOOK_US);
        on_turn(&run->watcher, &simulation);
    }
    simulation_end(&simulation);
    run->orders.simulation = NULL;
}

void watch_run(const struct watch_recipe *recipe, struct watch_audience *audience)
{
    struct simulation_result result = {0};
    struct simulation_options options = recipe->options;
    struct run run = {
        .watcher = {.on_turn = on_turn},
        .recipe = recipe,
        .audience = audience,
        .report = report_new(recipe, audience),
        .orders = {.calm_link = &calm_link},
        .player = {.scene = recipe->scene},
    };
    run.orders.report = run.report;
    options.watcher = &run.watcher;
    options.trace = report_trace(run.report);
    if (recipe->scene != NULL) {
        options.calm = true;
        options.faults = 0;
        options.seed = recipe->scene->seed;
        options.servers = recipe->scene->servers;
        options.has_witnesses = recipe->scene->has_witness;
        run_scene(&run, &options, &result);
    } else {
        simulation_run(&options, &result);
    }
    report_free(run.report);
}
