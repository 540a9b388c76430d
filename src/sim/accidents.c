/*
 * A run in which any subset of the disks is wiped, hidden, copied or returned at any time, above
 * all while the cluster is founded (cluster/founding.h). No fault budget applies, so the cluster
 * may have to stop. These properties still hold:
 *
 *     one-founding   A ticket yields at most one cluster that acknowledges a write.
 *     all-empty      A server prepares a cluster only if it has found all others without data.
 *     all-vote       A cluster's first leader has the vote of every server.
 *     recorded       No write is acknowledged before every voter knows all data directories.
 *     durability     A leader has every write that a cluster with its id has acknowledged.
 *     liveness       Crashes do not keep a founding from finishing. A cluster that has
 *                    acknowledged a write serves again when a majority has its disks back.
 */
#include "sim/server.h"

#include "base/memory.h"
#include "cluster/interface/submit.h"
#include "cluster/known_members.h"
#include "cluster/peers/peers.h"
#include "cluster/propose/propose.h"
#include "server/server.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    MS_US = 1000,
    MACHINES_MAX = 5,
    WRITES_MAX = 512,
    TICK_US = 20 * MS_US, /* between two requests of the administrator */
    TICKS_PER_WRITE = 5,
    ANSWER_AGE_US = 12 * SECOND_US, /* A server may act on an answer that is this old. */
    RECOVERY_US = 60 * SECOND_US,
    SEGMENT_SIZE = 64 * 1024,
};

struct machine {
    struct accidents *run;
    struct server base;
    struct sim_image *hidden; /* its disk, while that is not mounted */
    struct sim_image *below;  /* what the mount point has had without the disk, or NULL */
    struct sim_image *copy;   /* of its directory while it was running, or NULL */
    bool is_lost;             /* Its disk has been wiped, or replaced by a copy. */
    bool was_asking;
    uint64_t blank_us;       /* when it last ran without data or a vote */
    uint64_t voted_in;       /* the last cluster in which it has had a term */
    uint64_t has_members_of; /* the last cluster whose first membership it has had in its log */
    uint64_t checked_term;   /* the last term in which its keys were checked */
};

struct write {
    struct kvapp_proposal proposal;
    struct machine *leader;
    uint64_t cluster_id;
    bool is_acknowledged;
};

struct accidents {
    struct simulation simulation;
    struct machine machines[MACHINES_MAX];
    size_t count;
    char list[MACHINES_MAX * 32];
    bool is_manual;
    bool replaces_lost;
    struct sim_event tick;
    struct sim_event accident;
    uint64_t ticks;
    uint64_t interval_us;      /* the longest time between two accidents */
    uint32_t disk_percent;     /* how many of them concern disks */
    uint64_t disks_after_us;   /* no disk is touched before this time */
    bool has_spoiled_founding; /* A disk was touched before the first acknowledged write. */
    bool targets_founding;     /* A server is to be isolated when the first leader is elected. */

    bool has_ticket;
    uint64_t ticket_id;     /* 0: the ticket is blank */
    uint64_t admin_back_us; /* The administrator's command has been interrupted until then. */

    struct write writes[WRITES_MAX];
    size_t write_count;
    uint64_t first_cluster; /* the first one that has acknowledged a write */
    bool has_recovered;     /* It has done so again after the accidents. */
};

static uint64_t now_us(const struct accidents *run)
{
    return sim_world_now(run->simulation.world);
}

/* ---- servers ---- */

static void start(struct sim_event *event)
{
    struct machine *machine = CONTAINER_OF(event, struct machine, base.supervisor);
    struct accidents *run = machine->run;
    struct kvapp_node_options options;
    sim_server_boot(&machine->base, &options);
    options.protected_mode = true; /* These runs have no clients on other hosts. */
    options.cluster = run->list;
    options.founding = run->is_manual ? KVAPP_FOUNDING_MANUAL : KVAPP_FOUNDING_AUTOMATIC;
    options.replace_lost = run->replaces_lost;
    options.segment_size = SEGMENT_SIZE;
    (void)sim_server_launch(&machine->base, &options);
    machine->was_asking = false;
    machine->checked_term = 0;
}

static void crash(struct machine *machine, enum sim_crash how)
{
    struct simulation *simulation = &machine->run->simulation;
    sim_server_crash(&machine->base, how);
    sim_world_schedule_in(simulation->world, &machine->base.supervisor,
                          simulation_draw_wide(simulation, 100, SECOND_US));
}

/* ---- writes ---- */

static void encode(enum operation operation, size_t number, struct buf *out)
{
    char key[24];
    (void)snprintf(key, sizeof key, "%zu", number);
    command_encode(&(struct command){.operation = operation, .key = slice_of_string(key)}, out);
}

static void on_written(struct kvapp_proposal *proposal, int status, uint64_t)
{
    struct write *write = CONTAINER_OF(proposal, struct write, proposal);
    struct accidents *run = write->leader->run;
    struct simulation *simulation = &run->simulation;
    if (status != 0 || write->leader->base.muted) {
        return;
    }
    write->is_acknowledged = true;
    simulation->result->answered++;
    run->first_cluster = run->first_cluster == 0 ? write->cluster_id : run->first_cluster;
    run->has_recovered |= simulation->healed && write->cluster_id == run->first_cluster;
    if (write->cluster_id != run->first_cluster) {
        simulation_reached(simulation, REACHED_FOUNDED_AGAIN);
    }
    if (run->is_manual && write->cluster_id != run->first_cluster) {
        simulation_fail(simulation, "one-founding",
                        "the clusters %016" PRIx64 " and %016" PRIx64 " have acknowledged writes",
                        run->first_cluster, write->cluster_id);
    }
    for (size_t i = 0; i < run->count && simulation->result->answered == 1; i++) {
        const bool is_voter = node_member(&write->leader->base.node->core, i + 1) != NULL;
        if (is_voter && run->machines[i].has_members_of != write->cluster_id &&
            !run->has_spoiled_founding) {
            simulation_fail(simulation, "recorded",
                            "a write is acknowledged, but %s has no members",
                            run->machines[i].base.name);
        }
    }
}

static void write_at(struct machine *machine)
{
    struct accidents *run = machine->run;
    const size_t count_max = run->simulation.healed ? WRITES_MAX : WRITES_MAX / 2;
    if (run->write_count >= count_max) {
        return;
    }
    struct write *write = &run->writes[run->write_count];
    struct buf bytes = {0};
    *write = (struct write){.proposal.done = on_written,
                            .leader = machine,
                            .cluster_id = machine->base.node->cluster_id};
    encode(OPERATION_PUT, run->write_count, &bytes);
    if (kvapp_node_propose(machine->base.node, bytes.data, bytes.size, &write->proposal) == 0) {
        run->write_count++;
        run->simulation.result->operations++;
        sim_host_wake(machine->base.host);
    }
    buf_done(&bytes);
}

static bool has_key(const struct kvapp_node *node, size_t number)
{
    struct buf bytes = {0};
    struct command command;
    struct reply reply;
    encode(OPERATION_GET, number, &bytes);
    CHECK(command_decode(buf_slice(&bytes), &command) == 0);
    kv_query(node_kv(node), &command, REPLY_SIZE_MAX, &reply);
    buf_done(&bytes);
    return reply.status == 0;
}

/* ---- checks after each turn ---- */

/* Once a leader has applied an entry of its term, it answers reads. */
static void check_keys(struct machine *machine)
{
    struct accidents *run = machine->run;
    const struct kvapp_node *node = machine->base.node;
    const struct raft *raft = node->core.raft;
    const uint64_t applied = kvapp_node_applied_index(node);
    if (!node_leads(node) || machine->checked_term == raft_term(raft) || applied == 0 ||
        applied < raft_base_index(raft) || raft_term_at(raft, applied) != raft_term(raft)) {
        return;
    }
    machine->checked_term = raft_term(raft);
    run->simulation.result->elections++;
    for (size_t i = 0; i < run->write_count; i++) {
        const struct write *write = &run->writes[i];
        if (write->is_acknowledged && write->cluster_id == node->cluster_id && !has_key(node, i)) {
            simulation_fail(&run->simulation, "durability", "%s leads without write %zu",
                            machine->base.name, i);
        }
    }
}

static void check_others(const struct machine *machine, bool has_prepared, bool is_first_leader)
{
    struct accidents *run = machine->run;
    for (const struct machine *other = run->machines; other < run->machines + run->count; other++) {
        if (has_prepared &&
            (other->blank_us == 0 || other->blank_us + ANSWER_AGE_US < now_us(run))) {
            simulation_fail(&run->simulation, "all-empty", "%s prepares a cluster without %s",
                            machine->base.name, other->base.name);
        }
        if (is_first_leader && other->voted_in == 0) {
            simulation_fail(&run->simulation, "all-vote", "%s leads first without the vote of %s",
                            machine->base.name, other->base.name);
        }
    }
}

static void check(struct machine *machine)
{
    const struct kvapp_node *node = machine->base.node;
    const struct raft *raft = node->core.raft;
    const bool is_asking = node->peers->admission.is_asking;
    const bool has_prepared = machine->was_asking && !is_asking && node->config.join[0] == '\0';
    machine->was_asking = is_asking;
    if (is_asking || has_prepared || (raft != NULL && raft_term(raft) == 0)) {
        machine->blank_us = now_us(machine->run);
    }
    if (raft != NULL && raft_term(raft) > 0) {
        machine->voted_in = node->cluster_id;
    }
    if (raft != NULL && raft_membership(raft)->index > 0) {
        machine->has_members_of = node->cluster_id;
    }
    check_others(machine, has_prepared, raft != NULL && raft_role(raft) == RAFT_LEADER);
    if (raft != NULL) {
        check_keys(machine);
    }
}

static void turn(struct machine *machine)
{
    struct kvapp_node *node = machine->base.node;
    (void)kvapp_node_step(node, 0);
    if (node->shared.state == NODE_ENDED) { /* Its directory is that of a replaced member. */
        const int err = node->ended_err;
        if (err != KV_ERR_REMOVED && err != KV_ERR_OUTDATED) {
            simulation_fail(&machine->run->simulation, "stays-up", "%s stopped unexpectedly: %s",
                            machine->base.name, kvapp_node_error(node));
        }
        sim_server_free_process(&machine->base);
        sim_world_schedule_in(machine->run->simulation.world, &machine->base.supervisor, SECOND_US);
        return;
    }
    if (node->shared.state != NODE_CLOSING) {
        check(machine);
    }
    if (node->shared.more_work) {
        sim_host_wake(machine->base.host);
    }
}

/* ---- the administrator ---- */

/* One request of tools/connection/found.c. The command may be interrupted before it has stored what
 * the reply says. */
static void use_ticket(struct accidents *run, struct machine *machine)
{
    struct simulation *simulation = &run->simulation;
    const struct found_response response = submit_found(machine->base.node, run->ticket_id, NULL);
    sim_host_wake(machine->base.host);
    if (!simulation->healed && response.state != FOUND_EMPTY && simulation_chance(simulation, 20)) {
        SIMULATION_TRACE(simulation, "admin", "is interrupted");
        run->admin_back_us = now_us(run) + simulation_draw_wide(simulation, MS_US, 8 * SECOND_US);
    } else if (response.state == FOUND_DONE) {
        SIMULATION_TRACE(simulation, "admin", "deletes the ticket");
        run->has_ticket = false;
    } else if (response.state == FOUND_PREPARED && run->ticket_id == 0) {
        SIMULATION_TRACE(simulation, "admin", "writes %016" PRIx64 " into the ticket",
                         response.cluster_id);
        run->ticket_id = response.cluster_id;
    }
}

static void tick(struct sim_event *event)
{
    struct accidents *run = CONTAINER_OF(event, struct accidents, tick);
    run->ticks++;
    for (struct machine *machine = run->machines; machine < run->machines + run->count; machine++) {
        const struct kvapp_node *node = machine->base.node;
        if (node != NULL && run->has_ticket && now_us(run) >= run->admin_back_us &&
            (view_waiting(node) != NULL || view_is_serving(node))) {
            use_ticket(run, machine);
        }
        if (node != NULL && run->ticks % TICKS_PER_WRITE == 0 && view_is_serving(node) &&
            view_is_leader(node) && propose_is_drained(node)) {
            write_at(machine);
        }
    }
    sim_world_schedule_in(run->simulation.world, event, TICK_US);
}

/* ---- accidents ---- */

/* Saves the mounted file system in `*saved`, and shows `*shown` instead. */
static void swap_disk(struct machine *machine, struct sim_image **saved, struct sim_image **shown)
{
    crash(machine, SIM_CRASH_POWER);
    *saved = sim_disk_snapshot(machine->base.host);
    sim_server_wipe_disk(&machine->base);
    if (*shown != NULL) {
        sim_disk_restore(machine->base.host, *shown);
        sim_image_free(*shown);
        *shown = NULL;
    }
}

static void hide(struct machine *machine)
{
    if (machine->hidden == NULL) {
        SIMULATION_TRACE(&machine->run->simulation, machine->base.name, "starts without its disk");
        swap_disk(machine, &machine->hidden, &machine->below);
    }
}

static void give_back(struct machine *machine)
{
    if (machine->hidden != NULL) {
        SIMULATION_TRACE(&machine->run->simulation, machine->base.name, "has its disk again");
        swap_disk(machine, &machine->below, &machine->hidden);
    }
}

static void wipe(struct machine *machine)
{
    SIMULATION_TRACE(&machine->run->simulation, machine->base.name, "has its disk wiped");
    crash(machine, SIM_CRASH_POWER);
    sim_server_wipe_disk(&machine->base);
    machine->is_lost |= machine->hidden == NULL;
}

/* Nothing can recognize an old copy of a stopped server, or of a cluster's only member. */
static void take_copy(struct machine *machine)
{
    if (machine->base.node != NULL && view_is_serving(machine->base.node) &&
        machine->hidden == NULL && newest_members(machine->base.node)->count > 1 &&
        machine->run->count > 1) {
        SIMULATION_TRACE(&machine->run->simulation, machine->base.name, "has its directory copied");
        sim_image_free(machine->copy);
        machine->copy = sim_disk_snapshot(machine->base.host);
    }
}

static void put_back_copy(struct machine *machine)
{
    if (machine->copy != NULL && machine->hidden == NULL) {
        SIMULATION_TRACE(&machine->run->simulation, machine->base.name, "starts from its copy");
        crash(machine, SIM_CRASH_POWER);
        sim_disk_restore_files(machine->base.host, machine->copy);
        machine->is_lost = true;
    }
}

static void lose_power(struct machine *machine)
{
    crash(machine, SIM_CRASH_POWER);
}

static void kill_process(struct machine *machine)
{
    crash(machine, SIM_CRASH_KILL);
}

static void set_isolated(struct machine *machine, bool is_isolated)
{
    struct accidents *run = machine->run;
    for (struct machine *other = run->machines; other < run->machines + run->count; other++) {
        if (other != machine) {
            sim_link_block(machine->base.host, other->base.host, is_isolated);
            sim_link_block(other->base.host, machine->base.host, is_isolated);
        }
    }
}

static void isolate(struct machine *machine)
{
    set_isolated(machine, true);
}

static void reconnect(struct machine *machine)
{
    set_isolated(machine, false);
}

typedef void accident_fn(struct machine *machine);

static accident_fn *const of_disks[] = {hide, hide,      give_back, give_back,
                                        wipe, take_copy, take_copy, put_back_copy};
static accident_fn *const others[] = {lose_power, kill_process, isolate, reconnect, reconnect};

static void have_accident(struct sim_event *event)
{
    struct accidents *run = CONTAINER_OF(event, struct accidents, accident);
    struct simulation *simulation = &run->simulation;
    const bool is_of_disk =
        now_us(run) >= run->disks_after_us && simulation_chance(simulation, run->disk_percent);
    accident_fn *happen =
        is_of_disk
            ? of_disks[simulation_draw(simulation, 0, sizeof of_disks / sizeof *of_disks - 1)]
            : others[simulation_draw(simulation, 0, sizeof others / sizeof *others - 1)];
    const uint64_t all = (1u << run->count) - 1;
    const uint64_t victims = simulation_chance(simulation, 25) ? all
                             : simulation_chance(simulation, 50)
                                 ? simulation_draw(simulation, 1, all)
                                 : 1u << simulation_draw(simulation, 0, run->count - 1);
    run->has_spoiled_founding |= is_of_disk && run->first_cluster == 0;
    if (is_of_disk && run->first_cluster == 0) {
        simulation_reached(simulation, REACHED_FOUNDING_ACCIDENT);
    }
    for (size_t i = 0; i < run->count; i++) {
        if ((victims >> i & 1) != 0) {
            happen(&run->machines[i]);
        }
    }
    sim_world_schedule_in(
        simulation->world, event,
        simulation_draw_wide(simulation, run->interval_us / 100, run->interval_us));
}

/* Random accidents rarely fall between the first election and the first membership. */
static void interrupt_founding(struct machine *machine)
{
    struct accidents *run = machine->run;
    const struct kvapp_node *node = machine->base.node;
    if (run->targets_founding && !run->simulation.healed && node != NULL &&
        node->core.role == RAFT_LEADER) {
        run->targets_founding = false;
        isolate(&run->machines[(size_t)(machine + 1 - run->machines) % run->count]);
    }
}

/* ---- the run ---- */

static void begin(struct accidents *run)
{
    struct simulation *simulation = &run->simulation;
    const struct simulation_options *options = simulation->options;
    simulation_create_world(simulation);
    static const size_t counts[] = {1, 2, 3, 3, 3, 5};
    run->count = options->servers != 0
                     ? options->servers
                     : counts[simulation_draw(simulation, options->has_witnesses ? 2 : 0, 5)];
    run->has_ticket = run->is_manual = simulation_chance(simulation, 60);
    run->replaces_lost = simulation_chance(simulation, 30);
    run->interval_us = simulation_draw_wide(simulation, SECOND_US, 16 * SECOND_US);
    run->disk_percent = (uint32_t)simulation_draw(simulation, 10, 90);
    run->disks_after_us = simulation_chance(simulation, 50) ? 0 : 4 * SECOND_US;
    run->targets_founding = simulation_chance(simulation, 15);
    for (size_t i = 0; i < run->count; i++) {
        struct machine *machine = &run->machines[i];
        char host[16];
        const size_t size = strlen(run->list);
        *machine = (struct machine){.run = run, .base.supervisor.run = start};
        (void)snprintf(host, sizeof host, "10.0.0.%u", (uint8_t)(i + 1));
        (void)snprintf(machine->base.name, sizeof machine->base.name, "server %u",
                       (uint8_t)(i + 1));
        sim_server_init(&machine->base, simulation, host);
        machine->base.is_witness = options->has_witnesses && i == run->count - 1;
        (void)snprintf(run->list + size, sizeof run->list - size, "%s%s:7000", i == 0 ? "" : ",",
                       host);
        sim_server_wipe_disk(&machine->base); /* This only adds to the hash. */
        crash(machine, SIM_CRASH_KILL);
    }
    simulation->result->servers = simulation->result->first_voters = (uint32_t)run->count;
    run->tick.run = tick;
    run->accident.run = have_accident;
    sim_world_schedule(simulation->world, &run->tick, TICK_US);
    sim_world_schedule(simulation->world, &run->accident,
                       simulation_draw(simulation, 0, 2 * SECOND_US));
}

static void advance(struct accidents *run, uint64_t until_us)
{
    const struct sim_host *host = NULL;
    while (!simulation_failed(&run->simulation) && !run->has_recovered &&
           (host = sim_world_step(run->simulation.world, until_us)) != NULL) {
        run->simulation.step++;
        turn(&run->machines[sim_host_number(host)]);
        interrupt_founding(&run->machines[sim_host_number(host)]);
    }
}

/* With --replace-lost, a hidden disk may have been replaced, so that it counts as lost. */
static void recover(struct accidents *run)
{
    struct simulation *simulation = &run->simulation;
    size_t intact = 0;
    SIMULATION_TRACE(simulation, "faults", "end; all disks that still exist return");
    sim_world_cancel(simulation->world, &run->accident);
    for (struct machine *machine = run->machines; machine < run->machines + run->count; machine++) {
        give_back(machine);
        reconnect(machine);
        intact += !machine->is_lost && (machine->below == NULL || !run->replaces_lost);
    }
    sim_network_keep_alive(simulation->world);
    simulation->healed = true;
    const bool must_serve = !run->has_spoiled_founding && 2 * intact > run->count &&
                            (intact == run->count || !simulation->options->has_witnesses);
    advance(run, now_us(run) + (must_serve ? RECOVERY_US : RECOVERY_US / 10));
    if (must_serve && !run->has_recovered) {
        simulation_fail(simulation, "liveness", "%zu of %zu servers have their disks, but %s",
                        intact, run->count,
                        run->first_cluster == 0 ? "the founding does not finish"
                                                : "their cluster acknowledges no write");
    }
}

void accidents_simulate(const struct simulation_options *options,
                        struct simulation_result *ret_result)
{
    struct accidents *run = memory_new(1, sizeof *run);
    struct simulation *simulation = &run->simulation;
    *ret_result = (struct simulation_result){0};
    *simulation = (struct simulation){.options = options, .result = ret_result};
    begin(run);
    advance(run, (uint64_t)options->duration_s * SECOND_US);
    if (!ret_result->failed) {
        recover(run);
    }
    simulation_record_result(simulation);
    ret_result->commits = ret_result->answered;
    for (struct machine *machine = run->machines; machine < run->machines + run->count; machine++) {
        sim_server_done(&machine->base);
        sim_image_free(machine->hidden);
        sim_image_free(machine->below);
        sim_image_free(machine->copy);
    }
    simulation_free_world(simulation);
    free(run);
}
