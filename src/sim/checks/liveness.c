#include "sim/checks/liveness.h"

#include "base/amounts.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/reads/reads.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/writes/pending_writes.h"
#include "cluster/writes/write_queue.h"
#include "raft/membership.h"
#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/checks/server_checks.h"
#include "sim/clients/client_kinds.h"
#include "sim/clients/workload.h"
#include "sim/faults/clocks.h"
#include "sim/faults/faults.h"
#include "sim/faults/operator.h"
#include "sim/internals.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    ANSWER_ELECTIONS = 20,
    READING_US = 10 * 1000 * 1000,
    REREADING_US = 6 * 1000 * 1000,  /* src/log/recovery_retry.c */
    SLOW_SYNC_US = 10 * 1000 * 1000, /* for which a sync may outlast the fault of its disk */
    QUIET_US_MAX = 20 * 1000 * 1000, /* longer than the timeout of any client */
    TERMS_MAX = 3,
    TRANSFERS_MAX = 6,               /* for each server; more do not excuse new terms */
    FULL_PAUSE_US = 5 * 1000 * 1000, /* the longest pause between two attempts to write to a full
                                        disk: src/log/segment_prealloc.h */
};

/* Runs the simulation until `done` returns true. Returns false after `limit_us`. */
static bool advance_until(struct simulation *simulation, bool (*done)(struct simulation *),
                          uint64_t limit_us)
{
    uint64_t longest_us = cluster_election_us(simulation->cluster) / 4;
    uint64_t until_us = sim_world_now(simulation->world) + limit_us;
    while (!simulation_failed(simulation)) {
        if (done(simulation)) {
            return true;
        }
        uint64_t now_us = sim_world_now(simulation->world);
        if (now_us >= until_us) {
            return false;
        }
        /* Check at uneven intervals. Otherwise every check might find a heartbeat on its way. */
        uint64_t next_us = now_us + simulation_draw(simulation, longest_us / 2, longest_us);
        simulation_advance(simulation, next_us < until_us ? next_us : until_us);
    }
    return true;
}

static bool has_raft_leader(struct simulation *simulation)
{
    return cluster_raft_leader(simulation->cluster) != NULL;
}

static bool has_leader(struct simulation *simulation)
{
    return cluster_leader(simulation->cluster) != NULL;
}

/* Whether every client has a reply to a request that it sent after the cluster had a leader
 * again. */
static bool all_answered(struct simulation *simulation)
{
    const struct workload *workload = simulation->workload;
    bool answered[ACTORS_MAX + LINKS_MAX] = {false};
    for (uint64_t i = workload->note_count; i > 0; i--) {
        const struct operation_note *note = workload->notes[i - 1];
        if (note->began <= workload->mark) {
            if (note->outcome == OUTCOME_OPEN) {
                return false;
            }
        } else if (note->outcome == OUTCOME_OK) {
            answered[note->actor] = true;
        }
    }
    for (size_t i = 0; i < workload->actor_count; i++) {
        if (!answered[i]) {
            return false;
        }
    }
    for (size_t i = 0; i < workload->history_link_count; i++) {
        if (!answered[ACTORS_MAX + i]) {
            return false;
        }
    }
    return true;
}

static bool nothing_open(struct simulation *simulation)
{
    return workload_open(simulation->workload) == 0 && operator_is_idle(simulation->operators);
}

static bool clients_are_finished(struct simulation *simulation)
{
    return clients_missing(simulation) == NULL;
}

/* Whether the connection must work: its peer is a member and not damaged. */
static bool is_needed(const struct cluster *cluster, const struct outbound *outbound)
{
    const struct raft_membership *members =
        cluster->simulation->reference_log->membership->membership;
    return outbound->id != 0 && raft_find_member(members, outbound->id) != NULL &&
           server_is_sound(&cluster->servers[outbound->id - 1]);
}

static bool is_idle(const struct cluster *cluster, const struct kvapp_node *node)
{
    if (!pending_writes_empty(node->pending_writes) || !reads_none(node) ||
        node->shared.waiting_bytes != 0 || node->snapshot->state != SNAPSHOT_IDLE ||
        node->snapshot->releasing != NULL ||
        node->peers->snapshot_receive.state != SNAPSHOT_RECEIVE_IDLE || node->load->kv != NULL ||
        node->shared.has_dropped_state || node->peers->inbox.size != 0 ||
        request_queue_size(&node->queue->writes) > 0 ||
        request_queue_size(&node->queue->scripts) > 0 ||
        !list_empty(&node->front->clients->stuck) || !list_empty(&node->front->clients->clogged)) {
        return false;
    }
    for (size_t i = 0; i < node->peers->outbound_count; i++) {
        const struct outbound *outbound = &node->peers->outbounds[i];
        if (!is_needed(cluster, outbound)) {
            continue;
        }
        /* The server learns only in its next turn that a quiet send has ended. */
        const size_t quiet_size = outbound->out.send.is_quiet ? outbound->out.in_flight.size : 0;
        /* A learner that is too small refuses snapshots, and the leader keeps offering them. */
        const bool has_transfer = node->peers->snapshot_sends[i].state != SNAPSHOT_SEND_IDLE &&
                                  !troubles_is_too_small(&cluster->servers[outbound->id - 1]);
        if (outbound->state != OUTBOUND_UP || outbound->pending_count != 0 ||
            send_buffer_size(&outbound->out) != quiet_size || has_transfer) {
            return false;
        }
    }
    return true;
}

static bool is_settled(const struct cluster *cluster, const struct server *server,
                       const struct kvapp_node *leader)
{
    const struct kvapp_node *node = server->node;
    if (node == NULL || node->shared.state != NODE_SERVING) {
        return false;
    }
    const bool has_caught_up =
        server->is_witness ? witness_has_caught_up(node, leader)
                           : kvapp_node_applied_index(node) == kvapp_node_last_index(leader) &&
                                 kvapp_node_digest(node) == kvapp_node_digest(leader);
    return has_caught_up && is_idle(cluster, node);
}

/* Whether a removed server can still learn that it was removed, from a member that it knows. */
static bool must_be_gone(const struct cluster *cluster, const struct server *server)
{
    const struct reference_log *log = cluster->simulation->reference_log;
    const struct record *newest = quorums_newest_membership(log, server);
    /* An empty server does not know that it was a member. If its newest membership was never
     * committed, it still waits to become one. */
    if (((server->wiped || server->disk != NULL) && server->node->peers->admission.is_asking) ||
        newest == NULL || newest->index >= log->membership->index ||
        raft_find_member(newest->membership, server->number + 1) == NULL) {
        return false;
    }
    const struct raft_membership *members = log->membership->membership;
    for (size_t i = 0; i < members->count; i++) {
        const struct raft_member *member = &members->members[i];
        const struct raft_member *known = raft_find_member(newest->membership, member->id);
        if (known != NULL && strcmp(known->address, member->address) == 0 &&
            server_is_sound(&cluster->servers[member->id - 1])) {
            return true;
        }
    }
    return false;
}

static bool can_catch_up(const struct server *server)
{
    return server_is_sound(server) && !troubles_is_too_small(server);
}

/* Whether no membership change is in progress and all learners that can be promoted are voters. */
static bool members_settled(const struct cluster *cluster, const struct kvapp_node *leader)
{
    const struct raft_logged_membership *newest = raft_membership(leader->core.raft);
    if (newest->membership.joint || newest->index > kvapp_node_commit_index(leader)) {
        return false;
    }
    for (size_t i = 0; i < newest->membership.count; i++) {
        const struct raft_member *member = &newest->membership.members[i];
        if (!member->voter && !member->keep_learner &&
            can_catch_up(&cluster->servers[member->id - 1])) {
            return false;
        }
    }
    return true;
}

static bool all_settled(struct simulation *simulation)
{
    struct cluster *cluster = simulation->cluster;
    const struct server *leader = cluster_leader(cluster);
    if (leader == NULL ||
        kvapp_node_commit_index(leader->node) != kvapp_node_last_index(leader->node) ||
        !members_settled(cluster, leader->node)) {
        return false;
    }
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *server = &cluster->servers[i];
        const bool is_member = server_is_member(server);
        if (is_member && can_catch_up(server) && !is_settled(cluster, server, leader->node)) {
            return false;
        }
        if (!is_member && server->node != NULL && must_be_gone(cluster, server)) {
            return false;
        }
    }
    return true;
}

static void report_unsettled(struct simulation *simulation)
{
    const struct cluster *cluster = simulation->cluster;
    char text[500];
    char members[MEMBERSHIP_TEXT_SIZE];
    size_t size = (size_t)snprintf(
        text, sizeof text, ", the members being %s",
        membership_text(simulation->reference_log->membership->membership, members));
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *server = &cluster->servers[i];
        const struct kvapp_node *node = server->node;
        if (node == NULL || node->core.raft == NULL) {
            size += (size_t)snprintf(text + size, sizeof text - size, "; %s is %s", server->name,
                                     server->refused   ? "refused"
                                     : server->retired ? "retired"
                                                       : "not up");
        } else {
            size += (size_t)snprintf(
                text + size, sizeof text - size,
                "; %s: %s, last %" PRIu64 ", commit %" PRIu64 ", applied %" PRIu64 "%s",
                server->name, raft_role_name(kvapp_node_role(node)), kvapp_node_last_index(node),
                kvapp_node_commit_index(node), kvapp_node_applied_index(node),
                is_idle(cluster, node) ? "" : ", busy");
        }
        size = size < sizeof text ? size : sizeof text - 1;
    }
    simulation_fail(simulation, "liveness", "the servers have not caught up and become idle%s",
                    text);
}

uint64_t liveness_transfers_us(const struct cluster *cluster)
{
    uint64_t size = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct kvapp_node *node = cluster->servers[i].node;
        if (node != NULL && node->core.storage != NULL) {
            size = larger(size, internals_snapshot_size(node->core.storage));
            size = larger(size, internals_transfer_size(node->peers));
        }
    }
    return 2 * size * 1000 * 1000 / cluster->snapshot_rate;
}

/* Whether entries can commit without the servers that are receiving a snapshot. */
static bool quorum_needs_no_transfer(struct simulation *simulation)
{
    const struct cluster *cluster = simulation->cluster;
    uint32_t receiving = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct kvapp_node *node = cluster->servers[i].node;
        const bool is_behind =
            cluster->servers[i].view.log_count < simulation->reference_log->committed_count;
        if (node != NULL && is_behind &&
            node->peers->snapshot_receive.state != SNAPSHOT_RECEIVE_IDLE) {
            receiving |= UINT32_C(1) << i;
        }
    }
    /* A leader uses its newest membership, even if that is not committed yet. */
    const struct server *leader = cluster_raft_leader(simulation->cluster);
    const struct raft_membership *members =
        leader != NULL ? &raft_membership(leader->node->core.raft)->membership
                       : simulation->reference_log->membership->membership;
    return receiving == 0 ||
           quorums_has_majority(members, ~(receiving | quorums_broken_disks(cluster)));
}

/* Checks only the servers whose disks may have had errors. */
static bool any_damaged_storage(const struct cluster *cluster,
                                bool (*holds)(const struct storage *storage))
{
    for (size_t i = 0; i < cluster->count; i++) {
        const struct kvapp_node *node = cluster->servers[i].node;
        if (cluster->servers[i].may_be_damaged && node != NULL && node->core.storage != NULL &&
            holds(node->core.storage)) {
            return true;
        }
    }
    return false;
}

/* Returns how long it may take until a server whose disk was full tries to write again. Until then
 * elections may fail, if that server's vote is needed. This also applies if no write is waiting for
 * space yet, because the next entry may not fit. */
static uint64_t full_disks_us(const struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *server = &cluster->servers[i];
        const struct storage *storage = server->node == NULL ? NULL : server->node->core.storage;
        if (storage != NULL &&
            faults_limited_disk(cluster->simulation->faults, server, UINT64_MAX) &&
            (storage_is_full(storage) || storage_snapshot_is_missing(storage))) {
            return FULL_PAUSE_US;
        }
    }
    return 0;
}

/* Returns the extra time for a server that retries an unreadable page of its log, or 0. */
static uint64_t unreadable_disks_us(const struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++) {
        if (sim_disk_has_broken_page(cluster->servers[i].host)) {
            return REREADING_US;
        }
    }
    return 0;
}

/* Returns how many terms the servers may begin whose disks still complete a vote from before. Such
 * a server wins no election, but tries until its disk counts as stalled. */
static uint64_t terms_with_slow_disks(const struct cluster *cluster, uint64_t election_us)
{
    uint64_t terms = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct kvapp_node *node = cluster->servers[i].node;
        if (node != NULL && node->core.raft != NULL &&
            !internals_term_is_durable(node->core.raft)) {
            const bool is_slow = faults_affected_disk(cluster->simulation->faults,
                                                      &cluster->servers[i], SLOW_SYNC_US);
            terms += 1 + (is_slow ? 1000 * node->quarantine->stall.limit_ms / election_us : 0);
        }
    }
    return terms;
}

/* Whether all servers have finished repeating failed reads. */
static bool all_have_read(struct simulation *simulation)
{
    return !any_damaged_storage(simulation->cluster, internals_retries_read);
}

/* Like advance_until, but if servers had to repeat failed reads, which makes their start take
 * longer, the time starts again after that. */
static bool happens_in_time(struct simulation *simulation, bool (*done)(struct simulation *),
                            uint64_t limit_us)
{
    if (advance_until(simulation, done, limit_us)) {
        return true;
    }
    return any_damaged_storage(simulation->cluster, internals_has_retried_read) &&
           advance_until(simulation, all_have_read, READING_US) &&
           advance_until(simulation, done, limit_us);
}

static bool answered_or_needs_transfer(struct simulation *simulation)
{
    return all_answered(simulation) || !quorum_needs_no_transfer(simulation);
}

/* Waits until the quorum has received its snapshots, then lets each client send a request. */
static void probe_after_transfers(struct simulation *simulation)
{
    (void)advance_until(simulation, quorum_needs_no_transfer,
                        liveness_transfers_us(simulation->cluster));
    simulation->workload->mark = simulation->workload->order;
    workload_probe(simulation->workload);
}

/* A new leader may find only later that its quorum needs a snapshot. The time limit then starts
 * again after that transfer, but only once. */
static bool clients_get_replies(struct simulation *simulation, uint64_t limit_us)
{
    probe_after_transfers(simulation);
    if (!happens_in_time(simulation, answered_or_needs_transfer, limit_us)) {
        return false;
    }
    if (simulation_failed(simulation) || all_answered(simulation)) {
        return true;
    }
    probe_after_transfers(simulation);
    return happens_in_time(simulation, all_answered, limit_us);
}

/* Reports a failure and returns false if none leads in time. */
static bool data_member_leads(struct simulation *simulation, uint64_t limit_us)
{
    if (!happens_in_time(simulation, has_raft_leader, limit_us)) {
        simulation_fail(simulation, "liveness",
                        "no leader within %d election timeouts after the last fault",
                        LEADER_ELECTIONS);
        return false;
    }
    if (!happens_in_time(simulation, has_leader,
                         limit_us + liveness_transfers_us(simulation->cluster))) {
        simulation_fail(simulation, "liveness",
                        "a witness has not handed over leadership after the last fault");
        return false;
    }
    return true;
}

void liveness_check(struct simulation *simulation)
{
    struct cluster *cluster = simulation->cluster;
    struct workload *workload = simulation->workload;
    uint64_t election_us = cluster_election_us(cluster);
    uint64_t term = simulation->reference_log->term_max;
    uint64_t transfers_before = simulation->result->reached[REACHED_TRANSFERRED];
    /* Removing a leader, or a leadership transfer, may start additional terms. */
    uint64_t terms_max = operator_is_idle(simulation->operators) ? TERMS_MAX : 2 * TERMS_MAX;
    uint64_t full_us = full_disks_us(cluster);
    terms_max +=
        /* While disks are full, two candidates may start elections in turns. */
        2 * full_us / election_us + terms_with_slow_disks(cluster, election_us);
    const uint64_t disks_us = full_us + unreadable_disks_us(cluster);
    if (!data_member_leads(simulation, LEADER_ELECTIONS * election_us + disks_us)) {
        return;
    }
    /* A client gives up a dead connection after two request timeouts. */
    uint64_t answer_us = ANSWER_ELECTIONS * election_us + 3 * workload_timeout_us(workload);
    if (!clients_get_replies(simulation, answer_us)) {
        simulation_fail(simulation, "liveness",
                        "a client has had no reply for %" PRIu64 " ms since the last fault",
                        answer_us / 1000);
        return;
    }
    workload->quiet = true;
    const struct client_group *killers = clients_with(simulation, CLIENTS_KILL_LEADER);
    if (killers != NULL && killers->kind->open(killers->state) > 0) {
        terms_max += TERMS_MAX;
    }
    if (!advance_until(simulation, nothing_open, QUIET_US_MAX)) {
        simulation_fail(simulation, "liveness", "%zu requests never get a reply",
                        workload_open(workload));
        return;
    }
    uint64_t rest_us = ANSWER_ELECTIONS * election_us + liveness_transfers_us(cluster);
    if (!happens_in_time(simulation, clients_are_finished, QUIET_US_MAX + rest_us)) {
        simulation_fail(simulation, "liveness", "%s after the last fault",
                        clients_missing(simulation));
        return;
    }
    if (!happens_in_time(simulation, all_settled, rest_us)) {
        report_unsettled(simulation);
        return;
    }
    simulation_advance_by(simulation, election_us);
    if (has_leader(simulation)) {
        clocks_check_end(simulation->clocks, cluster_leader(cluster));
    }
    const uint64_t transfers = simulation->result->reached[REACHED_TRANSFERRED] - transfers_before;
    terms_max += 2 * least(transfers, TRANSFERS_MAX * cluster->count);
    /* If every remaining vote is needed, split votes are more likely. */
    terms_max += (uint64_t)__builtin_popcount(quorums_broken_disks(cluster));
    if (!simulation_failed(simulation) && simulation->reference_log->term_max > term + terms_max) {
        simulation_fail(simulation, "liveness", "%" PRIu64 " terms began after the last fault",
                        simulation->reference_log->term_max - term);
    }
    memory_faults_check(simulation->memory);
    service_check_recovery(simulation->service);
}
