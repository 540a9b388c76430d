/* Network faults: partitions of all shapes, clients without a connection to some servers, and bad
 * connections. */
#include "sim/faults/faults.h"

#include "base/assert.h"
#include "sim/archive/archive_client.h"
#include "sim/clients/tcp_link.h"
#include "sim/clients/workload.h"
#include "sim/cluster.h"
#include "sim/faults/operator.h"

enum {
    FIRST_CLIENT = SERVERS_MAX,
    /* servers, clients, the operator and the archiver */
    HOSTS_MAX = SERVERS_MAX + ACTORS_MAX + 2 + LINKS_MAX,
    HOLD_US_MIN = 50 * 1000,
    HOLD_US_MAX = 12 * SECOND_US,
    FLAP_US = 300 * 1000,
    FLOOD_US_MIN = SECOND_US,
    FLOOD_US_MAX = 5 * SECOND_US,
    BREAK_US_MAX = 8 * SECOND_US,
    HEALTHY_DELAY_US_MAX = 2000,
    CONGESTION_STEP_US = 20 * 1000,
    CONGESTED_US = 2 * SECOND_US,
};

STATIC_CHECK((int)HOSTS_MAX <= (int)SIM_HOSTS_MAX,
             "the world has room for every server and client");

struct network_faults {
    struct simulation *simulation;
    struct sim_host *hosts[HOSTS_MAX]; /* servers, then clients */
    size_t server_count;               /* the number of servers at the last fault */
    size_t count;
    size_t first_link; /* the first TCP link's place in `hosts`; its bytes are never
                                  corrupted, since Redis's protocol has no checksums */
    struct sim_link healthy;
    /* ends the partition, or isolates the flapping server or connects it again */
    struct sim_event rejoin;
    unsigned flaps;  /* how often the flapping server is still isolated or connected again */
    size_t flapping; /* the server that repeatedly disappears and comes back */
    struct sim_event reattach; /* lets clients reach all servers again */
    struct sim_event repair;   /* makes all connections good again */
    struct sim_event accept;   /* lets servers accept connections again */
    struct {
        struct sim_event grow;
        struct sim_host *from;
        struct sim_host *to;
        uint32_t delay_us; /* at which the growth ends */
    } congestion;
};

static uint64_t draw_hold(struct network_faults *faults)
{
    struct simulation *simulation = faults->simulation;
    return sim_world_now(simulation->world) +
           simulation_draw_wide(simulation, HOLD_US_MIN, HOLD_US_MAX);
}

/* ---- partitions ---- */

static void block(struct network_faults *faults, size_t from, size_t to, bool blocked)
{
    if (from != to) {
        sim_link_block(faults->hosts[from], faults->hosts[to], blocked);
    }
}

static void block_both(struct network_faults *faults, size_t a, size_t b, bool blocked)
{
    block(faults, a, b, blocked);
    block(faults, b, a, blocked);
}

static void open_all(struct network_faults *faults)
{
    for (size_t i = 0; i < FIRST_CLIENT; i++) {
        for (size_t n = 0; n < FIRST_CLIENT; n++) {
            block(faults, i, n, false);
        }
    }
}

static void isolate(struct network_faults *faults, size_t server, bool blocked)
{
    for (size_t i = 0; i < faults->server_count; i++) {
        block_both(faults, server, i, blocked);
    }
}

/* Splits the servers into two sides. `bridge` is a server that reaches both sides; server_count:
 * there is none. */
static void split(struct network_faults *faults, size_t bridge)
{
    uint64_t sides = simulation_draw(faults->simulation, 1, (1u << faults->server_count) - 2);
    for (size_t i = 0; i < faults->server_count; i++) {
        for (size_t n = 0; n < i; n++) {
            bool apart = (sides >> i & 1) != (sides >> n & 1);
            if (apart && i != bridge && n != bridge) {
                block_both(faults, i, n, true);
            }
        }
    }
}

/* Each server reaches only the next and the previous one. */
static void chain(struct network_faults *faults)
{
    for (size_t i = 0; i < faults->server_count; i++) {
        for (size_t n = 0; n + 1 < i; n++) {
            block_both(faults, i, n, true);
        }
    }
}

/* Blocks a random set of connections, each in one direction. */
static void tangle(struct network_faults *faults)
{
    for (size_t i = 0; i < faults->server_count; i++) {
        for (size_t n = 0; n < faults->server_count; n++) {
            if (simulation_chance(faults->simulation, 30)) {
                block(faults, i, n, true);
            }
        }
    }
}

static void one_way(struct network_faults *faults, size_t server)
{
    bool in = simulation_chance(faults->simulation, 50);
    for (size_t i = 0; i < faults->server_count; i++) {
        block(faults, in ? i : server, in ? server : i, true);
    }
}

static void inject_partition(struct network_faults *faults)
{
    struct simulation *simulation = faults->simulation;
    if (faults->server_count < 2) {
        return;
    }
    open_all(faults);
    size_t none = faults->server_count;
    size_t drawn = simulation_draw(simulation, 0, faults->server_count - 1);
    const struct server *leader = cluster_raft_leader(simulation->cluster);
    size_t aimed = leader != NULL && simulation_chance(simulation, 50) ? leader->number : drawn;
    faults->flaps = 0;
    switch (simulation_draw(simulation, 0, 6)) {
    case 0:
        isolate(faults, aimed, true);
        break;
    case 1:
        split(faults, none);
        break;
    case 2:
        split(faults, drawn);
        break;
    case 3:
        chain(faults);
        break;
    case 4:
        tangle(faults);
        break;
    case 5:
        one_way(faults, aimed);
        break;
    default:
        faults->flapping = aimed;
        faults->flaps = (unsigned)simulation_draw(simulation, 2, 12);
        isolate(faults, aimed, true);
        break;
    }
    uint64_t until_us = faults->flaps > 0 ? sim_world_now(simulation->world) +
                                                simulation_draw(simulation, 1, FLAP_US)
                                          : draw_hold(faults);
    if (leader != NULL && aimed == leader->number && simulation_chance(simulation, 60)) {
        /* Give the isolated leader many entries that no other server gets. When it returns, the
         * other servers have different entries at these indexes. */
        workload_flood(simulation->workload,
                       simulation_draw(simulation, 1, cluster_election_us(simulation->cluster)));
        until_us = sim_world_now(simulation->world) +
                   simulation_draw(simulation, FLOOD_US_MIN, FLOOD_US_MAX);
    }
    sim_world_schedule(simulation->world, &faults->rejoin, until_us);
}

static void rejoin(struct sim_event *event)
{
    struct network_faults *faults = CONTAINER_OF(event, struct network_faults, rejoin);
    struct simulation *simulation = faults->simulation;
    if (faults->flaps == 0) {
        open_all(faults);
        return;
    }
    faults->flaps--;
    isolate(faults, faults->flapping, faults->flaps % 2 == 1);
    sim_world_schedule_in(simulation->world, event, simulation_draw(simulation, 1, FLAP_US));
}

/* ---- clients ---- */

static void inject_cut_off(struct network_faults *faults)
{
    for (size_t i = FIRST_CLIENT; i < faults->count; i++) {
        for (size_t n = 0; n < faults->server_count; n++) {
            block(faults, i, n, simulation_chance(faults->simulation, 30));
            block(faults, n, i, simulation_chance(faults->simulation, 30));
        }
    }
    sim_world_schedule(faults->simulation->world, &faults->reattach, draw_hold(faults));
}

static void reattach(struct sim_event *event)
{
    struct network_faults *faults = CONTAINER_OF(event, struct network_faults, reattach);
    for (size_t i = FIRST_CLIENT; i < faults->count; i++) {
        for (size_t n = 0; n < FIRST_CLIENT; n++) {
            block_both(faults, i, n, false);
        }
    }
}

/* ---- links ---- */

static uint32_t draw_ppm(struct simulation *simulation, uint32_t percent_max)
{
    if (simulation_chance(simulation, 60)) {
        return 0;
    }
    return (uint32_t)simulation_draw_wide(simulation, 100, percent_max * (SIM_PPM / 100));
}

static struct sim_link draw_link(struct network_faults *faults)
{
    struct simulation *simulation = faults->simulation;
    struct sim_link link = faults->healthy;
    if (simulation_chance(simulation, 50)) {
        link.delay_mean_us = (uint32_t)simulation_draw_wide(simulation, 100, 60 * 1000);
        link.delay_max_us = link.delay_mean_us * 10;
    }
    link.loss_ppm = draw_ppm(simulation, 30);
    link.clog_ppm = draw_ppm(simulation, 5);
    link.clog_max_us = (uint32_t)simulation_draw_wide(simulation, 1000, 3 * SECOND_US);
    link.fragment_ppm = draw_ppm(simulation, 50);
    link.corrupt_ppm = draw_ppm(simulation, 2);
    link.cut_ppm = draw_ppm(simulation, 2);
    link.refuse_ppm = draw_ppm(simulation, 50);
    return link;
}

static void set_link(struct network_faults *faults, size_t from, size_t to,
                     const struct sim_link *wanted)
{
    struct sim_link link = *wanted;
    bool is_checked = from < faults->first_link && to < faults->first_link;
    link.corrupt_ppm = is_checked ? link.corrupt_ppm : 0;
    link.blocked = sim_link_get(faults->hosts[from], faults->hosts[to])->blocked;
    sim_link_set(faults->hosts[from], faults->hosts[to], &link);
}

static bool is_used(const struct network_faults *faults, size_t host)
{
    return host < faults->server_count || host >= FIRST_CLIENT;
}

/* Makes all or some connections bad, either all alike or each in its own way. */
static void inject_link(struct network_faults *faults)
{
    struct simulation *simulation = faults->simulation;
    bool alike = simulation_chance(simulation, 40);
    uint32_t percent = (uint32_t)simulation_draw(simulation, 10, 100);
    struct sim_link link = draw_link(faults);
    for (size_t i = 0; i < faults->count; i++) {
        for (size_t n = 0; n < faults->count; n++) {
            bool between_clients = i >= FIRST_CLIENT && n >= FIRST_CLIENT;
            if (i != n && !between_clients && is_used(faults, i) && is_used(faults, n) &&
                simulation_chance(simulation, percent)) {
                if (!alike) {
                    link = draw_link(faults);
                }
                set_link(faults, i, n, &link);
            }
        }
    }
    sim_world_schedule(simulation->world, &faults->repair, draw_hold(faults));
}

static void repair(struct sim_event *event)
{
    struct network_faults *faults = CONTAINER_OF(event, struct network_faults, repair);
    for (size_t i = 0; i < faults->count; i++) {
        for (size_t n = 0; n < faults->count; n++) {
            if (i != n) {
                set_link(faults, i, n, &faults->healthy);
            }
        }
    }
}

/* The delay grows as fast as time passes, so messages arrive at half their usual rate. */
static void grow_delay(struct sim_event *event)
{
    struct network_faults *faults = CONTAINER_OF(event, struct network_faults, congestion.grow);
    struct sim_link link = *sim_link_get(faults->congestion.from, faults->congestion.to);
    link.delay_min_us += CONGESTION_STEP_US;
    link.delay_mean_us += CONGESTION_STEP_US;
    link.delay_max_us += CONGESTION_STEP_US;
    sim_link_set(faults->congestion.from, faults->congestion.to, &link);
    if (link.delay_min_us < faults->congestion.delay_us) {
        sim_world_schedule_in(faults->simulation->world, event, CONGESTION_STEP_US);
    } else {
        sim_world_schedule_in(faults->simulation->world, &faults->repair, CONGESTED_US);
    }
}

void network_faults_congest(struct network_faults *faults, struct sim_host *from,
                            struct sim_host *to, uint32_t delay_us)
{
    faults->congestion.from = from;
    faults->congestion.to = to;
    faults->congestion.delay_us = delay_us;
    sim_world_schedule_in(faults->simulation->world, &faults->congestion.grow, 0);
}

static void inject_reset(struct network_faults *faults)
{
    struct simulation *simulation = faults->simulation;
    size_t a = simulation_draw(simulation, 0, faults->server_count - 1);
    size_t b = simulation_draw(simulation, 0, faults->count - 1);
    if (a != b && is_used(faults, b)) {
        sim_link_reset(faults->hosts[a], faults->hosts[b]);
    }
}

static void inject_accept(struct network_faults *faults)
{
    struct simulation *simulation = faults->simulation;
    size_t server = simulation_draw(simulation, 0, faults->server_count - 1);
    uint32_t ppm = (uint32_t)simulation_draw_wide(simulation, 1000, SIM_PPM);
    sim_host_accept_errors(faults->hosts[server], ppm);
    sim_world_schedule(simulation->world, &faults->accept, draw_hold(faults));
}

static void accept_again(struct sim_event *event)
{
    struct network_faults *faults = CONTAINER_OF(event, struct network_faults, accept);
    for (size_t i = 0; i < FIRST_CLIENT; i++) {
        sim_host_accept_errors(faults->hosts[i], 0);
    }
}

static bool is_faulty(const struct sim_host *from, const struct sim_host *to)
{
    const struct sim_link *link = sim_link_get(from, to);
    return sim_link_is_late(from, to) || link->blocked ||
           link->delay_max_us > HEALTHY_DELAY_US_MAX ||
           (link->loss_ppm | link->clog_ppm | link->fragment_ppm | link->corrupt_ppm |
            link->cut_ppm | link->refuse_ppm) != 0;
}

bool network_faults_affect(const struct sim_host *a, const struct sim_host *b)
{
    return is_faulty(a, b) || is_faulty(b, a);
}

typedef void (*inject_fn)(struct network_faults *faults);

static const inject_fn injectors[FAULT_COUNT] = {
    [FAULT_PARTITION] = inject_partition, [FAULT_CUT_OFF] = inject_cut_off,
    [FAULT_LINK] = inject_link,           [FAULT_RESET] = inject_reset,
    [FAULT_ACCEPT] = inject_accept,
};

void network_faults_inject(struct network_faults *faults, enum simulation_fault kind)
{
    CHECK(injectors[kind] != NULL);
    faults->server_count = faults->simulation->cluster->count;
    injectors[kind](faults);
}

/* ---- creation and end ---- */

struct network_faults *network_faults_new(struct simulation *simulation)
{
    struct network_faults *faults = arena_new(&simulation->arena, 1, sizeof *faults);
    faults->simulation = simulation;
    for (size_t i = 0; i < SERVERS_MAX; i++) {
        faults->hosts[faults->count++] = simulation->cluster->servers[i].host;
    }
    for (size_t i = 0; i < simulation->workload->actor_count; i++) {
        faults->hosts[faults->count++] = workload_host(simulation->workload, i);
    }
    faults->hosts[faults->count++] = operator_host(simulation->operators);
    if (simulation->archiver != NULL) {
        faults->hosts[faults->count++] = archive_client_host(simulation->archiver);
    }
    faults->first_link = faults->count;
    for (size_t i = 0; i < simulation->workload->link_count; i++) {
        faults->hosts[faults->count++] = simulation->workload->links[i]->host;
    }
    faults->healthy = *sim_link_get(faults->hosts[0], faults->hosts[1]);
    faults->healthy.break_max_us =
        (uint32_t)simulation_draw_wide(simulation, SECOND_US / 4, BREAK_US_MAX);
    faults->rejoin.run = rejoin;
    faults->reattach.run = reattach;
    faults->repair.run = repair;
    faults->accept.run = accept_again;
    faults->congestion.grow.run = grow_delay;
    repair(&faults->repair);
    return faults;
}

void network_faults_heal(struct network_faults *faults)
{
    struct sim_world *world = faults->simulation->world;
    sim_world_cancel(world, &faults->rejoin);
    sim_world_cancel(world, &faults->reattach);
    sim_world_cancel(world, &faults->repair);
    sim_world_cancel(world, &faults->accept);
    sim_world_cancel(world, &faults->congestion.grow);
    open_all(faults);
    reattach(&faults->reattach);
    repair(&faults->repair);
    accept_again(&faults->accept);
}
