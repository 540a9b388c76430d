#include "sim/shape.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "sim/cluster.h"
#include "sim/internals.h"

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

void shape_draw(struct cluster *cluster)
{
    draw_settings(cluster);
    if (cluster->simulation->options->has_pressure) {
        adapt_to_pressure(cluster);
    }
}
