#include "sim/faults/clocks.h"

#include "cluster/cluster_clock.h"
#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/clients/client_kinds.h"
#include "sim/cluster.h"

#include <inttypes.h>

enum {
    ROUNDING_US = 2 * 1000,
    SETTLED_US = 1000 * 1000, /* how far cluster time may be behind at the end, because heartbeats
                                 and messages take time */
    SLOWER_PARTS = 1000,      /* cluster time may run slower than a clock by 1/SLOWER_PARTS */
    MUCH_SLOWER_PARTS = 10,   /* the same once a majority of the wall clocks has jumped */
    CAMPAIGN_ELECTIONS = 12,  /* election timeouts that an election may take, together with the
                                 longest pause of a process (faults.c) */
};

struct clocks {
    struct simulation *simulation;
    int32_t ppm[SERVERS_MAX];
    uint64_t since_us; /* the simulated time up to which ahead_us and behind_us are counted */
    uint64_t ahead_us;
    uint64_t behind_us;
    uint32_t jumped;      /* the servers whose wall clocks have jumped, as a set */
    bool minority_only;   /* only a minority of the wall clocks may jump */
    bool majority_jumped; /* the wall clocks of a majority of some membership have jumped */
};

struct clocks *clocks_new(struct simulation *simulation)
{
    struct clocks *clocks = arena_new(&simulation->arena, 1, sizeof *clocks);
    clocks->simulation = simulation;
    clocks->minority_only = simulation_chance(simulation, 50);
    return clocks;
}

static void count(struct clocks *clocks)
{
    int32_t fastest = 0;
    int32_t slowest = 0;
    for (size_t i = 0; i < SERVERS_MAX; i++) {
        fastest = clocks->ppm[i] > fastest ? clocks->ppm[i] : fastest;
        slowest = clocks->ppm[i] < slowest ? clocks->ppm[i] : slowest;
    }
    uint64_t now_us = sim_world_now(clocks->simulation->world);
    uint64_t passed_us = now_us - clocks->since_us;
    clocks->ahead_us += passed_us * (uint64_t)fastest / SIM_PPM;
    clocks->behind_us += passed_us * (uint64_t)-slowest / SIM_PPM;
    clocks->since_us = now_us;
}

void clocks_set_rate(struct clocks *clocks, const struct server *server, int32_t ppm)
{
    count(clocks);
    clocks->ppm[server->number] = ppm;
    sim_clock_rate(server->host, ppm);
}

/* Whether these servers are a minority in every membership that is in force on some server. */
static bool is_minority_everywhere(const struct clocks *clocks, uint32_t servers)
{
    const struct reference_log *log = clocks->simulation->reference_log;
    const struct cluster *cluster = clocks->simulation->cluster;
    bool borne = quorums_tolerates(log->membership->membership, servers);
    for (size_t i = 0; i < cluster->count; i++) {
        const struct record *newest = quorums_newest_membership(log, &cluster->servers[i]);
        borne = borne && (newest == NULL || quorums_tolerates(newest->membership, servers));
    }
    return borne;
}

void clocks_jump(struct clocks *clocks, const struct server *server, int64_t ms)
{
    uint32_t jumped = clocks->jumped | 1u << server->number;
    bool borne = is_minority_everywhere(clocks, jumped);
    if (clocks->minority_only && !borne) {
        return;
    }
    clocks->jumped = jumped;
    clocks->majority_jumped = clocks->majority_jumped || !borne;
    if (server == cluster_leader(clocks->simulation->cluster)) {
        simulation_reached(clocks->simulation, REACHED_LEADER_JUMPED);
    }
    sim_clock_jump(server->host, ms);
}

bool clocks_majority_jumped(const struct clocks *clocks)
{
    return clocks->majority_jumped;
}

/* ---- cluster time ---- */

static struct stamp stamp_now(const struct clocks *clocks, uint64_t time_ms)
{
    return (struct stamp){
        .time_ms = time_ms,
        .true_us = sim_world_wall_us(clocks->simulation->world),
        .ahead_us = clocks->ahead_us,
        .behind_us = clocks->behind_us,
    };
}

static uint64_t slower_parts(const struct clocks *clocks)
{
    return clocks->majority_jumped ? MUCH_SLOWER_PARTS : SLOWER_PARTS;
}

static bool is_ahead(const struct stamp *stamp)
{
    return 1000 * stamp->time_ms > stamp->true_us + stamp->ahead_us + ROUNDING_US;
}

/* Returns by how much a time may be behind: because of slow clocks, and because of the time without
 * a leader. */
static uint64_t allowed_lag_us(const struct clocks *clocks, const struct stamp *stamp)
{
    uint64_t slower_us = sim_world_now(clocks->simulation->world) / slower_parts(clocks);
    /* During the election, voters told the new leader their clocks. So it only misses the time
     * since then. But a candidate that was paused ignores clocks that it heard before the pause. */
    uint64_t campaign_us = CAMPAIGN_ELECTIONS * cluster_election_us(clocks->simulation->cluster);
    const struct sim_counters *counters = sim_world_counters(clocks->simulation->world);
    bool told = clocks->jumped == 0 && counters->faults[SIM_FAULT_PAUSE] == 0 &&
                campaign_us < stamp->leaderless_us;
    return stamp->behind_us + slower_us + ROUNDING_US + (told ? campaign_us : stamp->leaderless_us);
}

static bool is_behind(const struct clocks *clocks, const struct stamp *stamp)
{
    return 1000 * stamp->time_ms + allowed_lag_us(clocks, stamp) < stamp->true_us;
}

/* Whether cluster time advanced too little between two entries of one leader. */
static bool stood_still(const struct clocks *clocks, const struct stamp *before,
                        const struct stamp *after)
{
    uint64_t passed_us = after->true_us - before->true_us;
    uint64_t allowed_lag_us =
        after->behind_us - before->behind_us + passed_us / slower_parts(clocks);
    return 1000 * (after->time_ms - before->time_ms) + allowed_lag_us + ROUNDING_US < passed_us;
}

static uint64_t lost_before(const struct clocks *clocks, const struct record *record,
                            const struct record *previous)
{
    const struct stamp *stamp = &record->stamp;
    if (previous != NULL) {
        uint64_t passed_us = stamp->true_us - previous->stamp.true_us;
        return previous->stamp.leaderless_us + (previous->term != record->term ? passed_us : 0);
    }
    /* This is the first entry, so there is no earlier cluster time, and a clock that has jumped may
     * be wrong by any amount. */
    uint64_t begun_us = sim_world_now(clocks->simulation->world);
    bool wrong = clocks->jumped != 0 && 1000 * stamp->time_ms + begun_us < stamp->true_us;
    return wrong ? stamp->true_us - 1000 * stamp->time_ms : begun_us;
}

void clocks_check_entry(struct clocks *clocks, struct record *record, const struct record *previous,
                        uint64_t time_ms, const char *who)
{
    struct simulation *simulation = clocks->simulation;
    count(clocks);
    record->stamp = stamp_now(clocks, time_ms);
    record->stamp.leaderless_us = lost_before(clocks, record, previous);
    struct command command;
    record->stamp.is_begin =
        record_command(record, &command) && clients_scripted(simulation, &command);
    if (record->membership != NULL && !quorums_tolerates(record->membership, clocks->jumped)) {
        clocks->majority_jumped = true;
    }
    const char *wrong = NULL;
    if (previous != NULL && previous->stamp.time_ms > time_ms) {
        wrong = "which is earlier than that of the previous entry";
    } else if (previous != NULL && previous->term == record->term && !record->stamp.is_begin &&
               stood_still(clocks, &previous->stamp, &record->stamp)) {
        wrong = "but the leader's clock has advanced further since the previous entry";
    } else if (!clocks->majority_jumped && is_ahead(&record->stamp)) {
        wrong = "which is further ahead than the clocks can be";
    }
    if (wrong != NULL) {
        const struct stamp *stamp = &record->stamp;
        simulation_fail(simulation, "time",
                        "%s writes entry %" PRIu64 ":%" PRIu64 " with the time %" PRIu64
                        ", %s; the true time is %" PRIu64 ", and the previous entry has %" PRIu64,
                        who, record->index, record->term, time_ms, wrong, stamp->true_us / 1000,
                        previous == NULL ? 0 : previous->stamp.time_ms);
    }
}

void clocks_check_commit(struct clocks *clocks, const struct record *record)
{
    const struct stamp *stamp = &record->stamp;
    if (!stamp->is_begin && is_behind(clocks, stamp)) {
        simulation_fail(clocks->simulation, "time",
                        "entry %" PRIu64 ":%" PRIu64 " has a time that was %" PRIu64
                        " ms behind; clock drift and time without a leader explain only %" PRIu64,
                        record->index, record->term, stamp->true_us / 1000 - stamp->time_ms,
                        allowed_lag_us(clocks, stamp) / 1000);
    }
}

struct stamp clocks_now(struct clocks *clocks)
{
    count(clocks);
    return stamp_now(clocks, 0);
}

/* ---- expiry ---- */

void clocks_check_expired(const struct clocks *clocks, const struct record *record,
                          const struct record *written, const struct model_expired *expired)
{
    uint64_t lived_us = record->stamp.true_us - written->stamp.true_us;
    uint64_t due_us = 1000 * (expired->before.expires_ms - written->stamp.time_ms);
    uint64_t more_us =
        record->stamp.ahead_us + ROUNDING_US + allowed_lag_us(clocks, &written->stamp);
    simulation_reached(clocks->simulation, REACHED_EXPIRED);
    if (!clocks->majority_jumped && lived_us + more_us < due_us) {
        simulation_fail(clocks->simulation, "expiry",
                        "entry %" PRIu64 ":%" PRIu64 " expires %.*s, which entry %" PRIu64
                        " wrote %" PRIu64 " ms earlier with a TTL of %" PRIu64 " ms",
                        record->index, record->term, SLICE_ARGS(expired->key), written->index,
                        lived_us / 1000, due_us / 1000);
    }
}

/* Returns how far the cluster time of the leader that created this entry may be behind at a later
 * time. */
static uint64_t leader_lag_us(const struct clocks *clocks, const struct stamp *made,
                              const struct stamp *later)
{
    uint64_t time_us = 1000 * made->time_ms;
    uint64_t leader_lag_us = made->true_us > time_us ? made->true_us - time_us : 0;
    if (later->true_us > made->true_us) {
        leader_lag_us += later->behind_us - made->behind_us;
        leader_lag_us += (later->true_us - made->true_us) / slower_parts(clocks);
    }
    return leader_lag_us;
}

/*
 * The leader that confirmed the read had created one of the entries between the newest committed
 * one when the read was sent and the newest committed one now. A follower may answer from later
 * entries than the leader had applied.
 */
void clocks_check_read(const struct clocks *clocks, const struct stamp *asked, struct slice key,
                       const struct version *version, bool anywhere)
{
    const struct reference_log *log = clocks->simulation->reference_log;
    uint64_t began_us = asked->true_us - sim_world_wall_us(clocks->simulation->world) +
                        sim_world_now(clocks->simulation->world);
    uint64_t explained_us = 0;
    uint64_t index = reference_log_committed_at(log, began_us);
    const uint64_t expires_ms = version->expires_ms;
    bool meanwhile = anywhere && version->index > index;
    if (expires_ms == MODEL_NEVER || index == 0 || meanwhile) {
        return;
    }
    for (; index <= log->committed_count; index++) {
        uint64_t us = leader_lag_us(clocks, &log->committed[index].record->stamp, asked);
        explained_us = us > explained_us ? us : explained_us;
    }
    if (1000 * expires_ms + explained_us + ROUNDING_US < asked->true_us) {
        simulation_fail(
            clocks->simulation, "expiry",
            "a read finds %.*s, which had expired %" PRIu64
            " ms before the read was sent; the leader's clock lagged by at most %" PRIu64 " ms",
            SLICE_ARGS(key), asked->true_us / 1000 - expires_ms, explained_us / 1000);
    }
}

uint64_t clocks_earliest_expiry(const struct clocks *clocks, uint64_t us, uint64_t ms)
{
    uint64_t campaign_us = CAMPAIGN_ELECTIONS * cluster_election_us(clocks->simulation->cluster);
    uint64_t slower_us = sim_world_now(clocks->simulation->world) / SLOWER_PARTS;
    uint64_t sooner_us =
        clocks->ahead_us + clocks->behind_us + slower_us + campaign_us + 2 * (uint64_t)ROUNDING_US;
    bool known = clocks->jumped == 0 && 1000 * ms > sooner_us;
    return known ? us + 1000 * ms - sooner_us : us;
}

void clocks_check_end(struct clocks *clocks, const struct server *leader)
{
    struct simulation *simulation = clocks->simulation;
    const struct kvapp_node *node = leader->node;
    const uint64_t time_us = cluster_clock_time_us(node->clock, io_now_us(node->io));
    uint32_t silent = quorums_broken_disks(simulation->cluster);
    count(clocks);
    struct stamp stamp = stamp_now(clocks, time_us / 1000);
    stamp.leaderless_us = SETTLED_US;
    if (clocks->majority_jumped || !is_minority_everywhere(clocks, clocks->jumped | silent)) {
        return;
    }
    simulation_reached(simulation, REACHED_TIME_JUDGED);
    if (is_ahead(&stamp) || is_behind(clocks, &stamp)) {
        simulation_fail(simulation, "time",
                        "at the end, %s has the cluster time %" PRIu64
                        ", but the true time is %" PRIu64 "; clock drift explains at most %" PRIu64
                        " ms behind or %" PRIu64 " ms ahead",
                        leader->name, stamp.time_ms, stamp.true_us / 1000, stamp.behind_us / 1000,
                        stamp.ahead_us / 1000);
    }
}
