/*
 * The event loop. Completions of I/O only queue work. A turn does it, stage by stage: run_stages.
 *
 *     STARTING ──opened──► SERVING ──stop──► DRAINING ──drained──► CLOSING ──all closed──► ENDED
 *         └───────────────────┴──── failure ────┴──────────────────►┘
 */
#include "front/activity.h"
#include "front/etcd/etcd_front.h"
#include "front/front.h"
#include "front/redis/connection.h"
#include "node/node.h"
#include "peers/peers.h"
#include "peers/replace_lost.h"
#include "server/server.h"
#include "tree/tree_memory.h"

#include <stdio.h>

enum {
    TOGETHER_US = 50, /* Requests that arrive within this time of each other share a turn. */
    DRAIN_MS = 1000,  /* how long open requests may take when the server stops */
    /* how long it may then take to send errors for requests that are still open */
    LAST_REPLIES_MS = 200,
};

/* ---- stopping ---- */

/* Ends all open requests: they were not executed, or their outcome is unknown. */
static void end_requests(struct kvapp_node *node)
{
    pending_writes_lose_leadership(node, 0);
    orphaned_writes_expire(&node->orphaned_writes, UINT64_MAX);
    propose_stop(node);
    reads_stop(&node->reads);
    forward_stop(node);
    waits_stop(&node->waits);
    held_replies_release(&node->user_changes.held, UINT64_MAX);
    redis_stop(node);
    etcd_front_stop(node);
}

void server_close(struct kvapp_node *node)
{
    node->shared.state = NODE_CLOSING;
    state_machine_end(&node->machine);
    if (node->ended_err == 0) {
        quarantine_stop(&node->quarantine);
    }
    io_timer_cancel(node->io, &node->server->listen_again);
    io_listeners_close(node->io, &node->peers->listeners);
    io_listeners_close(node->io, &node->front->listeners);
    io_listeners_close(node->io, &node->front->etcd_listeners);
    if (node->core.raft != NULL) {
        end_requests(node);
        admin_stop(&node->admin);
    }
    snapshot_stop(&node->snapshot);
    snapshot_receive_stop(node);
    front_stop(node);
    peers_stop(node->peers);
    inbound_stop(node->peers);
    if (node->ended_err == KV_ERR_DIVERGED) {
        storage_mark_diverged(node->core.storage);
    } else if (node->ended_err == KV_ERR_OUTDATED && node->core.raft != NULL) {
        storage_mark_outdated(node->core.storage);
    }
    if (node->core.storage != NULL && !node->server->joining) {
        storage_close(node->core.storage);
    }
}

/* Returns true when the time for draining is up. The first time it only ends the open requests, and
 * gives their replies a moment to be sent. */
static bool draining_timed_out(struct kvapp_node *node)
{
    if (io_now_us(node->io) < node->server->drain_until_us) {
        return false;
    }
    if (node->server->drained_late || node->core.raft == NULL) {
        return true;
    }
    node->server->drained_late = true;
    node->server->drain_until_us = io_now_us(node->io) + LAST_REPLIES_MS * 1000;
    node->shared.more_work = true;
    end_requests(node);
    front_flush(node);
    return false;
}

static bool is_drained(struct kvapp_node *node)
{
    if (draining_timed_out(node)) {
        return true;
    }
    if (!leadership_transfer_is_over(&node->transfer) || !admin_none(&node->admin)) {
        return false;
    }
    if (!pending_writes_empty(&node->pending_writes) ||
        !orphaned_writes_none(&node->orphaned_writes) || !reads_none(&node->reads) ||
        !forwards_none(&node->peers->forwards) || !waits_is_drained(&node->waits) ||
        request_queue_size(&node->proposer.writes) > 0 ||
        request_queue_size(&node->proposer.scripts) > 0) {
        return false;
    }
    return redis_is_drained(node) && etcd_front_is_drained(node) && front_is_drained(node);
}

static bool is_closed(const struct kvapp_node *node)
{
    return node->core.storage == NULL && front_is_closed(node) &&
           list_empty(&node->peers->inbound) && peers_closed(node->peers);
}

void kvapp_node_stop(struct kvapp_node *node)
{
    if (node->shared.state == NODE_STARTING) {
        node->shared.state = NODE_DRAINING;
    } else if (node->shared.state == NODE_SERVING) {
        log_flush(&node->log, io_now_us(node->io));
        TRACE(&node->trace, TRACE_INFO, "stopping");
        node->shared.state = NODE_DRAINING;
        node->server->drain_until_us = io_now_us(node->io) + DRAIN_MS * 1000;
    }
    node->server->next_turn_us = 0;
    node->shared.more_work = true;
}

/* ---- the turn ---- */

static void use_state(struct kvapp_node *node)
{
    state_digest_send(&node->digest);
    backups_step(node);
    const uint64_t begin_us = latency_begin(&node->latency);
    snapshot_take(node);
    latency_end(&node->latency, LATENCY_SNAPSHOT, begin_us);
}

/* A command that waits for memory may get it from what was deleted before. */
static void free_deleted(struct kvapp_node *node)
{
    const bool is_busy =
        kv_is_suspended(node->machine.kv) && !state_machine_lacks_memory(&node->machine);
    if (is_busy) {
        return;
    }
    if (node->load.kv != NULL || kv_lazy_free_step(node->machine.kv, LAZY_FREE_NODES)) {
        defragment_step(node);
    } else {
        node->shared.more_work = true;
    }
}

static void run_stages(struct kvapp_node *node)
{
    step_stored(node);
    inbox_step(node);
    snapshot_receive_step(node);
    snapshot_compact(node);
    snapshot_sends_step(node);
    compaction_step(node);
    if (step_time(node)) {
        inbound_expire(node);
    }
    cluster_clock_step(&node->clock);
    quarantine_step(node);
    apply_stall_check(node);
    alarm_step(&node->alarms);
    client_memory_step(&node->clients);
    memory_limit_step(&node->memory);
    small_disk_step(node);
    admission_step(node);
    admin_step(node);
    replace_lost_step(node);
    leadership_transfer_step(node);
    disk_full_step(node);
    waits_step(&node->waits);
    user_changes_step(node);
    eviction_step(node);
    propose_batch(node);
    reads_request_index(node);
    backups_ask(node);
    step_flush(node);
    peers_flush(node->peers);
    io_submit(node->io); /* Disks and other servers work while this one applies entries. */
    const uint64_t begin_us = latency_begin(&node->latency);
    state_machine_begin_turn(&node->machine);
    apply_committed(node);
    latency_end(&node->latency, LATENCY_APPLY, begin_us);
    if (node->shared.state == NODE_CLOSING) {
        return; /* The node has failed, perhaps because its state is wrong, so it must not answer
                   reads from it. */
    }
    write_phases_step(&node->write_phases);
    level_step(&node->level);
    key_uses_step(node);
    eviction_applied(node);
    if (!kv_is_suspended(node->machine.kv)) {
        use_state(node);
    }
    etcd_duties_step(node);
    configured_settings_step(node);
    activity_step(node);
    free_deleted(node);
    starved_reads_step(node);
    reads_reply_ready(node);
    replay_step(node);
    pending_writes_expire(node);
    reads_expire(node);
    forward_expire(node);
    client_buffers_step(node->front);
    redis_resume(node);
    etcd_front_step(node);
    front_resume(node);
    inbound_resume(node);
    if (node->membership.has_changed) {
        server_check_http_port(node);
    }
    peers_update(node);
}

/* Returns when a leader has to log that the next key expires. */
static uint64_t expiry_wake_us(struct kvapp_node *node)
{
    if (node->core.raft == NULL || raft_role(node->core.raft) != RAFT_LEADER ||
        node->proposer.purge_index > kv_applied_index(node->machine.kv)) {
        return UINT64_MAX;
    }
    const uint64_t first_us = disk_full_expiry_us(&node->disk_full);
    uint64_t expires_ms = kv_next_expiry(node->machine.kv);
    uint64_t time_ms = cluster_clock_now_ms(&node->clock);
    uint64_t left_ms = expires_ms > time_ms ? expires_ms - time_ms : 1;
    const uint64_t wake_us =
        left_ms > 1000 * 1000 ? UINT64_MAX : io_now_us(node->io) + 1000 * left_ms;
    return wake_us > first_us ? wake_us : first_us;
}

/* Lets the io collect the clients that return for the next write batch: a turn for each of them
 * would cost more than the batch. Reads would have to wait, too, so there must be none. */
static void expect_clients(struct kvapp_node *node)
{
    const struct write_delay *delay = &node->proposer.delay;
    const uint64_t now_us = io_now_us(node->io);
    if (delay->expects_clients && now_us < delay->due_us && reads_none(&node->reads)) {
        io_expect(node->io, write_delay_missing_clients(delay), now_us + TOGETHER_US);
    }
}

static uint64_t earlier(uint64_t one, uint64_t other)
{
    return one < other ? one : other;
}

static void set_wake(struct kvapp_node *node)
{
    const bool paced = node->config.timing.paced && node->shared.state == NODE_SERVING;
    const uint64_t pace_us = (uint64_t)node->config.timing.event_loop_ms * 1000;
    uint64_t wake_us = paced ? node->server->next_turn_us : node->core.wake_ms * 1000;
    if (node->shared.state == NODE_DRAINING) {
        wake_us = earlier(wake_us, earlier(node->server->drain_until_us,
                                           leadership_transfer_wake_us(&node->transfer)));
    }
    for (size_t i = 0; i < node->peers->outbound_count; i++) {
        if (node->peers->outbounds[i].id == 0) {
            continue;
        }
        wake_us = earlier(wake_us, send_buffer_next_us(&node->peers->outbounds[i].out));
    }
    wake_us = earlier(earlier(wake_us, front_next_us(node)), waits_next_us(&node->waits));
    wake_us = earlier(wake_us, etcd_front_next_us(node));
    if (!paced) {
        wake_us = earlier(wake_us, earlier(expiry_wake_us(node), node->etcd_duties.wake_us));
        /* Timers that expire within one period share a turn. */
        wake_us += pace_us - 1;
        wake_us -= wake_us % pace_us;
        const uint64_t until_us[] = {node->proposer.delay.until_us, node->reads.delay.until_us};
        for (size_t i = 0; i < 2; i++) {
            wake_us = until_us[i] != 0 ? earlier(wake_us, until_us[i]) : wake_us;
        }
        expect_clients(node);
    }
    io_timer_set(node->io, &node->server->wake, wake_us);
}

/*
 * The timing modes for demonstrations run one turn a period. Two things do not wait for it: reports
 * that the disk has stored something, and delayed messages that may be sent.
 */
static void between_turns(struct kvapp_node *node)
{
    step_stored(node);
    step_flush(node);
    front_flush(node);
    peers_flush(node->peers);
    set_wake(node);
}

void node_turn(struct kvapp_node *node)
{
    node->shared.more_work = false;
    log_step(&node->log, io_now_us(node->io));
    if (node->shared.stopped_err != 0) {
        node_fail(node, node->shared.stopped_err, node->shared.stopped_by);
    }
    if (node->shared.state == NODE_DRAINING && node->core.raft == NULL) {
        server_close(node); /* The server was stopped before it began to serve. */
    }
    if (node->shared.state == NODE_SERVING || node->shared.state == NODE_DRAINING) {
        run_stages(node);
    }
    peers_flush(node->peers);
    front_flush(node);
    if (node->membership.removed && node->shared.state == NODE_SERVING) {
        membership_end(node);
        kvapp_node_stop(node); /* Open requests still get replies. */
    }
    if (node->shared.state == NODE_DRAINING && is_drained(node)) {
        server_close(node);
    }
    if (node->shared.state == NODE_SERVING || node->shared.state == NODE_DRAINING) {
        set_wake(node);
    }
    if (node->shared.state == NODE_CLOSING && is_closed(node)) {
        io_timer_cancel(node->io, &node->server->wake);
        node->shared.state = NODE_ENDED;
        if (node->ended_err == 0) {
            TRACE(&node->trace, TRACE_INFO, "stopped; everything acknowledged is on the disk");
        }
    }
}

/*
 * Waits for completions. If this process was paused, messages may have arrived after the sockets
 * were read. So after a pause it reads them again before Raft learns the time; otherwise the server
 * would mistake its own pause for a silent leader.
 */
static int wait_until(struct kvapp_node *node, uint64_t deadline_us)
{
    int err = io_run(node->io, deadline_us);
    if (err == 0 && node->core.raft != NULL &&
        shared_now_ms(&node->shared) >= node->core.wake_ms + node->config.timing.heartbeat_ms) {
        err = io_run(node->io, 0);
    }
    return err;
}

/* Waits, and then runs a turn, unless it is too early for that. */
static void step(struct kvapp_node *node, uint32_t wait_ms)
{
    const bool paced = node->config.timing.paced && node->shared.state == NODE_SERVING;
    uint64_t deadline_us = UINT64_MAX;
    if (node->shared.more_work && !paced) {
        deadline_us = 0;
    } else if (wait_ms != UINT32_MAX) {
        deadline_us = io_now_us(node->io) + (uint64_t)wait_ms * 1000;
    }
    int err = wait_until(node, deadline_us);
    CHECK(err == 0);
    if (paced && io_now_us(node->io) < node->server->next_turn_us &&
        node->shared.state == NODE_SERVING && node->shared.stopped_err == 0) {
        between_turns(node);
        return;
    }
    node->server->next_turn_us =
        io_now_us(node->io) + (uint64_t)node->config.timing.event_loop_ms * 1000;
    node_turn(node);
    if (node->shared.state == NODE_ENDED && !node->server->signal_started) {
        io_settle(node->io); /* The thread that created the node may free it now. */
    }
}

int kvapp_node_step(struct kvapp_node *node, uint32_t wait_ms)
{
    CHECK(!node->server->in_step);
    if (node->shared.state == NODE_ENDED) {
        return node->ended_err != 0 ? node->ended_err : KV_ERR_STOPPED;
    }
    node->server->in_step = true;
    memory_reserve_use(&node->machine.reserve);
    tree_memory_count(&node->memory.trees);
    memory_count(&node->clients.allocated);
    step(node, wait_ms);
    memory_count(NULL);
    tree_memory_count(NULL);
    memory_reserve_use(NULL);
    node->server->in_step = false;
    return 0;
}

int kvapp_node_run(struct kvapp_node *node)
{
    int err = 0;
    while (err == 0) {
        err = kvapp_node_step(node, UINT32_MAX);
    }
    return err == KV_ERR_STOPPED ? 0 : err;
}
