/*
 * The faults of a run with shards. They begin at once, so they also hit the assembly. A fault
 * affects one server, one whole shard, or one position in every shard, like a machine that the
 * shards share.
 */
#include "sim/shards/run.h"

enum {
    SERVERS_MAX = GROUPS_MAX * GROUP_SIZE_MAX,
    INTERVAL_US_MIN = 700 * 1000,
    INTERVAL_US_MAX = 10 * SECOND_US,
    TROUBLE_US_MIN = 20 * 1000,
    TROUBLE_US_MAX = 6 * SECOND_US,
    DELAY_US_MAX = 400 * 1000,
    STRIKE_US_MAX = 20 * 1000,
    AIM_ONE_IN = 300, /* of the writes of plain clients */
    JUMP_MS_MAX = 3600 * 1000,
    RATE_PPM_MAX = 200 * 1000,
};

struct fault_kind {
    struct sharded *run;
    enum simulation_fault kind;
    struct sim_event inject;
    uint64_t interval_us;
};

struct shard_faults {
    struct sharded *run;
    struct fault_kind kinds[FAULT_COUNT];
    struct sim_event reconnect; /* ends all partitions and delays */
    struct sim_link healthy;
    const struct shard_node *target; /* of the next fault; NULL: any server */
    struct sim_event failover;
    struct shard_node *doomed; /* the leader that crashes then; NULL: none is chosen yet */
};

struct servers {
    size_t count;
    struct shard_node *at[SERVERS_MAX];
};

static struct servers all_servers(struct sharded *run)
{
    struct servers all = {0};
    for (size_t i = 0; i < run->group_count; i++) {
        for (size_t n = 0; n < run->groups[i].count; n++) {
            all.at[all.count++] = &run->groups[i].nodes[n];
        }
    }
    return all;
}

static struct servers draw_victims(struct sharded *run)
{
    const struct servers all = all_servers(run);
    const struct shard_node *one = all.at[sharded_draw(run, 0, all.count - 1)];
    one = run->faults->target != NULL ? run->faults->target : one;
    run->faults->target = NULL;
    const uint64_t scope = sharded_draw(run, 0, 3);
    struct servers victims = {0};
    for (size_t i = 0; i < all.count; i++) {
        struct shard_node *server = all.at[i];
        if (server == one || (scope == 0 && server->group == one->group) ||
            (scope == 1 && server->id % 100 == one->id % 100)) {
            victims.at[victims.count++] = server;
        }
    }
    return victims;
}

/* ---- the network ---- */

static void reconnect(struct sim_event *event)
{
    const struct shard_faults *faults = CONTAINER_OF(event, struct shard_faults, reconnect);
    const struct servers all = all_servers(faults->run);
    for (size_t i = 0; i < all.count * all.count; i++) {
        struct sim_host *from = all.at[i / all.count]->base.host;
        struct sim_host *to = all.at[i % all.count]->base.host;
        const struct sim_link *link = sim_link_get(from, to);
        if (link->blocked || link->delay_max_us != faults->healthy.delay_max_us) {
            sim_link_set(from, to, &faults->healthy);
        }
    }
}

/* Disturbs the links from the victims to all other servers, or only to those of other shards. */
static void disturb_links(struct sharded *run, enum simulation_fault kind,
                          const struct servers *victims, uint64_t for_us)
{
    const struct servers all = all_servers(run);
    const bool spares_own_shard = sharded_chance(run, 50);
    const bool is_mutual = sharded_chance(run, 70);
    struct sim_link link = run->faults->healthy;
    link.blocked = kind == FAULT_PARTITION;
    if (kind == FAULT_LINK) {
        link.delay_mean_us = (uint32_t)simulation_draw_wide(&run->simulation, 1000, DELAY_US_MAX);
        link.delay_max_us = 4 * link.delay_mean_us;
        link.fragment_ppm = SIM_PPM / 4;
    }
    for (size_t i = 0; i < victims->count * all.count; i++) {
        const struct shard_node *from = victims->at[i / all.count];
        const struct shard_node *to = all.at[i % all.count];
        const bool is_whole_shard = victims->count > 1 && victims->at[1]->group == from->group;
        if (from == to || (from->group == to->group && (spares_own_shard || is_whole_shard))) {
            continue;
        }
        if (kind == FAULT_RESET) {
            sim_link_reset(from->base.host, to->base.host);
            continue;
        }
        sim_link_set(from->base.host, to->base.host, &link);
        if (is_mutual) {
            sim_link_set(to->base.host, from->base.host, &link);
        }
    }
    sim_world_schedule_in(run->simulation.world, &run->faults->reconnect, for_us);
}

/* ---- whole shards ---- */

/* Only one shard is renewed at a time, since the users need a shard that keeps them. A migration
 * would have to start again with --replace. */
static void renew_shard(struct sharded *run, bool keeps_addresses)
{
    const unsigned shard = (unsigned)sharded_draw(run, 0, run->count - 1);
    for (unsigned i = 0; i < run->count; i++) {
        if (!run->current[i]->is_ready) {
            return;
        }
    }
    if (run->renewed != NO_SHARD || assembler_problem(run) != NULL || run->count == 1 ||
        splitter_is_busy(run) || run->migrator != NULL ||
        (!keeps_addresses && run->replaced != NULL)) {
        return;
    }
    SIMULATION_TRACE(&run->simulation, "faults", "shard %u %s", shard,
                     keeps_addresses ? "loses all its disks" : "gets other servers");
    run->renewed = shard;
    keys_abandon(run, shard);
    run->losses++;
    searchers_note_loss(run);
    if (keeps_addresses) {
        simulation_reached(&run->simulation, REACHED_SHARD_EMPTIED);
        group_wipe(run->current[shard]);
    } else {
        simulation_reached(&run->simulation, REACHED_SHARD_REPLACED);
        run->replaced = run->current[shard];
        (void)group_add(run, shard, NULL);
    }
    assembler_begin(run);
}

/* ---- processes and machines ---- */

static void hit(struct sharded *run, enum simulation_fault kind, struct shard_node *server,
                uint64_t for_us)
{
    const uint64_t until_us = sim_world_now(run->simulation.world) + for_us;
    if (server->base.node == NULL) {
        return;
    }
    if (kind == FAULT_POWER || kind == FAULT_KILL) {
        shard_node_crash(server, kind == FAULT_POWER ? SIM_CRASH_POWER : SIM_CRASH_KILL, for_us);
    } else if (kind == FAULT_STOP) {
        sim_server_stop(&server->base);
    } else if (kind == FAULT_PAUSE) {
        sim_host_pause(server->base.host, until_us);
    } else if (kind == FAULT_STALL) {
        sim_disk_stall(server->base.host, until_us);
    } else if (kind == FAULT_CLOCK) {
        sim_clock_rate(server->base.host,
                       (int32_t)sharded_draw(run, 0, 2 * RATE_PPM_MAX) - (int32_t)RATE_PPM_MAX);
    } else {
        const int64_t ms = (int64_t)simulation_draw_wide(&run->simulation, 1, JUMP_MS_MAX);
        sim_clock_jump(server->base.host, sharded_chance(run, 50) ? ms : -ms);
    }
}

static void kill_client(struct sharded *run)
{
    const struct process *process = &run->processes[sharded_draw(run, 0, run->process_count - 1)];
    if (process->kill != NULL) {
        process->kill(process->context);
    }
}

static void inject(struct sim_event *event)
{
    const struct fault_kind *fault = CONTAINER_OF(event, struct fault_kind, inject);
    const enum simulation_fault kind = fault->kind;
    struct sharded *run = fault->run;
    const struct servers victims = draw_victims(run);
    const uint64_t for_us = simulation_draw_wide(&run->simulation, TROUBLE_US_MIN, TROUBLE_US_MAX);
    if (kind == FAULT_PARTITION || kind == FAULT_LINK || kind == FAULT_RESET) {
        disturb_links(run, kind, &victims, for_us);
    } else if (kind == FAULT_WIPE || kind == FAULT_MEMBERSHIP) {
        renew_shard(run, kind == FAULT_WIPE);
    } else if (kind == FAULT_CLIENT) {
        kill_client(run);
    } else {
        for (size_t i = 0; i < victims.count; i++) {
            hit(run, kind, victims.at[i], for_us);
        }
    }
    sim_world_schedule_in(run->simulation.world, event,
                          sharded_draw(run, 1, 2 * fault->interval_us));
}

void shard_faults_strike(struct sharded *run, const struct shard_node *target)
{
    static const enum simulation_fault kinds[] = {FAULT_POWER,     FAULT_KILL,  FAULT_PAUSE,
                                                  FAULT_PARTITION, FAULT_RESET, FAULT_STALL};
    const enum simulation_fault kind =
        kinds[sharded_draw(run, 0, sizeof kinds / sizeof kinds[0] - 1)];
    if (!run->simulation.healed && (run->simulation.result->faults & 1u << kind) != 0) {
        if (target == NULL) {
            const struct group *side = sharded_chance(run, 50) ? run->child : run->child->parent;
            target = &side->nodes[sharded_draw(run, 0, side->count - 1)];
        }
        run->faults->target = target;
        sim_world_schedule_in(run->simulation.world, &run->faults->kinds[kind].inject,
                              simulation_draw_wide(&run->simulation, 1, STRIKE_US_MAX));
    }
}

/* ---- leaders with forwarded writes ---- */

static void crash_leader(struct sim_event *event)
{
    const struct shard_faults *faults = CONTAINER_OF(event, struct shard_faults, failover);
    struct sharded *run = faults->run;
    SIMULATION_TRACE(&run->simulation, "faults", "the leader %s crashes",
                     faults->doomed->base.name);
    simulation_reached(&run->simulation, REACHED_SHARD_FAILOVER);
    shard_node_crash(faults->doomed, sharded_chance(run, 50) ? SIM_CRASH_POWER : SIM_CRASH_KILL,
                     simulation_draw_wide(&run->simulation, TROUBLE_US_MIN, TROUBLE_US_MAX));
}

void shard_faults_aim_at_leader(struct sharded *run, unsigned shard, const struct tcp_link *link)
{
    struct group *group = run->current[shard];
    struct shard_node *leader = NULL;
    size_t running_count = 0;
    for (struct shard_node *server = group->nodes; server < group->nodes + group->count; server++) {
        running_count += server->base.node != NULL;
        leader = server->base.node != NULL && view_is_leader(server->base.node) ? server : leader;
    }
    if (leader == NULL || strcmp(leader->client_address, link->moved) == 0) {
        return;
    }
    if (sharded_draw(run, 1, AIM_ONE_IN) == 1) {
        shard_faults_strike(run, leader);
    }
    if (run->failover_step != UINT64_MAX && run->faults->doomed == NULL &&
        running_count == GROUP_SIZE_MAX) {
        run->faults->doomed = leader;
        sim_world_schedule_in(run->simulation.world, &run->faults->failover,
                              simulation_draw_wide(&run->simulation, 100, STRIKE_US_MAX));
    }
}

/* ---- creation and end ---- */

void shard_faults_new(struct sharded *run)
{
    static const enum simulation_fault kinds[] = {
        FAULT_POWER,  FAULT_KILL,       FAULT_STOP,  FAULT_PAUSE, FAULT_PARTITION,
        FAULT_LINK,   FAULT_RESET,      FAULT_STALL, FAULT_CLOCK, FAULT_JUMP,
        FAULT_CLIENT, FAULT_MEMBERSHIP, FAULT_WIPE};
    struct simulation *simulation = &run->simulation;
    struct shard_faults *faults = run->faults = arena_new(&simulation->arena, 1, sizeof *faults);
    faults->run = run;
    faults->reconnect.run = reconnect;
    faults->failover.run = crash_leader;
    faults->healthy = *sim_link_get(run->groups[0].nodes[0].base.host,
                                    run->processes[run->process_count - 1].host);
    const uint32_t percent = (uint32_t)sharded_draw(run, 10, 70);
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        struct fault_kind *fault = &faults->kinds[kinds[i]];
        *fault = (struct fault_kind){.run = run, .kind = kinds[i], .inject.run = inject};
        fault->interval_us = simulation_draw_wide(simulation, INTERVAL_US_MIN, INTERVAL_US_MAX);
        const uint64_t first_us = sharded_draw(run, 0, fault->interval_us);
        if (sharded_chance(run, percent) && (simulation->options->faults & 1u << kinds[i]) != 0) {
            simulation->result->faults |= 1u << kinds[i];
            sim_world_schedule(simulation->world, &fault->inject, first_us);
        }
    }
}

void shard_faults_heal(struct sharded *run)
{
    const struct servers all = all_servers(run);
    SIMULATION_TRACE(&run->simulation, "faults", "end; everything heals");
    for (size_t i = 0; i < FAULT_COUNT; i++) {
        sim_world_cancel(run->simulation.world, &run->faults->kinds[i].inject);
    }
    sim_world_cancel(run->simulation.world, &run->faults->reconnect);
    reconnect(&run->faults->reconnect);
    for (size_t i = 0; i < all.count; i++) {
        sim_clock_rate(all.at[i]->base.host, 0);
        sim_disk_stall(all.at[i]->base.host, 0);
        sim_host_resume(all.at[i]->base.host);
        shard_node_start(all.at[i]);
    }
    sim_network_keep_alive(run->simulation.world);
}
