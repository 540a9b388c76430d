/*
 * Tracks which servers the faults affect, so that service.c knows when clients may expect service.
 *
 * A server is *troubled* while it is down, paused or behind, or has a faulty disk or a faulty link
 * to the leader or to a Redis client. Some events excuse all servers: a troubled leader or
 * majority, an operator's command, a planted bug, a lack of memory, and the faults that leave no
 * lasting trace.
 *
 * A bug must not excuse itself. So each excuse rests on an injected fault, a client's request or
 * the logs. A server's own state may only narrow such an excuse.
 *
 * A server is *calm* once it and a quorum have been untroubled for long enough to recover.
 */
#include "sim/checks/liveness.h"

#include "base/amounts.h"
#include "cluster/disk/disk_full.h"
#include "cluster/founding.h"
#include "cluster/memory/eviction.h"
#include "cluster/snapshots/catch_up.h"
#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/clients/tcp_link.h"
#include "sim/clients/workload.h"
#include "sim/faults/faults.h"
#include "sim/faults/operator.h"

enum {
    RECOVERY_US = 4 * 1000 * 1000,   /* for servers to reconnect and to catch up */
    STARTING_US = 15 * 1000 * 1000,  /* for a server to start serving, after the last fault */
    DISK_RETRY_US = 6 * 1000 * 1000, /* for a server to find that its disk has space again */
};

/* ---- observing ---- */

bool troubles_disk_is_full(const struct server *server)
{
    return faults_limited_disk(server->simulation->faults, server, DISK_RETRY_US);
}

static bool is_learner(const struct server *server)
{
    const struct raft_member *member = raft_find_member(
        server->simulation->reference_log->membership->membership, server->number + 1);
    return member == NULL || !member->voter;
}

bool troubles_is_too_small(const struct server *server)
{
    const struct kvapp_node *node = server->node;
    return node != NULL && is_learner(server) &&
           memory_faults_are_tight(server->simulation->memory) && node->catch_up->is_too_small &&
           memory_capacity(&node->memory) <
               node->catch_up->leader.state_size + node->catch_up->leader.index_size;
}

static bool has_fault(const struct server *server)
{
    return server->stopping || !server_is_sound(server) || sim_host_is_paused(server->host) ||
           faults_affect_disk(server->simulation->faults, server);
}

/* Some faults make a lagging server get a snapshot, although the leader has the entries. */
static bool receives_snapshot(const struct troubles *troubles, const struct server *server)
{
    const struct simulation *simulation = server->simulation;
    const bool has_cause = (memory_faults_are_drawn(simulation->memory) && is_learner(server)) ||
                           faults_limited_disk(simulation->faults, server, UINT64_MAX) ||
                           (troubles->leader != NULL && troubles->leader->may_be_damaged);
    return has_cause && server->view.log_count < simulation->reference_log->committed_count &&
           server->node->peers->snapshot_receive.state != SNAPSHOT_RECEIVE_IDLE;
}

/* Whether the server must receive or load a snapshot, or get lost entries back, before new ones. */
static bool lacks_entries(const struct troubles *troubles, const struct server *server)
{
    const struct view *view = &server->view;
    return (troubles->leader != NULL && view->log_count < troubles->leader->view.base) ||
           (!server->is_witness && view->applied < view->base) ||
           receives_snapshot(troubles, server) ||
           ((server->may_be_damaged || server->runs_on_copy) &&
            raft_is_repairing(server->node->core.raft));
}

static bool has_own_trouble(const struct troubles *troubles, const struct server *server,
                            uint64_t now_us)
{
    const struct kvapp_node *node = server->node;
    if (has_fault(server) || !server_is_member(server)) {
        return true;
    }
    if (node->shared.state != NODE_SERVING) {
        return now_us < troubles->injected_us + STARTING_US;
    }
    return lacks_entries(troubles, server) || troubles_is_too_small(server) ||
           (troubles_disk_is_full(server) && disk_is_full(node->disk_full));
}

static bool has_bad_client_link(const struct server *server)
{
    const struct simulation *simulation = server->simulation;
    for (size_t i = 0; i < simulation->workload->history_link_count; i++) {
        if (network_faults_affect(simulation->workload->links[i]->host, server->host)) {
            return true;
        }
    }
    return false;
}

static void update_server(struct troubles *troubles, const struct server *server, uint64_t now_us)
{
    const struct cluster *cluster = server->cluster;
    const size_t number = server->number;
    if (server->node == NULL || server->starts != troubles->starts[number]) {
        troubles->starts[number] = server->starts;
        troubles->server_us[number] = now_us;
        troubles->injected_us = server->retired ? troubles->injected_us : now_us;
    } else if (has_own_trouble(troubles, server, now_us)) {
        troubles->server_us[number] = troubles->running_us = now_us;
        troubles->injected_us = has_fault(server) ? now_us : troubles->injected_us;
    } else if (has_bad_client_link(server)) {
        troubles->server_us[number] = now_us;
    }
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *other = &cluster->servers[i];
        if (other != server && network_faults_affect(server->host, other->host)) {
            troubles->running_us = troubles->injected_us = now_us;
            troubles->server_us[number] =
                other == troubles->leader ? now_us : troubles->server_us[number];
        }
    }
}

static bool is_troubled_now(const struct troubles *troubles, const struct server *server,
                            uint64_t now_us)
{
    return server != NULL && troubles->server_us[server->number] == now_us;
}

/* Writes wait for evictions only in a cache that is filling up. */
static bool awaits_evictions(const struct simulation *simulation, const struct server *leader)
{
    return leader != NULL && memory_faults_cache_room(simulation->memory) != 0 &&
           memory_faults_are_tight(simulation->memory) &&
           leader->node->eviction->waits_since_ms != 0;
}

/* The first election needs every member, and so does the setting that ends the founding. */
static bool is_needed_for_founding(const struct troubles *troubles, const struct server *server)
{
    const struct reference_log *log = server->simulation->reference_log;
    if (log->committed_count == 0) {
        return server_is_member(server);
    }
    return !kv_setting(log->reference, SETTING_REDIS_COMPATIBILITY)->is_stored &&
           troubles->leader != NULL &&
           founding_awaited_voter(troubles->leader->node) == server->number + 1;
}

/* Once a change has committed, the new members may have the quorum that the old ones lacked. */
static bool lacks_quorum(const struct troubles *troubles, const struct simulation *simulation,
                         uint64_t now_us)
{
    const struct reference_log *log = simulation->reference_log;
    uint32_t servers = 0;
    for (size_t i = 0; i < simulation->cluster->count; i++) {
        const bool is_troubled = troubles->server_us[i] == now_us;
        if (is_troubled && is_needed_for_founding(troubles, &simulation->cluster->servers[i])) {
            return true;
        }
        servers |= (uint32_t)!is_troubled << i;
    }
    return !quorums_has_majority(log->membership->membership, servers);
}

void troubles_update(struct troubles *troubles, struct simulation *simulation)
{
    const uint64_t now_us = sim_world_now(simulation->world);
    const struct server *previous = troubles->leader;
    const struct server *leader = troubles->leader = cluster_raft_leader(simulation->cluster);
    for (size_t i = 0; i < simulation->cluster->count; i++) {
        update_server(troubles, &simulation->cluster->servers[i], now_us);
    }
    if (leader == NULL || leader->is_witness || leader->view.term != troubles->term) {
        troubles->term = leader == NULL ? 0 : leader->view.term;
        troubles->election_us = now_us;
        troubles->all_us = larger(troubles->all_us, troubles->running_us);
    }
    const uint64_t *faults = sim_world_counters(simulation->world)->faults;
    const uint64_t brief_faults = faults[SIM_FAULT_ACCEPT_ERROR] + faults[SIM_FAULT_CLOCK_RATE];
    if (brief_faults != troubles->brief_faults || is_troubled_now(troubles, previous, now_us) ||
        is_troubled_now(troubles, leader, now_us) || !operator_is_idle(simulation->operators) ||
        crash_faults_have_bug(simulation->crashes) ||
        memory_faults_have_victim(simulation->memory) ||
        lacks_quorum(troubles, simulation, now_us) || awaits_evictions(simulation, leader)) {
        troubles->all_us = now_us;
    }
    troubles->brief_faults = brief_faults;
}

/* ---- judging ---- */

/* Returns the members that have been untroubled since this time. */
static uint32_t untroubled(const struct troubles *troubles, const struct cluster *cluster,
                           uint64_t since_us)
{
    uint32_t servers = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        servers |= (uint32_t)(larger(troubles->server_us[i], troubles->all_us) < since_us) << i;
    }
    return servers;
}

static uint32_t calm_servers(const struct troubles *troubles, const struct cluster *cluster,
                             uint64_t since_us)
{
    uint64_t from_us = minus(since_us, RECOVERY_US);
    if (troubles->election_us >= from_us) {
        from_us = minus(from_us, LEADER_ELECTIONS * cluster_election_us(cluster));
    }
    return untroubled(troubles, cluster, from_us);
}

bool troubles_is_calm(const struct troubles *troubles, const struct server *server,
                      uint64_t since_us)
{
    const struct cluster *cluster = server->cluster;
    const uint32_t calm = calm_servers(troubles, cluster, since_us);
    const struct reference_log *log = cluster->simulation->reference_log;
    /* A leader counts by its newest membership, even if a forced change is not committed yet. */
    const struct record *newest =
        troubles->leader == NULL ? NULL : quorums_newest_membership(log, troubles->leader);
    return (calm & 1u << server->number) != 0 && !server->is_witness &&
           quorums_has_majority(log->membership->membership, calm) &&
           (newest == NULL || quorums_has_majority(newest->membership, calm));
}

const struct server *troubles_find_member(const struct troubles *troubles,
                                          const struct cluster *cluster, uint64_t since_us)
{
    const uint32_t calm = calm_servers(troubles, cluster, since_us);
    for (size_t i = 0; i < cluster->count; i++) {
        if ((calm & 1u << i) == 0 && server_is_member(&cluster->servers[i])) {
            return &cluster->servers[i];
        }
    }
    return NULL;
}
