#include "cluster/node.h"

#include "base/memory.h"
#include "cluster/admin/admin.h"
#include "cluster/apply/apply.h"
#include "cluster/apply/script_results.h"
#include "cluster/cluster_clock.h"
#include "cluster/disk/disk_full.h"
#include "cluster/disk/small_disk.h"
#include "cluster/founding.h"
#include "cluster/health/alarm.h"
#include "cluster/health/problems.h"
#include "cluster/health/write_obstacle.h"
#include "cluster/known_members.h"
#include "cluster/latency_monitor.h"
#include "cluster/log.h"
#include "cluster/members/leadership_transfer.h"
#include "cluster/members/membership.h"
#include "cluster/members/other_cluster.h"
#include "cluster/memory/eviction.h"
#include "cluster/memory/key_uses.h"
#include "cluster/own_facts.h"
#include "cluster/propose/propose.h"
#include "cluster/propose/user_changes.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/reads/reads.h"
#include "cluster/requests/user_names.h"
#include "cluster/snapshots/catch_up.h"
#include "cluster/snapshots/compaction.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/snapshots/undo_log.h"
#include "cluster/staging/stage.h"
#include "cluster/state_machine/dispute.h"
#include "cluster/state_machine/replay.h"
#include "cluster/tls.h"
#include "cluster/waits/waits.h"
#include "cluster/witness/witness.h"
#include "cluster/writes/commit_stall.h"
#include "cluster/writes/pending_writes.h"
#include "cluster/writes/write_phases.h"
#include "cluster/writes/write_queue.h"

#include <stdarg.h>
#include <stdio.h>

/* clang-format off */
#define PARTS(PART) \
    PART(tls) PART(log) PART(alarms) PART(write_obstacle) PART(trust_problems) PART(facts) \
    PART(commit_marks) PART(membership) PART(other_cluster) PART(transfer) PART(founding) \
    PART(new_servers) PART(disk_full) PART(compaction) PART(retention) PART(undo_log) \
    PART(snapshot) PART(load) PART(catch_up) PART(witness) PART(apply) PART(script_results) \
    PART(replay) PART(quarantine) PART(digest) PART(dispute) PART(clock) PART(small_disk) \
    PART(eviction) PART(uses) PART(latency) PART(queue) PART(proposer) PART(staging) \
    PART(user_names) PART(pending_writes) PART(commit_stall) PART(orphaned_writes) \
    PART(write_phases) PART(reads) PART(waits) PART(user_changes) PART(admin)
/* clang-format on */

#define DECLARE(name) typeof(*(struct kvapp_node){}.name) name;
#define POINT(name) node->name = &all->name;

struct kvapp_node *node_allocate(void)
{
    struct {
        struct kvapp_node node;
        PARTS(DECLARE)
    } *all = memory_new(1, sizeof *all);
    struct kvapp_node *node = &all->node;
    PARTS(POINT)
    /* These parts need the node in their I/O completions. */
    node->apply->node = node;
    node->facts->node = node;
    node->quarantine->node = node;
    node->load->node = node;
    node->witness->node = node;
    return node;
}

void node_fail(struct kvapp_node *node, int err, const char *sentence)
{
    if (node->ended_err != 0 || node->shared.state >= NODE_CLOSING) {
        return;
    }
    node->ended_err = err;
    (void)snprintf(node->error, sizeof node->error, "%s", sentence);
    TRACE(&node->trace, TRACE_ERROR, "%s", sentence);
    node->shared.callbacks->close(node);
}

void shared_stop(struct shared *shared, int err, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(shared->stopped_by, sizeof shared->stopped_by, format, arguments);
    va_end(arguments);
    shared->stopped_err = err;
}

uint64_t node_stored_index(const struct kvapp_node *node)
{
    const struct raft *raft = node->core.raft;
    return least(node->core.commit_index, larger(raft_durable_index(raft), raft_base_index(raft)));
}

bool node_is_caught_up(const struct kvapp_node *node)
{
    /* A server asks the leader every 20 heartbeats how new its state is: reads/reads.c. */
    enum { FRESH_HEARTBEATS = 60 };
    const uint64_t fresh_ms = node->shared.fresh_ms;
    const uint64_t limit_ms = FRESH_HEARTBEATS * (uint64_t)node->config.timing.heartbeat_ms;
    return fresh_ms != UINT64_MAX && shared_now_ms(&node->shared) <= fresh_ms + limit_ms;
}

/* A request that fails without a leader waits at least this long for one. */
enum { LEADER_WAIT_MS = 3000 };

uint64_t leader_deadline_ms(const struct kvapp_node *node, uint64_t asked_ms)
{
    /* If the leader was lost before the request arrived, the wait counts from that loss. So a
     * cluster that is down for longer rejects requests at once. */
    bool is_lost = node->core.leader == 0 && node->core.leaderless_ms < asked_ms;
    /* In the timing modes for demonstrations elections take longer. */
    uint64_t elections_ms = 2 * (uint64_t)node->config.timing.election_max_ms;
    uint64_t wait_ms = elections_ms > LEADER_WAIT_MS ? elections_ms : LEADER_WAIT_MS;
    return wait_ms + (is_lost ? node->core.leaderless_ms : asked_ms);
}

/* ---- looking in ---- */

const char *kvapp_node_error(const struct kvapp_node *node)
{
    return node->error;
}

uint64_t kvapp_node_id(const struct kvapp_node *node)
{
    return node->config.id;
}

enum raft_role kvapp_node_role(const struct kvapp_node *node)
{
    return core_role(&node->core);
}

uint64_t kvapp_node_term(const struct kvapp_node *node)
{
    return node->core.raft == NULL ? 0 : raft_term(node->core.raft);
}

uint64_t kvapp_node_leader(const struct kvapp_node *node)
{
    return node->core.raft == NULL ? 0 : raft_leader(node->core.raft);
}

uint64_t kvapp_node_commit_index(const struct kvapp_node *node)
{
    return node->core.commit_index;
}

uint64_t kvapp_node_applied_index(const struct kvapp_node *node)
{
    return node_kv(node) == NULL ? 0 : kv_applied_index(node_kv(node));
}

uint64_t kvapp_node_last_index(const struct kvapp_node *node)
{
    return node->core.raft == NULL ? 0 : raft_last_index(node->core.raft);
}

uint64_t kvapp_node_digest(const struct kvapp_node *node)
{
    return node_kv(node) == NULL ? 0 : kv_digest(node_kv(node));
}

bool kvapp_node_is_committed(const struct kvapp_node *node, uint64_t index)
{
    return index > 0 && index <= node->core.commit_index;
}

int kvapp_node_entry(const struct kvapp_node *node, uint64_t index, struct kvapp_entry *ret_entry)
{
    if (node->core.raft == NULL || node->core.storage == NULL) {
        return KV_ERR_NOT_FOUND;
    }
    struct slice encoded;
    int err = storage_get(node->core.storage, index, &encoded);
    if (err != 0) {
        return err;
    }
    struct entry entry;
    size_t size = 0;
    CHECK(entry_decode(encoded, &entry, &size) == 0);
    const struct slice command = entry_command(entry.kind, entry.payload);
    *ret_entry = (struct kvapp_entry){
        .index = entry.index,
        .term = entry.term,
        .time_ms = entry.time_ms,
        .command = command.data,
        .command_size = command.size,
    };
    return 0;
}
