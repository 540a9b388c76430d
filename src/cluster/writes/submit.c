#include "cluster/interface/submit.h"

#include "cluster/disk/disk_full.h"
#include "cluster/feature.h"
#include "cluster/interface/receipts.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/reads/reads.h"
#include "cluster/requests/user_names.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/writes/commit_stall.h"
#include "cluster/writes/write_queue.h"
#include "store/encoding/command_row.h"
#include "wire/peer_frames/script_request.h"

struct front *front_of(const struct kvapp_node *node)
{
    return node->front;
}

void node_wake(struct kvapp_node *node)
{
    node->shared.more_work = true;
}

bool node_is_busy(const struct kvapp_node *node)
{
    return node->shared.waiting_bytes > memory_share(&node->memory, NODE_WAITING_MAX);
}

bool node_has_room(const struct kvapp_node *node)
{
    return node->shared.waiting_bytes <= memory_share(&node->memory, NODE_WAITING_MAX) / 2;
}

bool node_is_overloaded(const struct kvapp_node *node)
{
    return node->shared.waiting_bytes / 2 > memory_share(&node->memory, NODE_WAITING_MAX);
}

/* ---- commands ---- */

/* Chooses between this server and the leader. A follower answers reads itself, unless its state is
 * old. A witness cannot check permissions, so it forwards no request of a client. */
static bool must_forward(const struct request *request)
{
    const struct kvapp_node *node = request->caller->node;
    if (node_leads(node) || (node->config.is_witness && !request->caller->needs_no_login)) {
        return false;
    }
    if (!request->is_read) {
        return (request->tag & TAG_RECEIPT) == 0;
    }
    if (request->read_place == READ_AT_LEADER) {
        return member_is_reached(&node->shared, node->core.leader);
    }
    return request->read_place == READ_ANYWHERE && reads_kind(node, request->reads) != READ_STALE &&
           reads_need_leader(node);
}

uint64_t submit_user(struct kvapp_node *node, struct slice name)
{
    return user_names_add(node->user_names, name);
}

bool submit_has_route(const struct request *request)
{
    struct kvapp_node *node = request->caller->node;
    return !must_forward(request) || node->shared.callbacks->reaches_leader(node);
}

void submit_anywhere(struct request request, struct slice command)
{
    struct kvapp_node *node = request.caller->node;
    if (request.is_read && !node_leads(node) && reads_kind(node, request.reads) != READ_STALE) {
        request.reads = KVAPP_READS_LINEARIZABLE; /* Only the leader has a lease. */
    }
    request.fails_if_behind |= request.read_place != READ_HERE;
    request.is_forwarded = must_forward(&request);
    request.is_behind = request.is_forwarded && request.takes_stream && reads_need_leader(node);
    node->shared.more_work = true;
    if (!request.is_forwarded) {
        submit_here(&request, command);
    } else if (level_is_below_floor(node)) {
        request_fail(&request, KV_ERR_NO_LEADER, level_floor_sentence);
    } else if (!node->shared.callbacks->forward(
                   &request, command,
                   request.caller->needs_no_login ? NULL : node->shared.checked_users)) {
        request_fail(&request, KV_ERR_NO_LEADER, NULL);
    }
}

void submit_own(struct request request, const struct command *command)
{
    struct buf bytes = {0};
    command_encode(command, &bytes);
    request.started_us = io_now_us(request.caller->node->io);
    request.size = (uint32_t)bytes.size;
    request.is_read = !operation_is_write(command->operation);
    request_accept(&request);
    submit_anywhere(request, buf_slice(&bytes));
    buf_done(&bytes);
}

void submit_barrier(struct caller *caller, uint64_t id, bool fails_without_leader)
{
    const struct request request = {.caller = caller,
                                    .id = id,
                                    .reads = KVAPP_READS_LINEARIZABLE,
                                    .fails_without_leader = fails_without_leader};
    submit_own(request, &command_barrier);
}

/* ---- retries ---- */

static void set_deadline(struct retry *retry, const struct kvapp_node *node)
{
    const uint64_t now_ms = shared_now_ms(&node->shared);
    retry->deadline_ms =
        retry->patience_ms != 0 ? now_ms + retry->patience_ms : leader_deadline_ms(node, now_ms);
}

void retry_begin(struct retry *retry, const struct kvapp_node *node)
{
    set_deadline(retry, node);
    retry->due_ms = 0;
    retry->read_place = READ_ANYWHERE;
}

/* Whether a read must go to the leader since this server cannot answer it, or come back since the
 * leader cannot send so large a reply. */
static bool moves_read(struct retry *retry, const struct request *request, int status)
{
    const bool moves = request->read_place != READ_HERE &&
                       (request->is_forwarded ? status == KV_ERR_REPLY_TOO_LARGE
                                              : status == KV_ERR_NOT_LEADER &&
                                                    (request->needs_leader ||
                                                     reads_need_leader(request->caller->node)));
    if (moves) {
        retry->read_place = request->is_forwarded ? READ_HERE : READ_AT_LEADER;
    }
    return moves;
}

enum retry_verdict retry_after(struct retry *retry, const struct request *request, int status)
{
    const struct kvapp_node *node = request->caller->node;
    const uint64_t now_ms = shared_now_ms(&node->shared);
    /* A follower that is behind may catch up soon, unless its disk is full. */
    const bool is_behind = status == KV_ERR_NOT_LEADER && request->fails_if_behind &&
                           request->read_place == READ_HERE && reads_need_leader(node);
    if (is_behind && disk_full_drops_entries(node->disk_full)) {
        return RETRY_BEHIND;
    }
    const bool moves = moves_read(retry, request, status);
    /* With a term, the leader was lost with the command, perhaps after a long stall. */
    if (moves || (status == KV_ERR_NOT_LEADER && request->term != 0) ||
        (status == KV_ERR_NO_LEADER && retry->outlasts_outage)) {
        set_deadline(retry, node);
    }
    /* A server that has refused the command needs a moment. */
    retry->due_ms = moves ? 0 : now_ms + node->config.timing.heartbeat_ms;
    const bool is_unknown = status == KV_ERR_OUTCOME_UNKNOWN || status == KV_ERR_TIMEOUT;
    /* Such a write had no effect, and works once this server has caught up. */
    const bool needs_stream = status == KV_ERR_REPLY_TOO_LARGE && request->is_behind;
    const bool is_safe =
        retry_is_safe(status) || needs_stream || (retry->is_idempotent && is_unknown);
    /* A stall has lasted longer than an election already. */
    const bool is_stalled = status == KV_ERR_BUSY && !request->is_read && !retry->outlasts_stall &&
                            commit_stall_refuses(node);
    if (moves || (is_safe && now_ms < retry->deadline_ms && !is_stalled)) {
        return RETRY_AGAIN;
    }
    return is_behind ? RETRY_BEHIND : is_safe ? RETRY_TOO_LATE : RETRY_NEVER;
}

/* ---- snapshots ---- */

uint64_t submit_snapshot(struct kvapp_node *node)
{
    return snapshot_ask(node);
}

/* ---- the leader's queue ---- */

void submit_here(const struct request *request, struct slice command)
{
    struct caller *caller = request->caller;
    struct kvapp_node *node = caller->node;
    struct write_queue *queue = node->queue;
    if (request->is_read &&
        (request->reads == KVAPP_READS_STALE || caller->write_queued <= queue->writes_taken)) {
        reads_queue(caller->node, request, command);
        return;
    }
    if (request->is_script && !features_have_runner()) {
        request_fail(request, KV_ERR_REFUSED, "this server was built without scripts");
        return;
    }
    if (request->is_script && command.data[0] == SCRIPT_KILL) {
        features_kill_script(request, command);
        return;
    }
    if (request->is_script) {
        request_queue_put(&queue->scripts, request, command, caller->keeps_writes);
    } else {
        request_queue_put(&queue->writes, request, command, caller->keeps_writes);
        queue->writes_queued++;
    }
    if (!request->is_read && !caller->has_many_clients) {
        write_delay_add_client(&queue->delay, &caller->write_batch);
        caller->write_queued = queue->writes_queued;
    }
}

void write_queue_done(struct write_queue *queue)
{
    buf_done(&queue->writes.records);
    buf_done(&queue->scripts.records);
}
