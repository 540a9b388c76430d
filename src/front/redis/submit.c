/*
 * Sends a pipeline batch to the store, and decides what its result means.
 *
 *                 the command is sent             the store replies
 *     batch ─────────────────────────► executing ───────────────────► replies.c
 *       │ no leader                  ▲     │ certainly not logged
 *       └──► waiting for a leader ───┘◄────┘
 *
 * A batch with an unknown outcome is never sent again: its requests get that error. The store
 * executes only the first part of a batch whose replies would be too large together, and the rest
 * is sent next. If the store refuses a batch because the disk is full or a member is too old, the
 * requests are sent one by one, since some of them may still work.
 */
#include "front/redis/connection.h"

#include "commands/call.h"
#include "front/activity.h"
#include "front/front.h"
#include "front/redis/large/large.h"
#include "node/node.h"
#include "scripts/script.h"

STATIC_CHECK((int)FORWARDED_MAX >= (int)CLIENTS_MAX, "each client forwards one batch at a time");

static void send_batch(struct client_connection *connection);

bool redis_sent_write(const struct redis_connection *redis)
{
    return (redis->sent.command.traits & (TRAIT_WRITES | TRAIT_SCRIPT)) != 0;
}

/* ---- waiting for a leader ---- */

static bool may_try_again(struct client_connection *connection)
{
    const struct sent_batch *sent = &redis_of(connection)->sent;
    const uint64_t now_ms = shared_now_ms(&connection->node->shared);
    return now_ms >= sent->retry_ms || now_ms >= sent->deadline_ms;
}

static void try_again(struct client_connection *connection)
{
    if (shared_now_ms(&connection->node->shared) < redis_of(connection)->sent.deadline_ms) {
        send_batch(connection);
    } else {
        redis_reply_without_store(connection, KV_ERR_NO_LEADER);
    }
    if (redis_of(connection)->wait == NULL) {
        redis_mark_ready(connection);
    }
}

void redis_wait_for_leader(struct client_connection *connection)
{
    static const struct redis_wait wait = {
        .is_over = may_try_again, .end = try_again, .delays_stop = true};
    redis_wait(connection, &wait, 0);
}

/* ---- the result ---- */

/* Whether a read that ended with this status has to be sent again, to the leader or to this server.
 */
static bool reads_elsewhere(struct redis_connection *redis, int status)
{
    struct sent_batch *sent = &redis->sent;
    if (!sent->reads_at_leader && status == KV_ERR_NOT_LEADER &&
        reads_need_leader(redis->connection->node)) {
        sent->may_read = READ_AT_LEADER;
        return true;
    }
    if (sent->reads_at_leader && status == KV_ERR_REPLY_TOO_LARGE) {
        sent->may_read = READ_HERE;
        return true;
    }
    return false;
}

/* Whether the command is sent again, since it was certainly not logged. */
static bool is_sent_again(struct client_connection *connection, const struct request *request,
                          int status)
{
    const struct kvapp_node *node = connection->node;
    struct sent_batch *sent = &redis_of(connection)->sent;
    const uint64_t now_ms = shared_now_ms(&node->shared);
    const bool moves = request->may_go_to_leader && reads_elsewhere(redis_of(connection), status);
    if (moves || (status == KV_ERR_NOT_LEADER && request->term != 0)) {
        /* This server was too far behind, or the leader was lost with the command, perhaps after a
         * long stall. */
        sent->deadline_ms = leader_deadline_ms(&node->core, now_ms);
    }
    /* A server that has refused the command needs a moment. */
    sent->retry_ms = moves ? 0 : now_ms + node->config.timing.heartbeat_ms;
    return moves ||
           (now_ms < sent->deadline_ms &&
            (status == KV_ERR_NOT_LEADER || status == KV_ERR_NO_LEADER || status == KV_ERR_BUSY));
}

static void on_result(struct client_connection *connection, const struct request *request,
                      const struct result *result)
{
    struct redis_connection *redis = redis_of(connection);
    const int status = result->reply.status;
    if (status == KV_ERR_CONNECTION) {
        connection_abort(connection); /* The client left while it waited: it gets no error. */
    }
    if (connection->stream == NULL || connection->closing) {
        pipeline_batch_clear(&redis->batch);
    } else if (status != 0 && is_sent_again(connection, request, status)) {
        redis_wait_for_leader(connection);
    } else if ((status == KV_ERR_FULL || status == KV_ERR_REFUSED) &&
               redis->sent.command.is_shared) {
        /* On a full disk, reads and deletes still work. If a command needs a higher feature level
         * than the cluster has, the other commands still work. The number doubles with each
         * refusal, since sending the whole rest after each request would take quadratic time. */
        redis->sent.alone_count = 1 + redis->batch.answered;
    } else if (redis_sent_write(redis) || !redis_is_from_store(status) ||
               features_may_use_batch(connection)) {
        redis_reply(connection, request, result);
    }
    redis_update_size(redis);
    if (redis->wait == NULL && (redis->received.size > 0 || redis->is_ending || connection->ended ||
                                !pipeline_batch_is_empty(&redis->batch))) {
        redis_mark_ready(connection);
    }
}

/* ---- sending ---- */

/* Lets the writes of a command be recorded when the request ends (--audit), and counts its keys if
 * somebody looks. Of a script, these are the keys that the client has named. */
static void note_command(struct client_connection *connection, const struct request *request,
                         struct slice command)
{
    const bool is_watched = connection->front->activity != NULL;
    const struct slice name = buf_slice(&redis_of(connection)->name);
    if (!script_is_request(command)) {
        audit_expect_write(connection, request, command);
        if (is_watched) {
            activity_note(connection, name, command);
        }
        return;
    }
    uint8_t database = 0;
    const struct slice keys = script_request_keys(command, &database);
    for (struct reader reader = reader_of(keys); reader.left > 0;) {
        audit_expect_key(connection, request, "script", database, reader_sized(&reader));
    }
    if (is_watched) {
        activity_note_script(connection, name, database, keys);
    }
}

/* The store has the request from now on. */
static void accept_request(struct client_connection *connection, const struct request *request)
{
    static const struct redis_wait executing = {.on_result = on_result};
    redis_wait(connection, &executing, 0);
    connection_accept(connection, request);
    if (connection->node->options.audit != NULL || connection->front->activity != NULL) {
        struct script_parts parts = script_parts_of(redis_of(connection)->sent.command.bytes);
        for (struct slice part; script_parts_next(&parts, &part);) {
            note_command(connection, request, part);
        }
    }
}

/* Follower: whether the leader has to answer a read, since the state here is old. */
static bool must_ask_leader(const struct redis_connection *redis, const struct request *request)
{
    const struct kvapp_node *node = redis->connection->node;
    const bool is_late =
        redis->sent.may_read == READ_AT_LEADER
            ? level_is_spoken_by(&node->shared, node->core.leader, LEVEL_FULL_DISKS)
            : reads_need_leader(node);
    return request->may_go_to_leader && is_late &&
           reads_kind(&node->reads, request->reads) != READ_STALE;
}

/* Submits the batch's command, or what stands for it, or forwards that to the leader. */
static void send_command(struct client_connection *connection, struct slice command)
{
    struct kvapp_node *node = connection->node;
    struct redis_connection *redis = redis_of(connection);
    const bool leads = raft_role(node->core.raft) == RAFT_LEADER;
    struct request request = {
        .caller = &connection->caller,
        .timeline = &redis->timeline,
        .started_us = io_now_us(node->io),
        .size = (uint32_t)command.size,
        .reads = leads && node->options.reads == KVAPP_READS_LEASE ? KVAPP_READS_LEASE
                                                                   : KVAPP_READS_LINEARIZABLE,
        .is_read = !redis_sent_write(redis),
        .is_script = script_is_request(command),
        .waits_for_outcome = true,
        .waits_until_applied = (redis->batch.traits & TRAIT_APPLIED_HERE) != 0,
        .fails_without_leader = true,
        .has_large_reply = true,
        .takes_loans = true,
    };
    const struct redis_request *first = pipeline_batch_requests(&redis->batch);
    if (first->kind == REPLY_STORE && (first->form.row->flags & ROW_BLOCKING) != 0 &&
        first->form.number != WAITS_NOT) {
        redis->sent.deadline_ms = 0; /* The wait itself looks for a leader. */
        accept_request(connection, &request);
        request = request_park(&request);
        waits_add(&node->waits, &request, command, (uint64_t)first->form.number);
        if (connection->ended) { /* The client had left before the command began. */
            waits_give_up(&node->waits, &connection->caller);
        }
        return;
    }
    request.may_go_to_leader = request.is_read && redis->sent.may_read != READ_HERE &&
                               !command_needs_parts(command, redis->sent.command.count);
    const bool is_forwarded = !leads && (!request.is_read || must_ask_leader(redis, &request));
    redis->sent.reads_at_leader = is_forwarded && request.is_read;
    if (is_forwarded && !node->shared.callbacks->forward(&request, command)) {
        redis_wait_for_leader(connection);
        return;
    }
    accept_request(connection, &request);
    if (!is_forwarded) {
        request_submit(&request, command);
    }
    node->shared.more_work = true;
}

/* Makes one attempt. If the batch is not sent and the connection does not wait, the batch has
 * changed, and is submitted anew. */
static void send_batch(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    if (!features_may_use_batch(connection)) {
        return;
    }
    const bool may_lend = connection->node->level.used >= LEVEL_LARGE_STRINGS;
    redis->sent.command =
        pipeline_batch_command(&redis->batch, redis->sent.alone_count > 0, may_lend);
    const struct slice command = large_command_needs_upload(connection)
                                     ? large_command_upload(connection)
                                     : redis->sent.command.bytes;
    if (command.size > 0) {
        send_command(connection, command);
    }
}

void redis_submit(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    const struct kvapp_node *node = connection->node;
    if (redis->batch.command_count == 0) {
        redis_reply_without_store(connection, 0);
        return;
    }
    redis->sent.deadline_ms = leader_deadline_ms(&node->core, shared_now_ms(&node->shared));
    redis->sent.retry_ms = 0;
    redis->sent.may_read = READ_ANYWHERE;
    send_batch(connection);
}
