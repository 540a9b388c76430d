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
#include "redis/connection.h"

#include "cluster/peers/messages.h"
#include "redis/blocking_batch.h"
#include "redis/large_requests/large.h"
#include "server/connections/activity.h"
#include "server/connections/front.h"
#include "server/route.h"
#include "store/commands/check.h"
#include "store/encoding/reply_value.h"
#include "store/executor/continuation.h"
#include "wire/peer_frames/script_request.h"

STATIC_CHECK((int)FORWARDED_MAX >= (int)CLIENTS_MAX, "each client forwards one batch at a time");

static void send_batch(struct client_connection *connection);

bool redis_sent_write(const struct redis_connection *redis)
{
    return (redis->sent.command.traits & (TRAIT_WRITES | TRAIT_ON_FORK)) != 0;
}

/* ---- waiting for the rest of a pipeline ---- */

/*
 * Keeps a long pipeline in one batch. The kernel delivers a pipeline in chunks. If the first chunk
 * became a batch of its own, the others would wait for its reply, which costs a round trip between
 * servers, or two at a follower.
 *
 * So a long batch waits for the other chunks of this turn. If its bytes end within a request, the
 * client is still sending, and the batch waits up to GAP_MS for more. It waits again only if it has
 * grown meanwhile, so its size limits also bound the delay. Short batches never wait.
 */

enum {
    LONG_BATCH_COMMANDS = LIMIT(128, 4),
    GAP_MS = 3,
};

static void wake_at(struct redis_server *server, uint64_t deadline_ms)
{
    if (server->gather_ms == 0 || deadline_ms < server->gather_ms) {
        server->gather_ms = deadline_ms;
    }
}

static bool is_over(struct client_connection *connection)
{
    const struct redis_connection *redis = redis_of(connection);
    if (redis->received.size - redis->decoded_size > redis->gather_size ||
        redis_wait_is_due(connection)) {
        return true;
    }
    wake_at(connection->front->redis, redis->deadline_ms);
    return false;
}

void redis_gather(struct client_connection *connection, size_t partial_size)
{
    static const struct redis_wait wait = {
        .is_over = is_over, .end = redis_mark_ready, .delays_stop = true};
    struct front *front = connection->front;
    struct redis_connection *redis = redis_of(connection);
    /* In the timing modes for demonstrations, the next turn is a whole period away. */
    if (redis->batch.store_count < LONG_BATCH_COMMANDS || front->config->timing.paced) {
        return;
    }
    redis->gather_size = partial_size;
    redis_wait(connection, &wait, front_now_ms(front) + (partial_size > 0 ? GAP_MS : 0));
    wake_at(front->redis, redis->deadline_ms);
}

uint64_t redis_next_us(struct kvapp_node *node)
{
    const uint64_t gather_ms = front_of(node)->redis->gather_ms;
    return gather_ms == 0 ? UINT64_MAX : 1000 * gather_ms;
}

/* ---- waiting for a leader ---- */

/* The leader refuses a batch whose permissions were checked against outdated users. Such a batch is
 * retried as soon as this server has applied the change to the users. */
static bool may_try_again(struct client_connection *connection)
{
    const struct sent_batch *sent = &redis_of(connection)->sent;
    const uint64_t now_ms = front_now_ms(connection->front);
    return now_ms >= sent->retry.due_ms || now_ms >= sent->retry.deadline_ms ||
           sent->users_digest != connection->front->users->accounts.digest;
}

/* A busy leader gets one attempt after the deadline, so that the client learns its reason. */
static void try_again(struct client_connection *connection)
{
    const struct sent_batch *sent = &redis_of(connection)->sent;
    if (front_now_ms(connection->front) < sent->retry.deadline_ms || sent->was_refused) {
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
    /* Retry blocking commands one by one, so that each waits for as long as its client asked. */
    redis_of(connection)->sent.found_count = 0;
    redis_wait(connection, &wait, 0);
}

/* ---- the result ---- */

static const char moved_text[] = "MOVED";

void redis_redirect_blocked(struct client_connection *connection)
{
    const struct slice ids = waits_fixed_ids(&connection->caller);
    if (ids.size > 0) {
        (void)blocking_batch_set_ids(&redis_of(connection)->batch, ids);
    }
    waits_forbid(&connection->caller, slice_of_string(moved_text));
}

static bool is_redirected(const struct redis_connection *redis, const struct reply *reply)
{
    struct reader reader = reader_of(reply->data);
    struct reply_value error;
    return redis->batch.is_blocking && reply_is_error(reply) && reply_value_next(&reader, &error) &&
           slice_equal_string(error.bytes, moved_text);
}

static void on_result(struct client_connection *connection, const struct request *request,
                      const struct result *result)
{
    /* A follower may hear of a split from the leader's refusal before it has applied the split. */
    static const struct result behind_split = {
        .reply.status = KV_ERR_BUSY,
        .sentence = "the shard has split, and this server has not caught up yet",
    };
    struct redis_connection *redis = redis_of(connection);
    const int status =
        is_redirected(redis, &result->reply) ? KV_ERR_WRONG_SHARD : result->reply.status;
    const struct result *for_client = status == KV_ERR_WRONG_SHARD ? &behind_split : result;
    if (status == KV_ERR_CONNECTION) {
        connection_abort(connection); /* The client left while it waited: it gets no error. */
    }
    if (!connection_is_open(connection)) {
        continuation_drop(connection->front->loans, &result->reply);
        pipeline_batch_clear(&redis->batch);
    } else if ((status == KV_ERR_WRONG_SHARD || status == KV_ERR_UPLOAD_GONE ||
                ((redis->batch.traits & TRAIT_ALL_KEYS) != 0 && status == 0)) &&
               hooks_redirect_batch(connection)) {
        redis->sent.found_count = 0; /* The rest of the batch is sent again. */
    } else if (status != 0 &&
               retry_after(&redis->sent.retry, request, for_client->reply.status) == RETRY_AGAIN) {
        redis->sent.obstacle = view_outage(connection->front->node);
        redis->sent.was_refused =
            for_client->reply.status == KV_ERR_BUSY && redis->sent.obstacle == NULL;
        redis_wait_for_leader(connection);
    } else if ((status == KV_ERR_FULL || status == KV_ERR_REFUSED ||
                (status == KV_ERR_BUSY && view_of(connection->front->node).has_stalled)) &&
               redis->sent.command.is_shared) {
        /* On a full disk, reads and deletes still work, and in a stall reads do. If a command needs
         * a higher feature level than the cluster has, the other commands still work. The number
         * doubles with each refusal, since sending the whole rest after each request would take
         * quadratic time. */
        redis->sent.alone_count = 1 + redis->batch.answered;
    } else if (redis_sent_write(redis) || !redis_is_from_store(status) ||
               hooks_may_use_batch(connection)) {
        redis_reply(connection, request, for_client);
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
                         uint32_t part, struct slice command)
{
    const bool is_watched = connection->front->activity != NULL;
    const struct slice name = buf_slice(&redis_of(connection)->name);
    if (!script_is_request(command)) {
        audit_expect_write(connection, request, part, command);
        if (is_watched) {
            activity_note(connection, name, command);
        }
        return;
    }
    uint8_t database = 0;
    const struct slice keys = script_request_keys(command, &database);
    if (keys.size == 0 && connection->console.is_active) {
        audit_expect_key(connection, request, part, "script", database, slice_of(NULL, 0));
    }
    for (struct reader reader = reader_of(keys); reader.left > 0;) {
        audit_expect_key(connection, request, part, "script", database, reader_sized(&reader));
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
    if (connection->front->options->audit != NULL || connection->front->activity != NULL) {
        struct script_parts parts = script_parts_of(redis_of(connection)->sent.command.bytes);
        const bool is_whole = parts.single.size > 0;
        struct slice part;
        for (uint32_t place = 0; script_parts_next(&parts, &part); place++) {
            note_command(connection, request, is_whole ? AUDIT_WHOLE : place, part);
        }
    }
}

/* Whether the reply may be streamed. WATCH needs the revisions of all its keys immediately. */
static bool may_stream(const struct redis_connection *redis)
{
    const struct batch_command *command = &redis->sent.command;
    const bool may_be_watch = command->is_list && !command->is_shared && !redis_sent_write(redis);
    for (size_t i = redis->batch.answered; may_be_watch && i < command->end; i++) {
        if (pipeline_batch_requests(&redis->batch)[i].kind == REPLY_WATCH) {
            return false;
        }
    }
    return true;
}

static bool submit_to_shards(struct client_connection *connection, const struct request *request,
                             struct slice bytes)
{
    struct command command;
    if (command_decode(bytes, &command) != 0) {
        return false;
    }
    EACH_HOOK (connection->front, set, submit) {
        if ((*set)->submit(connection, request, &command, bytes)) {
            return true;
        }
    }
    return false;
}

/* Submits the batch's command, or what stands for it, or forwards that to the leader. */
static void send_command(struct client_connection *connection, struct slice command)
{
    struct front *front = connection->front;
    struct redis_connection *redis = redis_of(connection);
    struct request request = {
        .caller = &connection->caller,
        .user = redis_sent_write(redis) ? login_user(connection) : 0,
        .timeline = &redis->timeline,
        .started_us = io_now_us(front->io),
        .size = (uint32_t)command.size,
        .reads = front_reads(front),
        .is_read = !redis_sent_write(redis),
        .is_script = script_is_request(command),
        .waits_for_outcome = true,
        .waits_until_applied = (redis->batch.traits & TRAIT_APPLIED_HERE) != 0,
        .fails_without_leader = true,
        .has_large_reply = true,
        .takes_loans = true,
        .takes_stream = may_stream(redis),
    };
    uint64_t timeout_ms = (uint64_t)pipeline_batch_requests(&redis->batch)->form.number;
    const struct result *known =
        connection->is_guest ? front->redis->relaying->prepare(connection, &request, &timeout_ms)
                             : NULL;
    if (known != NULL) {
        on_result(connection, &request, known);
        return;
    }
    if (redis->batch.is_blocking && !redis->sent.command.is_shared) {
        redis->sent.retry.deadline_ms = 0; /* The wait itself looks for a leader. */
        accept_request(connection, &request);
        waits_add(&request, command, timeout_ms);
        if (connection->ended) { /* The client had left before the command began. */
            waits_give_up(&connection->caller);
        }
        return;
    }
    if (request.is_read && !command_needs_parts(command, redis->sent.command.count)) {
        request.read_place = redis->sent.retry.read_place;
    }
    if (!submit_has_route(&request)) {
        redis_wait_for_leader(connection);
        return;
    }
    accept_request(connection, &request);
    if (!front->shards->is_sharded || !submit_to_shards(connection, &request, command)) {
        submit_anywhere(request, command);
    }
}

/* Makes one attempt. If the batch is not sent and the connection does not wait, the batch has
 * changed, and is submitted anew. */
static void send_batch(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    redis->sent.users_digest = connection->front->users->accounts.digest;
    redis->sent.was_refused = false;
    if (!hooks_may_use_batch(connection)) {
        return;
    }
    if ((redis->batch.traits & TRAIT_RELAYED) != 0) {
        connection->front->redis->relaying->send(connection);
        return;
    }
    /* A blocked command has no log entry, so the store cannot report that its key has moved. */
    if (redis->sent.may_have_moved && redis->batch.is_blocking &&
        !blocking_batch_is_shared(redis)) {
        redis->sent.may_have_moved = false;
        if (hooks_redirect_batch(connection)) {
            return;
        }
    }
    const bool is_first_alone = redis->sent.alone_count > 0 ||
                                (redis->batch.is_blocking && !blocking_batch_is_shared(redis));
    redis->sent.command =
        pipeline_batch_command(&redis->batch, is_first_alone, connection->front->memory->is_cache);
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
    if (redis->batch.command_count == 0) {
        redis_reply_without_store(connection, 0);
        return;
    }
    retry_begin(&redis->sent.retry, connection->front->node);
    send_batch(connection);
}
