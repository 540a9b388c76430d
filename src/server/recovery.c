/*
 * Startup: the server opens its data directory, loads the newest snapshot, and starts Raft with the
 * log after that snapshot. A server with an empty directory first asks for its cluster's id.
 *
 *     storage_open ──► empty ──► admission_start or join_start ──► the id ──► storage_open
 *          └─► on_opened ──► FACTS ──► the role ──► snapshot_load_begin ──► on_loaded
 */
#include "cluster/cluster_clock.h"
#include "cluster/copied_directory.h"
#include "cluster/members/membership.h"
#include "cluster/members/other_cluster.h"
#include "cluster/node.h"
#include "cluster/own_facts.h"
#include "cluster/peers/peers.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/raft_inputs/inputs.h"
#include "cluster/reads/reads.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/waits/waits.h"
#include "cluster/witness/witness.h"
#include "server/connections/front.h"
#include "server/route.h"
#include "server/server.h"

#include "base/memory.h"
#include "base/mutation.h"

#include <inttypes.h>
#include <stdlib.h>

enum { STALL_MS_MIN = 2000 };

static uint64_t fit(void *context, uint64_t first, uint64_t last)
{
    const struct kvapp_node *node = context;
    uint64_t newest = storage_last_index(node->core.storage);
    if (first > newest) {
        return first;
    }
    uint64_t known = last < newest ? last : newest;
    uint64_t fits = storage_fit(node->core.storage, first, known, APPEND_BYTES);
    return fits == known ? last : fits;
}

static uint64_t send_limit(void *context, uint8_t child)
{
    const struct kvapp_node *node = context;
    return new_servers_limit(node->new_servers, child);
}

static int start_raft(struct kvapp_node *node, const struct storage_recovered *restored,
                      const struct restored_memberships *memberships)
{
    const struct kvapp_timing *timing = &node->config.timing;
    uint64_t stall_ms = 5 * (uint64_t)timing->election_max_ms;
    struct raft_config config = {
        .id = node->config.id,
        .seed = io_random(node->io),
        .heartbeat_ms = timing->heartbeat_ms,
        .election_min_ms = timing->election_min_ms,
        .election_max_ms = timing->election_max_ms,
        .first_leader_needs_all = !MUTATION(first_leader_by_majority),
        .lease = node->options.reads == KVAPP_READS_LEASE,
        .hedges_reads = true,
        .disk_stall_ms = stall_ms < STALL_MS_MIN ? STALL_MS_MIN : stall_ms,
        .window_appends = node->config.is_witness ? WITNESS_APPEND_WINDOW : APPEND_WINDOW,
        .append_entries_max = 4096,
        .uncommitted_max = UNCOMMITTED_MAX,
        .fit = fit,
        .fit_context = node,
        .trace = &node->trace,
        .send_limit = send_limit,
    };
    config.membership = memberships->initial;
    const struct log_terms *terms = restored->terms;
    struct raft_run *runs = memory_new(terms->count, sizeof *runs);
    for (size_t i = 0; i < terms->count; i++) {
        runs[i].term = terms->runs[i].term;
        runs[i].count = log_terms_run_last(terms, i) + 1 - terms->runs[i].first;
    }
    const struct raft_restored state = {
        .term = restored->term,
        .voted_for = restored->voted_for,
        .snapshot_index = restored->snapshot_index,
        .snapshot_term = restored->snapshot_term,
        .snapshot_membership = restored->snapshot_index == 0 ? NULL : &memberships->snapshot,
        .first_index = restored->first_index,
        .previous_term = restored->previous_term,
        .runs = runs,
        .run_count = terms->count,
        .memberships = memberships->logged,
        .membership_count = memberships->count,
        .lost_until = restored->lost_until,
        .lost_term = restored->lost_term,
    };
    node->quarantine->stall.limit_ms = config.disk_stall_ms;
    reads_start(node->reads, io_random(node->io));
    forwards_start(node, io_random(node->io));
    waits_start(node->waits, io_random(node->io));
    prng_init(&node->front->chance, io_random(node->io));
    int err = raft_new(&config, &state, shared_now_ms(&node->shared), &node->core.raft);
    free(runs);
    node->core.commit_index = restored->snapshot_index;
    node->core.recovered_index = restored->last_index;
    TRACE(&node->trace, TRACE_INFO, "recovered %" PRIu64 " log entries, term %" PRIu64 ", from %s",
          restored->last_index + 1 - restored->first_index, restored->term, restored->path);
    if (restored->torn_bytes > 0) {
        TRACE(&node->trace, TRACE_WARN,
              "a crash left an incomplete write at the end of the log: removed its %" PRIu64
              " bytes, which were never acknowledged",
              restored->torn_bytes);
    }
    return err;
}

static bool has_split(const struct restored_memberships *memberships)
{
    bool has_new_server = false;
    for (size_t i = 0; i < memberships->count; i++) {
        const struct raft_membership *membership = &memberships->logged[i].membership;
        for (size_t n = 0; n < membership->count; n++) {
            has_new_server |= membership->members[n].child != 0;
        }
    }
    return has_new_server;
}

/* The state machine is complete: starts Raft, and takes requests from now on. */
static void on_loaded(struct kvapp_node *node)
{
    if (node->shared.state != NODE_STARTING) {
        return; /* The server was stopped while it loaded the snapshot. */
    }
    struct storage_recovered restored;
    struct restored_memberships memberships;
    storage_recovered(node->core.storage, &restored);
    node->cluster_id = restored.cluster_id;
    node->config.id = restored.node_id;
    node->incarnation = restored.incarnation;
    char error[sizeof node->error] = "";
    int err = membership_restore(&node->config, &restored, &memberships, error, sizeof error);
    if (err == 0) {
        const struct raft_membership *newest = membership_newest(&memberships);
        copied_directory_start(node, &restored,
                               newest->count == 1 && newest->members[0].id == restored.node_id);
        err = start_raft(node, &restored, &memberships);
        membership_start(node, &memberships, restored.snapshot_index);
        other_cluster_start(node, &memberships,
                            restored.snapshot_index == 0 && restored.lost_until == 0);
    }
    if (err == 0 && !node->config.is_witness && has_split(&memberships)) {
        route_expect_split(node->front->shards);
    }
    free(memberships.logged);
    err = err != 0 ? err : quarantine_start(node, &restored);
    if (err != 0) {
        node_fail(node, err, error[0] == '\0' ? kvapp_err_sentence(err) : error);
        return;
    }
    dispute_start(node);
    cluster_clock_start(node);
    node->shared.state = NODE_SERVING;
    node->serving_us = io_now_us(node->io);
    node->core.leaderless_ms = shared_now_ms(&node->shared);
    if (node->config.is_witness) {
        witness_log_start(node);
    } else {
        TRACE(&node->trace, TRACE_INFO, "serving clients at %s, members at %s",
              node->config.client_address, node->config.address);
        replay_start(node);
    }
    inputs_start(node);
    server_check_http_port(node);
    peers_update(node);
    join_verify(node);
    front_start(node->front);
}

static bool is_only_member(const struct kvapp_node *node)
{
    struct storage_recovered restored;
    struct restored_memberships memberships;
    char error[sizeof node->error];
    storage_recovered(node->core.storage, &restored);
    const bool is_known =
        membership_restore(&node->config, &restored, &memberships, error, sizeof error) == 0;
    const struct raft_membership *newest = membership_newest(&memberships);
    const bool is_alone =
        is_known && newest->count == 1 && newest->members[0].id == restored.node_id;
    free(memberships.logged);
    return is_alone;
}

static void load_state(struct kvapp_node *node)
{
    if (node->shared.state != NODE_STARTING) {
        return;
    }
    role_choose(node, is_only_member(node));
    const bool has_snapshot = storage_snapshot_newest(node->core.storage) > 0;
    if (has_snapshot && !node->config.is_witness) {
        snapshot_load_begin(node, on_loaded);
        return;
    }
    node->machine.kv = kv_new(&kv_options_default);
    if (has_snapshot) {
        scrub_start(node, on_loaded);
    } else {
        on_loaded(node);
    }
}

static void on_opened(void *context, int err, const char *sentence)
{
    struct kvapp_node *node = context;
    if (err == KV_ERR_NO_IDENTITY) {
        node->server->joining = node->shared.state == NODE_STARTING;
        if (node->server->joining) {
            storage_close(node->core.storage);
        }
        return;
    }
    if (err != 0) {
        node_fail(node, err, sentence);
        return;
    }
    if (node->shared.state != NODE_STARTING) {
        return;
    }
    struct storage_recovered restored;
    storage_recovered(node->core.storage, &restored);
    if (restored.has_facts) {
        own_facts_load(node, load_state);
    } else {
        load_state(node);
    }
}

static void on_stored(void *context, uint64_t ticket)
{
    struct kvapp_node *node = context;
    CHECK(ticket > node->core.tickets.stored);
    node->core.tickets.stored = ticket;
}

static void on_failed(void *context, int err, const char *sentence)
{
    struct kvapp_node *node = context;
    shared_stop(&node->shared, err, "%s", sentence);
}

static void on_closed(void *context)
{
    struct kvapp_node *node = context;
    node->core.storage = NULL;
    const bool joins = node->server->joining && node->shared.state == NODE_STARTING;
    node->server->joining = false;
    if (joins && node->config.join[0] == '\0') {
        admission_start(node, server_open_storage);
    } else if (joins) {
        join_start(node, server_open_storage);
    }
}

static const struct storage_handler storage_events = {on_opened, on_stored, on_failed, on_closed};

/* Whether other servers may have a copy of lost data. A cluster that began with one server may have
 * none. */
static bool has_others(const struct node_config *config)
{
    return config->join[0] != '\0' || config->members.count != 1;
}

void server_open_storage(struct kvapp_node *node)
{
    CHECK(node->core.storage == NULL);
    struct buf initial_members = {0};
    membership_initial(&node->config, &initial_members);
    const struct storage_options storage = {
        .path = node->config.data_dir,
        .cluster_id = node->cluster_id,
        .node_id = node->cluster_id == 0 && node->config.replace_lost ? 0 : node->config.id,
        .initial_members = buf_slice(&initial_members),
        .segment_size = node->options.segment_size,
        .cache_size = node->options.cache_size,
        .may_repair = has_others(&node->config),
        .is_server = true,
        .trace = &node->trace,
        .handler = &storage_events,
        .context = node,
    };
    node->core.storage = storage_open(node->io, &storage);
    buf_done(&initial_members);
}
