#include "sim/faults/operator.h"

#include "base/assert.h"
#include "client/client.h"
#include "cluster/members/membership_plan.h"
#include "raft/membership.h"
#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/clients/workload.h"
#include "sim/cluster.h"
#include "sim/faults/faults.h"
#include "sim/internals.h"
#include "wire/native_frames/admin.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    TIMEOUT_MS_MIN = 1000,
    TIMEOUT_MS_MAX = 12 * 1000,
    UNKNOWN_US = 20 * SECOND_US, /* how long a lost request can still arrive */
    MAINTAIN_US = SECOND_US / 2,
    LATER_US_MAX = 3 * SECOND_US,
    RESTART_US_MAX = 2 * SECOND_US,
    JOIN_CHECKS = 6,  /* checks after which a joining server gets another address for --join */
    TRIES = 8,        /* attempts to find a change that is possible */
    PORT_MOVED = 100, /* the distance between the ports of a server's addresses */
};

/* A command of the operator. */
struct operator_command {
    struct operators *operators;
    bool busy;
    struct admin_request request;
};

struct operators {
    struct simulation *simulation;
    struct client_process process; /* down before the first command */
    struct operator_command change;
    /* the command that transfers leadership or finishes an upgrade */
    struct operator_command transfer;
    struct raft_membership wanted; /* the members after the last change */
    /* the time until which a change with an unknown outcome may be applied */
    uint64_t unknown_until_us;
    struct sim_event maintain;
    struct sim_event next; /* the next of several changes in a row */
    unsigned joining[SERVERS_MAX];
};

/* ---- the processes of the commands ---- */

/* Starts a new process for a command, unless the last process is still waiting for a reply. */
static void start_process(struct operators *operators)
{
    struct simulation *simulation = operators->simulation;
    if (!operator_is_idle(operators)) {
        return;
    }
    client_process_kill(&operators->process);
    char members[QUORUMS_LIST_SIZE];
    const struct kvapp_client_options options = {
        .cluster = quorums_member_list(simulation->cluster, members),
        .timeout_ms = (uint32_t)simulation_draw_wide(simulation, TIMEOUT_MS_MIN, TIMEOUT_MS_MAX),
        .no_session = true,
        .user = simulation->workload->administrator,
        .password = simulation->workload->administrator,
    };
    client_process_start(&operators->process, &options);
}

bool operator_turn(struct operators *operators, const struct sim_host *host)
{
    if (host != operators->process.host) {
        return false;
    }
    client_process_turn(&operators->process);
    return true;
}

/* ---- replies ---- */

bool operator_has_unknown_outcome(const struct operators *operators)
{
    return operators->change.busy ||
           sim_world_now(operators->simulation->world) < operators->unknown_until_us;
}

static bool holds(const struct raft_membership *members, const struct membership_edit *made)
{
    const struct raft_member *member = raft_find_member(members, made->id);
    switch (made->operation) {
    case EDIT_REMOVE:
        return member == NULL;
    case EDIT_PROMOTE:
        return member != NULL && member->voter;
    case EDIT_MOVE:
        return member != NULL && strcmp(member->address, made->address) == 0;
    default:
        return member != NULL;
    }
}

/* A change that was reported as done must be committed. */
static void check_change_committed(const struct operators *operators)
{
    struct simulation *simulation = operators->simulation;
    const struct admin_request *request = &operators->change.request;
    const struct record *committed = simulation->reference_log->membership;
    simulation_reached(simulation, REACHED_CHANGE_ANSWERED);
    for (size_t i = 0; i < request->edit_count; i++) {
        if (!holds(committed->membership, &request->edits[i])) {
            char text[MEMBERSHIP_TEXT_SIZE];
            simulation_fail(simulation, "membership",
                            "an operator is told that its change to server %" PRIu64
                            " is done, but the committed membership is that of entry %" PRIu64
                            ": %s",
                            request->edits[i].id, committed->index,
                            membership_text(committed->membership, text));
        }
    }
}

static void on_reply(void *context, const struct kvapp_reply *reply)
{
    struct operator_command *command = context;
    struct operators *operators = command->operators;
    struct simulation *simulation = operators->simulation;
    command->busy = false;
    SIMULATION_TRACE(simulation, "operator", "%s: %s",
                     command == &operators->change             ? "the membership change"
                     : command->request.verb == ADMIN_TRANSFER ? "the transfer"
                                                               : "upgrade finish",
                     kvapp_err_name(reply->status));
    if (command->request.verb == ADMIN_UPGRADE && reply->status == 0) {
        simulation_reached(simulation, REACHED_UPGRADED);
        if (!quorums_is_upgraded(simulation->cluster)) {
            simulation_fail(simulation, "level",
                            "an operator is told that the upgrade is finished, "
                            "but no log has a higher feature level");
        }
    }
    if (command == &operators->transfer) {
        return;
    }
    uint64_t now_us = sim_world_now(simulation->world);
    bool is_unknown = reply->status == KV_ERR_OUTCOME_UNKNOWN || reply->status == KV_ERR_TIMEOUT;
    if (is_unknown) {
        operators->unknown_until_us = now_us + UNKNOWN_US;
    }
    if (reply->status == 0) {
        check_change_committed(operators);
        if (!simulation->healed && !simulation->options->calm &&
            simulation_chance(simulation, 40)) {
            sim_world_schedule(simulation->world, &operators->next, now_us + 1);
        }
    }
}

static void send_command(struct operator_command *command)
{
    struct operators *operators = command->operators;
    start_process(operators);
    command->busy = true;
    client_submit_request(operators->process.client, on_reply, command)->admin = &command->request;
    sim_host_wake(operators->process.host);
}

/* ---- choosing changes ---- */

static const struct raft_membership *present_of(const struct operators *operators)
{
    return operators->simulation->reference_log->membership->membership;
}

static struct server *server_of(const struct operators *operators, uint64_t id)
{
    return &operators->simulation->cluster->servers[id - 1];
}

/* Adds an edit to the request, unless its first edit is for the same server. */
static void edit(struct admin_request *request, enum edit_operation operation, uint64_t id,
                 const char *address)
{
    if (request->edit_count > 0 && request->edits[0].id == id) {
        return;
    }
    struct membership_edit *made = &request->edits[request->edit_count++];
    *made = (struct membership_edit){.operation = operation, .id = id};
    (void)snprintf(made->address, sizeof made->address, "%s", address);
}

static uint64_t draw_member(struct operators *operators)
{
    const struct raft_membership *present = present_of(operators);
    return present->members[simulation_draw(operators->simulation, 0, present->count - 1)].id;
}

/* Returns a random learner, or 0 if the random member is a voter. */
static uint64_t draw_learner(struct operators *operators)
{
    uint64_t id = draw_member(operators);
    const struct raft_member *member = raft_find_member(present_of(operators), id);
    return member->voter ? 0 : id;
}

/* Chooses the member to remove: the leader, one with a damaged disk, or any other. */
static uint64_t draw_leaving(struct operators *operators)
{
    struct simulation *simulation = operators->simulation;
    const struct server *leader = cluster_leader(simulation->cluster);
    uint64_t drawn = simulation_draw(simulation, 0, 99);
    if (drawn < 30 && leader != NULL) {
        return leader->number + 1;
    }
    for (size_t i = 0; i < simulation->cluster->count && drawn < 65; i++) {
        if ((quorums_broken_disks(simulation->cluster) >> i & 1) != 0 &&
            raft_find_member(present_of(operators), i + 1) != NULL) {
            return i + 1;
        }
    }
    return draw_member(operators);
}

/* Adds a new server. It may start before or after the cluster accepts it. */
static void add(struct operators *operators, struct admin_request *request, bool kept)
{
    struct simulation *simulation = operators->simulation;
    struct server *server = cluster_enlist(simulation->cluster);
    if (server == NULL) {
        return;
    }
    roles_draw_joiner(server);
    edit(request, kept ? EDIT_ADD_KEPT : EDIT_ADD_LEARNER, server->number + 1, server->address);
    cluster_start_later(server, simulation_draw(simulation, 0, LATER_US_MAX));
}

static void replace(struct operators *operators, struct admin_request *request)
{
    uint64_t learner = draw_learner(operators);
    if (learner == 0) {
        return;
    }
    edit(request, EDIT_PROMOTE, learner, "");
    edit(request, EDIT_REMOVE, draw_leaving(operators), "");
}

/* Returns a new address for a server, on the same machine. */
static void next_address(const struct server *server, char address[ADDRESS_SIZE_MAX])
{
    CHECK(address_add_port(server->address, PORT_MOVED, address) == 0);
}

/* A server that restarts at another address gets no list of members, so its log must contain
 * one. */
static bool may_move_now(const struct operators *operators, const struct server *server)
{
    const struct view *view = &server->view;
    return server->node != NULL && view->membership_count > 0 &&
           view->memberships[0]->index <= view->durable &&
           reference_log_has_committed(operators->simulation->reference_log, view->memberships[0]);
}

static void move(struct operators *operators, struct admin_request *request)
{
    struct simulation *simulation = operators->simulation;
    struct server *server = server_of(operators, draw_member(operators));
    char address[ADDRESS_SIZE_MAX];
    next_address(server, address);
    edit(request, EDIT_MOVE, server->number + 1, address);
    if (may_move_now(operators, server) && simulation_chance(simulation, 30)) {
        cluster_move(server, address, simulation_draw(simulation, 1, RESTART_US_MAX));
    }
}

static void draw_edits(struct operators *operators, struct admin_request *request)
{
    uint64_t drawn = simulation_draw(operators->simulation, 0, 99);
    if (drawn < 20) {
        add(operators, request, false);
    } else if (drawn < 35) {
        add(operators, request, true);
    } else if (drawn < 60) {
        replace(operators, request);
    } else if (drawn < 75) {
        edit(request, EDIT_REMOVE, draw_leaving(operators), "");
    } else if (drawn < 80) {
        edit(request, EDIT_REMOVE, draw_leaving(operators), "");
        edit(request, EDIT_REMOVE, draw_member(operators), "");
    } else if (drawn < 90) {
        edit(request, EDIT_PROMOTE, draw_member(operators), "");
    } else {
        move(operators, request);
    }
}

static size_t count_voters(const struct raft_membership *membership)
{
    size_t count = 0;
    for (size_t i = 0; i < membership->count; i++) {
        count += membership->members[i].voter;
    }
    return count;
}

/* Whether the change is possible and stays within the fault budget. Only few changes may leave
 * fewer voters than the cluster had initially. */
static bool is_safe(struct operators *operators, const struct admin_request *request)
{
    const struct raft_membership *present = present_of(operators);
    struct plan_question question = {
        .present = present,
        .edits = request->edits,
        .edit_count = request->edit_count,
        .client_port_offset = 1000,
        .force = true,
    };
    struct admin_plan plan;
    struct raft_membership first;
    char sentence[PLAN_SENTENCE_SIZE];
    if (request->edit_count == 0 || present->joint ||
        membership_plan_make(&question, &plan, sentence) != 0 ||
        !membership_enter(present, &plan.wanted, &first)) {
        return false;
    }
    bool takes_away = plan.wanted.count < present->count || plan.joint;
    bool is_thin = count_voters(&plan.wanted) < operators->simulation->cluster->first_count;
    if (is_thin && !operators->simulation->options->calm &&
        simulation_chance(operators->simulation, 85)) {
        return false;
    }
    uint32_t broken = quorums_broken_disks(operators->simulation->cluster);
    uint32_t witnesses = roles_witnesses(operators->simulation->cluster);
    if ((takes_away && operator_has_unknown_outcome(operators)) ||
        !quorums_tolerates(&first, broken) || !quorums_tolerates(&plan.wanted, broken) ||
        !quorums_tolerates(&first, witnesses) || !quorums_tolerates(&plan.wanted, witnesses)) {
        return false;
    }
    operators->wanted = plan.wanted;
    return true;
}

static void inject_membership(struct operators *operators)
{
    struct simulation *simulation = operators->simulation;
    struct operator_command *command = &operators->change;
    if (command->busy || simulation->quiet) {
        return;
    }
    for (int i = 0; i < TRIES; i++) {
        command->request = (struct admin_request){.verb = ADMIN_CHANGE};
        command->request.force = simulation_chance(simulation, 40);
        draw_edits(operators, &command->request);
        if (is_safe(operators, &command->request)) {
            char text[MEMBERSHIP_TEXT_SIZE];
            SIMULATION_TRACE(simulation, "operator", "%s the membership %s",
                             command->request.force ? "forces" : "requests",
                             membership_text(&operators->wanted, text));
            send_command(command);
            return;
        }
    }
}

static void inject_transfer(struct operators *operators)
{
    const uint64_t id = simulation_chance(operators->simulation, 30) ? 0 : draw_member(operators);
    SIMULATION_TRACE(operators->simulation, "operator",
                     "requests a leadership transfer to %" PRIu64, id);
    CHECK(operator_transfer(operators, id));
}

static void inject_upgrade(struct operators *operators)
{
    SIMULATION_TRACE(operators->simulation, "operator", "finishes the upgrade");
    operators->transfer.request = (struct admin_request){.verb = ADMIN_UPGRADE};
    send_command(&operators->transfer);
}

void operator_inject(struct operators *operators, enum simulation_fault kind)
{
    if (kind == FAULT_MEMBERSHIP) {
        inject_membership(operators);
    } else if (operators->transfer.busy) {
        return;
    } else if (kind == FAULT_UPGRADE) {
        inject_upgrade(operators);
    } else {
        CHECK(kind == FAULT_TRANSFER);
        inject_transfer(operators);
    }
}

/* ---- commands of somebody else ---- */

static bool ask_for_change(struct operators *operators, const struct admin_request *request)
{
    if (operators->change.busy || !is_safe(operators, request)) {
        return false;
    }
    operators->change.request = *request;
    send_command(&operators->change);
    return true;
}

bool operator_add(struct operators *operators)
{
    struct admin_request request = {.verb = ADMIN_CHANGE};
    if (!operators->change.busy) {
        add(operators, &request, false);
    }
    return request.edit_count > 0 && ask_for_change(operators, &request);
}

bool operator_remove(struct operators *operators, uint64_t id)
{
    struct admin_request request = {.verb = ADMIN_CHANGE, .force = true};
    edit(&request, EDIT_REMOVE, id, "");
    return ask_for_change(operators, &request);
}

bool operator_transfer(struct operators *operators, uint64_t id)
{
    if (operators->transfer.busy) {
        return false;
    }
    operators->transfer.request = (struct admin_request){.verb = ADMIN_TRANSFER, .target = id};
    send_command(&operators->transfer);
    return true;
}

static void next(struct sim_event *event)
{
    inject_membership(CONTAINER_OF(event, struct operators, next));
}

/* ---- restarting servers ---- */

/*
 * Returns the membership in the most complete log, even if it is not committed. A server with this
 * log may be needed to elect a leader, and looks for the other members at these addresses.
 */
static const struct raft_membership *newest_of(const struct operators *operators)
{
    const struct cluster *cluster = operators->simulation->cluster;
    const struct raft_membership *newest = present_of(operators);
    const struct record *last = NULL;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *server = &cluster->servers[i];
        const struct view *view = &server->view;
        if (!server_is_sound(server) || view->membership_count == 0) {
            continue;
        }
        const struct record *own = view->log[view->log_count - 1];
        if (last == NULL || own->term > last->term ||
            (own->term == last->term && own->index > last->index)) {
            last = own;
            newest = view->memberships[view->membership_count - 1]->membership;
        }
    }
    return newest;
}

/* Restarts a member at its address in the membership, if it runs at another one. Starts a member
 * that is down. */
static void restart_at_new_address(struct operators *operators, const struct raft_member *member)
{
    struct simulation *simulation = operators->simulation;
    struct server *server = server_of(operators, member->id);
    if (server->disk != NULL) {
        return;
    }
    bool is_misplaced = strcmp(server->address, member->address) != 0;
    if (is_misplaced && (!operators->change.busy || simulation_chance(simulation, 20))) {
        cluster_move(server, member->address, simulation_draw(simulation, 1, RESTART_US_MAX));
    }
    if (server->node == NULL && !heap_holds(&server->supervisor.node)) {
        cluster_start_later(server, simulation_draw(simulation, 0, LATER_US_MAX));
    }
}

/* Restarts a server that cannot join, because the member that it asks is gone. At the restart it
 * gets another address for --join. */
static void restart_stuck_joiner(struct operators *operators, struct server *server)
{
    const struct kvapp_node *node = server->node;
    bool reads =
        node != NULL && node->core.storage != NULL && internals_retries_read(node->core.storage);
    bool is_joining = node != NULL && node->core.raft == NULL && !reads;
    unsigned *checks = &operators->joining[server->number];
    *checks = is_joining ? *checks + 1 : 0;
    if (*checks > JOIN_CHECKS) {
        *checks = 0;
        cluster_crash(server, SIM_CRASH_KILL, 1);
    }
}

static void maintain(struct sim_event *event)
{
    struct operators *operators = CONTAINER_OF(event, struct operators, maintain);
    struct simulation *simulation = operators->simulation;
    struct cluster *cluster = simulation->cluster;
    const struct raft_membership *present = present_of(operators);
    const struct raft_membership *newest = newest_of(operators);
    for (size_t i = 0; i < newest->count; i++) {
        restart_at_new_address(operators, &newest->members[i]);
    }
    for (size_t i = 0; i < cluster->count; i++) {
        struct server *server = &cluster->servers[i];
        if (server->joins && server->disk == NULL) {
            restart_stuck_joiner(operators, server);
        }
        if (server->node != NULL && server->node->level.understood == LEVEL_FLOOR &&
            quorums_is_upgraded(cluster)) {
            server->old = false;
            /* The other members now reject the old version, so it restarts as the new one. */
            cluster_crash(server, SIM_CRASH_KILL, 1);
        }
        bool was_member = server->view.membership_count > 0;
        if (!simulation->healed && was_member && !server->retired &&
            !operator_has_unknown_outcome(operators) && raft_find_member(present, i + 1) == NULL &&
            simulation_chance(simulation, 5)) {
            cluster_retire(server);
        }
    }
    if (simulation->healed) {
        workload_heal(simulation->workload);
    }
    sim_world_schedule_in(simulation->world, event, MAINTAIN_US);
}

/* ---- creation and end ---- */

struct operators *operator_new(struct simulation *simulation)
{
    struct operators *operators = arena_new(&simulation->arena, 1, sizeof *operators);
    operators->simulation = simulation;
    operators->process.host = sim_host_new(simulation->world, "10.0.2.1");
    operators->change.operators = operators;
    operators->transfer.operators = operators;
    operators->maintain.run = maintain;
    operators->next.run = next;
    sim_world_schedule(simulation->world, &operators->maintain, MAINTAIN_US);
    return operators;
}

void operator_free(struct operators *operators)
{
    client_process_kill(&operators->process);
}

void operator_heal(struct operators *operators)
{
    sim_world_cancel(operators->simulation->world, &operators->next);
    maintain(&operators->maintain);
}

bool operator_is_idle(const struct operators *operators)
{
    return !operators->change.busy && !operators->transfer.busy;
}

struct sim_host *operator_host(const struct operators *operators)
{
    return operators->process.host;
}
