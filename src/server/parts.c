/*
 * The parts of a turn. A turn runs the table once, from top to bottom, and no part calls an earlier
 * one. The same table says when the next turn is due, and how a server stops. A row with a slot
 * stands for the features' parts in that slot.
 *
 *     receive    what disks and other servers have reported ─► Raft
 *     maintain   time, memory, disk space, members and operators
 *     propose    the writes and reads that have gathered ─► one proposal, one read index
 *     apply      committed entries ─► state machine ─► observers and replies
 *     use state  what needs the new state: snapshots, duties, reads
 *     expire     requests whose time is up
 *     resume     clients and servers that waited
 */
#include "base/amounts.h"
#include "cluster/admin/admin.h"
#include "cluster/apply/apply.h"
#include "cluster/cluster_clock.h"
#include "cluster/disk/disk_full.h"
#include "cluster/disk/small_disk.h"
#include "cluster/health/alarm.h"
#include "cluster/health/write_obstacle.h"
#include "cluster/members/leadership_transfer.h"
#include "cluster/members/membership.h"
#include "cluster/memory/eviction.h"
#include "cluster/memory/key_uses.h"
#include "cluster/node.h"
#include "cluster/own_facts.h"
#include "cluster/peers/peers.h"
#include "cluster/peers/replace_lost.h"
#include "cluster/propose/propose.h"
#include "cluster/propose/user_changes.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/raft_inputs/inputs.h"
#include "cluster/reads/reads.h"
#include "cluster/snapshots/catch_up.h"
#include "cluster/snapshots/compaction.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/waits/waits.h"
#include "cluster/witness/witness.h"
#include "cluster/writes/commit_stall.h"
#include "cluster/writes/pending_writes.h"
#include "cluster/writes/write_phases.h"
#include "server/connections/activity.h"
#include "server/connections/front.h"
#include "server/feature.h"
#include "server/protected_mode.h"
#include "server/server.h"

static void send_snapshots(struct kvapp_node *node)
{
    snapshot_sends_step(node, node->front->clients->counts.received_bytes);
}

static void tick(struct kvapp_node *node)
{
    if (inputs_time(node)) {
        inbound_expire(node);
    }
}

/* Disks and other servers work while this one applies entries. */
static void start_io(struct kvapp_node *node)
{
    step_flush(node);
    peers_flush(node->peers);
    io_submit(node->io);
}

static void apply(struct kvapp_node *node)
{
    const uint64_t begin_us = latency_begin(node->latency);
    state_machine_begin_turn(&node->machine);
    apply_committed(node);
    latency_end(node->latency, LATENCY_APPLY, begin_us);
}

/* A command that waits for memory may get it from a snapshot, or from what was deleted before. */
static bool is_busy(const struct kvapp_node *node)
{
    return kv_is_suspended(node->machine.kv) && !state_machine_awaits_memory(&node->machine);
}

static void take_snapshot(struct kvapp_node *node)
{
    if (is_busy(node)) {
        return;
    }
    if (!kv_is_suspended(node->machine.kv)) {
        state_digest_send(node);
    }
    const uint64_t begin_us = latency_begin(node->latency);
    snapshot_take(node);
    latency_end(node->latency, LATENCY_SNAPSHOT, begin_us);
}

static void free_deleted(struct kvapp_node *node)
{
    if (is_busy(node)) {
        return;
    }
    if (node->load->kv != NULL || kv_lazy_free_step(node->machine.kv, LAZY_FREE_NODES)) {
        defragment_step(node);
    } else {
        node->shared.more_work = true;
    }
}

static const struct part parts[] = {
    /* receive */
    {.step = inputs_stored},
    {.step = inbox_step},
    {.step = snapshot_receive_step},
    /* maintain */
    {.step = snapshot_compact},
    {.step = send_snapshots},
    {.step = compaction_step},
    {.step = discard_step},
    {.step = catch_up_step},
    {.step = tick},
    {.step = membership_log_level},
    {.step = cluster_clock_step},
    {.step = quarantine_step},
    {.step = dispute_step},
    {.step = apply_stall_check},
    {.step = protections_step},
    {.step = alarm_step},
    {.step = memory_step},
    {.step = small_disk_step},
    {.step = admission_step},
    {.step = admin_step, .is_drained = admin_is_drained},
    {.step = replace_lost_step},
    {.step = leadership_transfer_step, .is_drained = leadership_transfer_is_over},
    {.step = leadership_priority_step},
    {.step = disk_full_step},
    {.step = commit_stall_step},
    {.step = write_obstacle_step},
    /* propose */
    {.step = waits_step, .wake_us = waits_next_us},
    {.step = user_changes_step, .stop = user_changes_stop},
    {.step = eviction_step},
    {.slot = BEFORE_PROPOSAL},
    {.step = propose_batch, .wake_us = propose_expiry_us},
    {.step = reads_request_index},
    {.step = start_io, .wake_us = peers_next_us},
    /* apply */
    {.step = apply},
    {.step = write_phases_step},
    {.step = level_step},
    {.slot = AFTER_APPLY},
    {.step = memory_update_limit},
    {.step = key_uses_step},
    {.step = eviction_applied},
    /* use state */
    {.slot = BEFORE_SNAPSHOT},
    {.step = take_snapshot},
    {.slot = AFTER_SNAPSHOT},
    {.step = configured_settings_step},
    {.step = admin_reset_step},
    {.step = trust_step},
    {.step = trust_enforce_step},
    {.step = own_facts_step, .is_drained = own_facts_are_saved},
    {.step = activity_step, .wake_us = activity_next_us},
    {.slot = AFTER_ACTIVITY},
    {.step = free_deleted},
    {.slot = BEFORE_READS},
    {.step = starved_reads_step},
    {.step = reads_reply_ready},
    {.step = replay_step},
    {.slot = AFTER_READS},
    /* expire */
    {.step = pending_writes_expire, .is_drained = propose_is_drained, .stop = propose_stop},
    {.step = reads_expire, .is_drained = reads_none, .stop = reads_stop},
    {.step = forward_expire, .is_drained = forwards_none, .stop = forward_stop},
    {.is_drained = waits_is_drained, .stop = waits_stop}, /* Their commands have ended by now. */
    /* resume */
    {.step = protected_mode_step}, /* before the clients that have waited for the users */
    {.slot = RESUME_SERVERS},
    {.step = client_buffers_step, .wake_us = client_buffers_next_us},
    {.slot = RESUME_CLIENTS},
    {.step = front_resume, .wake_us = front_next_us, .is_drained = front_is_drained},
    {.step = inbound_resume},
    {.step = server_check_http_port},
    {.step = last_admin_step},
    {.step = readiness_step},
    {.step = peers_update},
};

/* A witness has no state (cluster/witness/witness.h). It has a table of its own, so that a new part
 * does not run there by default. */
static const struct part witness_parts[] = {
    /* receive */
    {.step = inputs_stored},
    {.step = inbox_step},
    {.step = snapshot_receive_step},
    /* maintain */
    {.step = send_snapshots},
    {.step = compaction_step},
    {.step = discard_step},
    {.step = tick},
    {.step = membership_log_level},
    {.step = cluster_clock_step},
    {.step = quarantine_step_witness},
    {.step = dispute_step_witness},
    {.step = protections_step},
    {.step = alarm_step},
    {.step = memory_step},
    {.step = small_disk_step},
    {.step = copies_step},
    {.step = admin_reset_step},
    {.step = trust_enforce_step},
    {.step = own_facts_step, .is_drained = own_facts_are_saved},
    {.step = scrub_step, .wake_us = scrub_next_us},
    {.step = log_scrub_step, .wake_us = log_scrub_next_us},
    {.step = admin_step, .is_drained = admin_is_drained},
    {.step = leadership_transfer_step, .is_drained = leadership_transfer_is_over},
    {.step = witness_hand_over_step},
    {.step = disk_full_step},
    {.step = level_step},
    {.step = replay_step_witness},
    {.slot = WITNESS_AFTER_STORE},
    /* Refuse all requests. Empty read batches tell the witness whether it has caught up. */
    {.step = propose_batch, .stop = propose_stop},
    {.step = reads_request_index},
    {.step = start_io, .wake_us = peers_next_us},
    {.step = reads_reply_ready},
    {.step = reads_expire, .stop = reads_stop},
    {.step = forward_expire, .stop = forward_stop}, /* for `kvapp reset-admin` */
    /* resume */
    {.slot = WITNESS_RESUME},
    {.step = client_buffers_step, .wake_us = client_buffers_next_us},
    {.step = front_resume, .wake_us = front_next_us, .is_drained = front_is_drained},
    {.step = inbound_resume},
    {.step = server_check_http_port},
    {.step = readiness_step},
    {.step = peers_update},
};

struct table {
    const struct part *parts;
    size_t count;
};

static const struct table of_data_member = {parts, sizeof parts / sizeof parts[0]};
static const struct table of_witness = {witness_parts,
                                        sizeof witness_parts / sizeof witness_parts[0]};

/* Inlined and unrolled, the loops of each turn call the functions directly, and skip the missing
 * ones. */
__attribute__((always_inline)) static inline void step_all(struct kvapp_node *node,
                                                           struct table table)
{
    /* A node that has failed may have a wrong state, so it must not answer reads from it. */
#pragma GCC unroll 80
    for (size_t i = 0; i < table.count; i++) {
        if (table.parts[i].slot != 0) {
            features_step(node, table.parts[i].slot);
        } else if (table.parts[i].step != NULL && node->shared.state != NODE_CLOSING) {
            table.parts[i].step(node);
        }
    }
}

__attribute__((always_inline)) static inline uint64_t first_wake_us(struct kvapp_node *node,
                                                                    struct table table)
{
    uint64_t wake_us = features_wake_us(node);
#pragma GCC unroll 80
    for (size_t i = 0; i < table.count; i++) {
        if (table.parts[i].wake_us != NULL) {
            wake_us = least(wake_us, table.parts[i].wake_us(node));
        }
    }
    return wake_us;
}

void parts_step(struct kvapp_node *node)
{
    if (node->config.is_witness) {
        step_all(node, of_witness);
    } else {
        step_all(node, of_data_member);
    }
}

uint64_t parts_wake_us(struct kvapp_node *node)
{
    return node->config.is_witness ? first_wake_us(node, of_witness)
                                   : first_wake_us(node, of_data_member);
}

bool parts_are_drained(const struct kvapp_node *node)
{
    const struct table table = node->config.is_witness ? of_witness : of_data_member;
    for (size_t i = 0; i < table.count; i++) {
        if (table.parts[i].is_drained != NULL && !table.parts[i].is_drained(node)) {
            return false;
        }
    }
    return features_are_drained(node);
}

void parts_stop(struct kvapp_node *node)
{
    const struct table table = node->config.is_witness ? of_witness : of_data_member;
    for (size_t i = 0; i < table.count; i++) {
        if (table.parts[i].slot != 0) {
            features_stop(node, table.parts[i].slot);
        } else if (table.parts[i].stop != NULL) {
            table.parts[i].stop(node);
        }
    }
}
