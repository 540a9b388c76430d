/*
 * Injects bugs that crash all or some of the servers when they apply a particular entry. This tests
 * the quarantine: no server may apply a voided entry, either before or after the VOID, so no client
 * can see its effects.
 */
#include "sim/faults/faults.h"

#include "cluster/apply/script_results.h"
#include "cluster/quarantine/voiding.h"
#include "io/task.h"
#include "sim/checks/liveness.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"

#include <inttypes.h>

enum {
    ON_PERCENT = 25,
    EVERYWHERE_PERCENT = 45,
    PAUSE_US_MAX = 20 * SECOND_US,
    RESTART_US_MAX = 3 * SECOND_US / 2,
    FIX_US_MAX = 25 * SECOND_US,      /* until a bug of only some servers is fixed */
    OPERATOR_US_MAX = 15 * SECOND_US, /* until an operator voids an entry without proof */
    AWAY_US_MAX = 12 * SECOND_US,
    HEAL_SECONDS = 120,
    ALL_SERVERS = (1 << SERVERS_MAX) - 1,
};

static const char planted[] = "a planted bug";

struct crash_faults {
    struct simulation *simulation;
    struct prng chance; /* of its own, so that other faults do not depend on this kind */
    bool on;
    uint64_t next_us;                      /* when the next bug may strike */
    uint64_t applied_max;                  /* the highest entry that any server has applied */
    uint64_t starved_indexes[SERVERS_MAX]; /* the last planted entry that each lacked memory for */

    /* the newest bug */
    uint64_t index;
    uint32_t victims; /* a bit for each server that crashes in the entry; 0: the bug is fixed */
    bool is_open;     /* The entry is neither applied nor voided yet. */
    uint64_t help_us; /* when the bug is fixed, or with ALL_SERVERS an operator steps in */
    bool is_forced;
    bool hides_applier;  /* The first server that applies the entry is killed, and stays away. */
    bool ends_with_hold; /* It is fixed when the leader logs a HOLD, so that both race. */
    bool has_struck;     /* in the present turn */
};

struct crash_faults *crash_faults_new(struct simulation *simulation)
{
    const struct simulation_options *options = simulation->options;
    struct crash_faults *faults = arena_new(&simulation->arena, 1, sizeof *faults);
    faults->simulation = simulation;
    prng_init(&faults->chance, options->seed ^ UINT64_C(0x6372617368));
    faults->on = prng_chance(&faults->chance, ON_PERCENT, 100) &&
                 (options->faults & 1u << FAULT_CRASH) != 0 && !options->calm;
    faults->next_us = prng_between(&faults->chance, 1, PAUSE_US_MAX);
    return faults;
}

bool crash_faults_are_drawn(const struct crash_faults *faults)
{
    return faults->on;
}

bool crash_faults_have_bug(const struct crash_faults *faults)
{
    return faults->is_open || faults->victims != 0;
}

static uint64_t now_us(const struct crash_faults *faults)
{
    return sim_world_now(faults->simulation->world);
}

/* ---- the bug ---- */

/* The reference must not have applied the entry, so it has to be committed in this very turn. */
static bool may_plant(const struct crash_faults *faults, const struct server *server)
{
    const struct simulation *simulation = faults->simulation;
    const struct state_machine *machine = &server->node->machine;
    return !crash_faults_have_bug(faults) && now_us(faults) >= faults->next_us &&
           !simulation->healed && !simulation->quiet && machine->entry_command.size > 0 &&
           machine->index > simulation->reference_log->committed_count &&
           server->node->level.used >= LEVEL_FLOOR;
}

/* A server that has kept a script's result applies it without executing the entry. */
static bool another_keeps_results(const struct server *server)
{
    for (size_t i = 0; i < server->cluster->count; i++) {
        struct kvapp_node *node = server->cluster->servers[i].node;
        if (i != server->number && node != NULL && node->script_results->queue.size > 0) {
            return true;
        }
    }
    return false;
}

static void plant(struct crash_faults *faults, const struct server *server)
{
    const bool is_everywhere =
        prng_chance(&faults->chance, EVERYWHERE_PERCENT, 100) && !another_keeps_results(server);
    faults->index = server->node->machine.index;
    faults->victims =
        is_everywhere ? ALL_SERVERS : (uint32_t)prng_between(&faults->chance, 1, ALL_SERVERS - 1);
    faults->is_open = true;
    faults->is_forced = false;
    faults->hides_applier = prng_chance(&faults->chance, 1, 2);
    faults->ends_with_hold = prng_chance(&faults->chance, 1, 3);
    faults->help_us = now_us(faults) +
                      prng_between(&faults->chance, 1,
                                   faults->victims == ALL_SERVERS ? OPERATOR_US_MAX : FIX_US_MAX);
    SIMULATION_TRACE(faults->simulation, "bug", "entry %" PRIu64 " crashes the servers %#x",
                     faults->index, faults->victims);
}

static void fix(struct crash_faults *faults)
{
    faults->victims = 0;
    faults->next_us = now_us(faults) + prng_between(&faults->chance, 1, PAUSE_US_MAX);
}

/* Runs in the server, right before it executes an entry. */
static void trap(struct state_machine *machine, void *context)
{
    const struct server *server = context;
    struct simulation *simulation = server->simulation;
    struct crash_faults *faults = simulation->crashes;
    const struct reference_log *log = simulation->reference_log;
    if (server->muted || server->disk != NULL || machine->entry_command.size == 0) {
        return;
    }
    const struct committed *committed =
        machine->index <= log->committed_count ? &log->committed[machine->index] : NULL;
    /* A member that was absent during an operator's VOID may still try the entry, and crashes. */
    const bool is_forced = committed != NULL && committed->is_forced;
    if (committed != NULL && committed->is_void && !is_forced) {
        simulation_fail(simulation, "void", "%s executes entry %" PRIu64 ", which is void",
                        server->name, machine->index);
    }
    if (may_plant(faults, server)) {
        plant(faults, server);
    }
    if (is_forced ||
        (machine->index == faults->index && (faults->victims & 1u << server->number) != 0)) {
        faults->has_struck = true;
        /* The process dies at the end of this turn, which may resume the entry before that. Once
         * the process is dead, the entry must finish, or its state would leak. */
        while (!server->muted) {
            task_pause(&machine->task);
        }
    }
}

/* ---- turns ---- */

/* The simulated operator knows that no server can apply the entry, which a real one has to guess.
 */
static void force_void(struct crash_faults *faults, struct kvapp_node *node)
{
    const struct testimony testimony = voiding_testimony(node, faults->index, 0);
    if (!testimony_is_proof(&testimony)) {
        node->quarantine->forced_index = faults->index;
        faults->is_forced = true;
    }
}

void crash_faults_before_turn(struct crash_faults *faults, struct server *server)
{
    struct kvapp_node *node = server->node;
    /* The reference has applied every entry without a planted bug, so none may be voided. */
    node->quarantine->starved_ms = UINT64_MAX;
    if (!faults->on) {
        return;
    }
    node->machine.trap = trap;
    node->machine.trap_context = server;
    const bool has_help = faults->victims != 0 && now_us(faults) >= faults->help_us;
    const struct logged_decision *hold =
        decisions_open_hold(&node->quarantine->decisions, faults->index, UINT64_MAX);
    const bool races = faults->ends_with_hold && faults->victims != 0 && !faults->is_forced &&
                       hold != NULL && decision_subject(hold) == faults->index;
    if (races || (has_help && faults->victims != ALL_SERVERS)) {
        fix(faults);
    } else if (has_help && node->shared.state == NODE_SERVING && node->core.role == RAFT_LEADER &&
               node->quarantine->held.index == faults->index) {
        force_void(faults, node);
    }
    const struct reference_log *log = faults->simulation->reference_log;
    const uint64_t held = crash_record_held_index(node->quarantine->record);
    if (held != 0 && !log->committed[held].is_void &&
        (held != faults->index || faults->victims == 0)) {
        crash_record_allow_retry(node->quarantine->record); /* as a new executable does */
    }
}

/* A request is quarantined only after it was blamed for a crash, which no other fault may cause.
 * But a server that lacks the memory to retry a planted entry restarts, so that it can be voided.
 */
static void check_blame(struct crash_faults *faults, const struct server *server)
{
    const struct crash_record *record = server->node->quarantine->record;
    if (record == NULL || record->crash_count == 0) {
        return;
    }
    uint64_t *starved = &faults->starved_indexes[server->number];
    if (record->last.cause == CRASH_MEMORY && record->last.evidence.index == faults->index) {
        *starved = faults->index;
    }
    if (strcmp(record->last.evidence.label.name, planted) != 0 &&
        (*starved == 0 || record->last.evidence.index != *starved)) {
        simulation_fail(faults->simulation, "stays-up",
                        "%s blames entry %" PRIu64 " for a crash that it did not cause",
                        server->name, record->last.evidence.index);
    }
}

bool crash_faults_after_turn(struct crash_faults *faults, struct server *server)
{
    check_blame(faults, server);
    const bool has_struck = faults->has_struck;
    faults->has_struck = false;
    if (faults->hides_applier && faults->victims != 0 && !faults->simulation->healed &&
        !faults->simulation->quiet && server->disk == NULL &&
        server->view.applied >= faults->index) {
        faults->hides_applier = false;
        cluster_crash(server, SIM_CRASH_KILL, prng_between(&faults->chance, 1, AWAY_US_MAX));
        return true;
    }
    if (!has_struck) {
        return false;
    }
    const uint64_t index = server->node->machine.index;
    SIMULATION_TRACE(faults->simulation, server->name, "crashes in entry %" PRIu64, index);
    /* It has no fingerprint, because the clients' checks do not expect refusals. */
    struct evidence evidence = {.index = index};
    memcpy(evidence.label.name, planted, sizeof planted);
    crash_record_add_death(server->node->quarantine->record, CRASH_CHECK, &evidence, 0);
    cluster_crash(server, SIM_CRASH_KILL, prng_between(&faults->chance, 1, RESTART_US_MAX));
    return true;
}

/* ---- the checker ---- */

uint64_t crash_faults_open_index(const struct crash_faults *faults)
{
    return faults->is_open ? faults->index : 0;
}

void crash_faults_applied(struct crash_faults *faults, uint64_t index)
{
    faults->applied_max = index > faults->applied_max ? index : faults->applied_max;
    faults->is_open = faults->is_open && index < faults->index;
}

void crash_faults_decided(struct crash_faults *faults, const struct decision *decision)
{
    struct simulation *simulation = faults->simulation;
    const uint64_t first = decision->ranges[0].first;
    if (decision->kind == DECISION_RELEASE) {
        simulation_reached(simulation, REACHED_HOLD_RELEASED);
    }
    if (decision->kind != DECISION_VOID) {
        return;
    }
    if (first <= faults->applied_max || first != crash_faults_open_index(faults)) {
        simulation_fail(simulation, "void", "entry %" PRIu64 " is voided, although %s", first,
                        first > faults->applied_max ? "it crashes no server"
                        : simulation->reference_log->committed[first].claimed
                            ? "a client has its reply"
                            : "a server has applied it");
        return;
    }
    simulation_reached(simulation, faults->is_forced ? REACHED_VOID_FORCED : REACHED_VOID);
    simulation->reference_log->committed[first].is_forced = faults->is_forced;
    faults->is_open = false;
    fix(faults);
}

void crash_faults_heal(struct crash_faults *faults)
{
    struct simulation *simulation = faults->simulation;
    uint64_t seconds = 0;
    faults->help_us = 0;
    while (crash_faults_have_bug(faults) && !simulation_failed(simulation)) {
        /* A server that is receiving a snapshot has not tried the entry yet. */
        if (seconds++ >= HEAL_SECONDS + liveness_transfers_us(simulation->cluster) / SECOND_US) {
            simulation_fail(simulation, "liveness",
                            "entry %" PRIu64 " is neither applied nor voided after the last fault",
                            faults->index);
        }
        simulation_advance_by(simulation, SECOND_US);
    }
    if (seconds > 0) {
        simulation_advance_by(simulation, RESTART_US_MAX);
    }
}
