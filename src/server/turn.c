/*
 * The event loop. I/O completions only queue work, which the next turn performs: see parts.c.
 *
 *     STARTING ──opened──► SERVING ──stop──► DRAINING ──drained──► CLOSING ──all closed──► ENDED
 *         └───────────────────┴──── failure ────┴──────────────────►┘
 */
#include "base/amounts.h"
#include "cluster/admin/admin.h"
#include "cluster/log.h"
#include "cluster/members/leadership_transfer.h"
#include "cluster/members/membership.h"
#include "cluster/node.h"
#include "cluster/own_facts.h"
#include "cluster/peers/peers.h"
#include "cluster/propose/propose.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/raft_inputs/inputs.h"
#include "cluster/reads/reads.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/writes/write_queue.h"
#include "server/connections/front.h"
#include "server/feature.h"
#include "server/server.h"

enum {
    TOGETHER_US = 100, /* Requests that arrive within this time of each other share a turn. */
    DRAIN_MS = 1000,   /* how long open requests may take when the server stops */
    /* how long it may then take to send errors for requests that are still open */
    LAST_REPLIES_MS = 200,
};

/* ---- stopping ---- */

void server_close(struct kvapp_node *node)
{
    node->shared.state = NODE_CLOSING;
    if (state_machine_awaits_memory(&node->machine)) {
        snapshot_drop(node);
    }
    state_machine_end(&node->machine);
    if (node->ended_err == 0) {
        quarantine_stop(node->quarantine);
    }
    io_timer_cancel(node->io, &node->server->listen_again);
    io_listeners_close(node->io, &node->peers->listeners);
    if (node->core.raft != NULL) {
        parts_stop(node);
        admin_stop(node);
    }
    features_cancel(node);
    snapshot_stop(node);
    snapshot_receive_stop(node);
    front_close(node->front);
    features_close(node);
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
    parts_stop(node);
    front_flush(node->front);
    return false;
}

static bool is_closed(const struct kvapp_node *node)
{
    return node->core.storage == NULL && front_is_closed(node->front) &&
           list_empty(&node->peers->inbound) && peers_closed(node->peers) &&
           features_are_closed(node) && own_facts_are_closed(node->facts);
}

void kvapp_node_stop(struct kvapp_node *node)
{
    if (node->shared.state == NODE_STARTING) {
        node->shared.state = NODE_DRAINING;
    } else if (node->shared.state == NODE_SERVING) {
        log_flush(node->log, io_now_us(node->io));
        TRACE(&node->trace, TRACE_INFO, "stopping");
        node->shared.state = NODE_DRAINING;
        node->server->drain_until_us = io_now_us(node->io) + DRAIN_MS * 1000;
    }
    node->server->next_turn_us = 0;
    node->shared.more_work = true;
}

/* ---- the turn ---- */

/* Lets the io collect the clients that the next batch waits for: a turn for each of them would cost
 * more than the batch. Other requests would have to wait, too, so there must be none. */
static void expect_clients(struct kvapp_node *node)
{
    const struct write_delay *writes = &node->queue->delay;
    const struct read_delay *reads = &node->reads->delay;
    const uint64_t now_us = io_now_us(node->io);
    if (writes->expects_clients && now_us < writes->due_us && reads_none(node)) {
        io_expect(node->io, write_delay_missing_clients(writes), now_us + TOGETHER_US);
    } else if (reads->until_us != 0 && !reads->under_way && propose_is_drained(node)) {
        io_expect(node->io, read_delay_missing_clients(reads), now_us + TOGETHER_US);
    }
}

static void set_wake(struct kvapp_node *node)
{
    const bool paced = node->config.timing.paced && node->shared.state == NODE_SERVING;
    const uint64_t pace_us = (uint64_t)node->config.timing.event_loop_ms * 1000;
    uint64_t wake_us = paced ? node->server->next_turn_us : node->core.wake_ms * 1000;
    if (node->shared.state == NODE_DRAINING) {
        wake_us =
            least(wake_us, least(node->server->drain_until_us, leadership_transfer_wake_us(node)));
    }
    wake_us = least(wake_us, parts_wake_us(node));
    if (!paced) {
        /* Timers that expire within one period share a turn, unless requests wait for them. */
        wake_us += pace_us - 1;
        wake_us -= wake_us % pace_us;
        const uint64_t hedge_us = node->reads->delay.under_way ? node->core.wake_ms * 1000 : 0;
        const uint64_t until_us[] = {node->queue->delay.until_us, node->reads->delay.until_us,
                                     hedge_us};
        for (size_t i = 0; i < sizeof until_us / sizeof until_us[0]; i++) {
            wake_us = until_us[i] != 0 ? least(wake_us, until_us[i]) : wake_us;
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
    inputs_stored(node);
    step_flush(node);
    front_flush(node->front);
    peers_flush(node->peers);
    set_wake(node);
}

/* Clients wait while a server starts, unless its data directory stays empty for long. */
static void wait_for_cluster(struct kvapp_node *node)
{
    const bool was_waiting = view_waiting(node) != NULL;
    admission_wait_step(node);
    if (!was_waiting && view_waiting(node) != NULL) {
        front_start(node->front);
    }
}

void node_turn(struct kvapp_node *node)
{
    node->shared.more_work = false;
    log_step(node->log, io_now_us(node->io));
    if (node->shared.stopped_err != 0) {
        node_fail(node, node->shared.stopped_err, node->shared.stopped_by);
    }
    if (node->shared.state == NODE_DRAINING && node->core.raft == NULL) {
        server_close(node); /* The server was stopped before it began to serve. */
    }
    if (node->shared.state == NODE_STARTING) {
        wait_for_cluster(node);
    } else if (node->shared.state == NODE_SERVING || node->shared.state == NODE_DRAINING) {
        parts_step(node);
    }
    peers_flush(node->peers);
    front_flush(node->front);
    if (node->membership->removed && node->shared.state == NODE_SERVING) {
        membership_end(node);
        kvapp_node_stop(node); /* Open requests still get replies. */
    }
    if (node->shared.state == NODE_DRAINING &&
        (draining_timed_out(node) || parts_are_drained(node))) {
        server_close(node);
    }
    if (node->shared.state == NODE_SERVING || node->shared.state == NODE_DRAINING) {
        set_wake(node);
    }
    if (node->shared.state == NODE_CLOSING && is_closed(node)) {
        io_timer_cancel(node->io, &node->server->wake);
        node->shared.state = NODE_ENDED;
        if (node->ended_err == 0) {
            TRACE(&node->trace, TRACE_INFO, "stopped; all acknowledged writes are on disk");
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
    memory_account_use(&node->memory);
    step(node, wait_ms);
    memory_account_use(NULL);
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
