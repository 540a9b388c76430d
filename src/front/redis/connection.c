/*
 * A connection that speaks Redis's protocol.
 *
 *     bytes ─► requests ─► pipeline batch ─► one command of the store
 *                            │ a request that needs no store is executed at once
 *     bytes ◄─ one reply for each request, in order ◄─ the store's reply
 *
 * A connection executes one pipeline batch at a time. Requests that arrive meanwhile form the next
 * one. So replies are in order, and each request sees the effects of those before it. A whole
 * pipeline costs one log entry and one reply of the store. A batch that only reads is read like any
 * other read. If a batch has a write, its reads are in the log entry, too.
 *
 *                batch is sent                  store replies
 *     IDLE ──────────────────────► EXECUTING ────────────────► IDLE
 *       │ no leader              ▲    │ certainly not logged
 *       └──► WAITING_FOR_LEADER ─┘◄───┘
 *
 * A batch with an unknown outcome is never sent again: its requests get that error. The store
 * executes only the first part of a batch whose replies would be too large together, and the rest
 * goes into the next batch. If the store refuses a batch because the disk is full or a member is
 * too old, the requests are sent one by one, since some of them may still work. Only a transaction
 * is executed completely or not at all.
 */
#include "front/redis/connection.h"

#include "front/activity.h"
#include "front/front.h"
#include "node/node.h"
#include "peers/forward.h"
#include "wire/frame_reader.h"

#include "base/memory.h"
#include "front/redis/execute.h"
#include "front/redis/login.h"
#include "scripts/script.h"

#include <stdlib.h>

enum {
    RECEIVED_MAX = 1024 * 1024, /* bytes to receive while a batch is executed */
    IDLE_CAPACITY = 16 * 1024,  /* bytes that the receive buffer of an idle connection may keep */
    COMMAND_HEADER_SIZE = 4,    /* the size before each command of a batch */
};

STATIC_CHECK((int)FORWARDED_MAX >= (int)CLIENTS_MAX, "each client forwards one batch at a time");

static void open_state(struct client_connection *connection)
{
    struct kvapp_node *node = connection->node;
    struct redis_connection *redis = memory_new(1, sizeof *redis);
    redis->connection = connection;
    list_init(&redis->waiting);
    list_init(&redis->ready);
    list_init(&redis->monitor);
    redis->version = 2;
    redis->id = ++node->front->redis->connection_count;
    redis->opened_ms = shared_now_ms(&node->shared);
    hash_table_insert(&node->front->redis->ids, &redis->by_id, redis->id);
    connection->state = redis;
    connection->caller.keeps_writes = true; /* in the batch */
    login_reset(connection);
}

static void close_state(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    list_remove(&redis->waiting);
    list_remove(&redis->ready);
    hash_table_remove(&connection->node->front->redis->ids, &redis->by_id);
    monitor_end(redis);
    tracking_off(redis);
    pubsub_client_free(redis);
    login_close(connection);
    redis->state = REDIS_IDLE;
    redis_update_size(redis);
    resp_decoder_done(&redis->decoder);
    pipeline_batch_done(&redis->batch);
    pipeline_batch_done(&redis->queued);
    buf_done(&redis->arguments);
    buf_done(&redis->held_data);
    buf_done(&redis->received);
    buf_done(&redis->name);
    buf_done(&redis->library);
    buf_done(&redis->library_version);
    buf_done(&redis->watched);
    buf_done(&redis->timeline.steps);
    free(redis);
}

/* ---- sending a batch to the store ---- */

static enum kvapp_reads reads_of(const struct kvapp_node *node)
{
    bool leads = raft_role(node->core.raft) == RAFT_LEADER;
    return leads && node->options.reads == KVAPP_READS_LEASE ? KVAPP_READS_LEASE
                                                             : KVAPP_READS_LINEARIZABLE;
}

bool redis_sent_write(const struct redis_connection *redis)
{
    return script_is_request(redis->command) ||
           operation_is_write((enum operation)redis->command.data[0]);
}

/* Returns how long the command may wait for an element, as BLPOP does, or WAITS_NOT. */
static int64_t sent_timeout_ms(const struct redis_connection *redis)
{
    struct pending_reply first;
    memcpy(&first, redis->batch.replies.data, sizeof first);
    const bool may_wait = first.kind == REPLY_STORE && (first.form.row->flags & ROW_BLOCKING) != 0;
    return may_wait ? first.form.number : WAITS_NOT;
}

/* Whether the command must wait, or was refused, because this server did not know the present users
 * when it took the requests. */
static bool waits_for_users(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    if (!login_is_certain(connection)) {
        redis->waited_for_users = true;
        redis_wait_for_leader(connection);
        return true;
    }
    const bool is_refused = redis->waited_for_users && login_is_missing(connection);
    redis->waited_for_users = false;
    if (is_refused) {
        redis_reply_without_store(connection, KV_ERR_LOGIN);
        redis_mark_ready(connection);
    }
    return is_refused;
}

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

/* The same for everything that a request does. */
static void note_request(struct client_connection *connection, const struct request *request,
                         struct slice command)
{
    if (connection->node->options.audit == NULL && connection->front->activity == NULL) {
        return;
    }
    if (!script_is_request(command) || !script_has_parts(command)) {
        note_command(connection, request, command);
        return;
    }
    struct reader parts = reader_of(slice_of(command.data + 1, command.size - 1));
    while (parts.left > 0) {
        note_command(connection, request, reader_sized(&parts));
    }
}

/* Follower: whether the leader has to answer a read, since the state here is old. */
static bool must_ask_leader(const struct redis_connection *redis, const struct request *request)
{
    const struct kvapp_node *node = redis->connection->node;
    const bool is_late =
        redis->may_read == READ_AT_LEADER
            ? level_is_spoken_by(&node->shared, node->core.leader, LEVEL_FULL_DISKS)
            : reads_need_leader(node);
    return request->may_go_to_leader && is_late &&
           reads_kind(&node->reads, request->reads) != READ_STALE;
}

bool redis_reads_elsewhere(struct redis_connection *redis, int status)
{
    if (!redis->reads_at_leader && status == KV_ERR_NOT_LEADER &&
        reads_need_leader(redis->connection->node)) {
        redis->may_read = READ_AT_LEADER;
        return true;
    }
    if (redis->reads_at_leader && status == KV_ERR_REPLY_TOO_LARGE) {
        redis->may_read = READ_HERE;
        return true;
    }
    return false;
}

/* Submits the command, or forwards it to the leader. */
static void send_command(struct client_connection *connection)
{
    if (connection->limits != NULL && waits_for_users(connection)) {
        return;
    }
    struct kvapp_node *node = connection->node;
    struct redis_connection *redis = redis_of(connection);
    struct slice command = redis->command;
    struct request request = {
        .caller = &connection->caller,
        .timeline = &redis->timeline,
        .started_us = io_now_us(node->io),
        .size = (uint32_t)command.size,
        .reads = reads_of(node),
        .is_read = !redis_sent_write(redis),
        .is_script = script_is_request(command),
        .waits_for_outcome = true,
        .fails_without_leader = true,
        .has_large_reply = true,
    };
    const int64_t timeout_ms = sent_timeout_ms(redis);
    if (timeout_ms != WAITS_NOT) {
        redis->state = REDIS_EXECUTING;
        redis->deadline_ms = 0; /* The wait itself looks for a leader. */
        connection_accept(connection, &request);
        note_request(connection, &request, command);
        waits_add(&node->waits, &request, command, (uint64_t)timeout_ms);
        if (connection->ended) { /* The client had left before the command began. */
            waits_give_up(&node->waits, &connection->caller);
        }
        return;
    }
    const bool leads = raft_role(node->core.raft) == RAFT_LEADER;
    request.may_go_to_leader = request.is_read && redis->may_read != READ_HERE;
    const bool is_forwarded = !leads && (!request.is_read || must_ask_leader(redis, &request));
    redis->reads_at_leader = is_forwarded && request.is_read;
    if (is_forwarded && !forward_send(&request, command)) {
        redis_wait_for_leader(connection);
        return;
    }
    redis->state = REDIS_EXECUTING;
    connection_accept(connection, &request);
    note_request(connection, &request, command);
    if (!is_forwarded) {
        request_submit(&request, command);
    }
    node->shared.more_work = true;
}

/* Returns how many commands the first request that needs the store has. */
static uint32_t first_request_commands(const struct pipeline_batch *batch)
{
    uint32_t count = 0;
    struct pending_reply reply;
    for (size_t at = 0; count == 0 && at < batch->replies.size; at += sizeof reply) {
        memcpy(&reply, batch->replies.data + at, sizeof reply);
        count = pending_reply_commands(&reply);
    }
    return count;
}

bool redis_sent_several(const struct redis_connection *redis)
{
    return !redis->batch.is_transaction &&
           redis->command_count > first_request_commands(&redis->batch);
}

/* Makes one command of the batch, or of its first request alone. Its bytes stay in the batch. */
static void make_command(struct redis_connection *redis)
{
    const struct pipeline_batch *batch = &redis->batch;
    const bool is_alone = redis->sends_first_alone && !batch->is_transaction;
    redis->command_count = is_alone ? first_request_commands(batch) : batch->command_count;
    const struct slice commands = is_alone
                                      ? pipeline_batch_first_commands(batch, redis->command_count)
                                      : pipeline_batch_commands(batch);
    uint8_t *at = batch->commands.data + BATCH_HEADER_MAX;
    /* A guard works only within a command batch. */
    const bool is_guard = at[COMMAND_HEADER_SIZE] == OPERATION_GUARD;
    redis->is_command_batch = redis->command_count > 1 || is_guard;
    if (!redis->is_command_batch) {
        redis->command = slice_of(at + COMMAND_HEADER_SIZE, commands.size - COMMAND_HEADER_SIZE);
    } else if (batch->has_script) {
        at[-1] = batch->is_transaction ? SCRIPT_TRANSACTION : SCRIPT_PIPELINE;
        redis->command = slice_of(at - 1, commands.size + 1);
    } else {
        const bool has_write = is_alone ? pipeline_batch_has_write(commands) : batch->has_write;
        redis->command = command_encode_around(
            has_write ? OPERATION_BATCH : OPERATION_READ_BATCH,
            is_alone || batch->is_transaction ? 0 : OPTION_PARTLY, at, commands.size);
    }
}

static void submit_batch(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    if (redis->batch.command_count == 0) {
        redis_reply_without_store(connection, 0);
        return;
    }
    make_command(redis);
    redis->deadline_ms =
        leader_deadline_ms(&connection->node->core, shared_now_ms(&connection->node->shared));
    redis->retry_ms = 0;
    redis->may_read = READ_ANYWHERE;
    send_command(connection);
    redis_update_size(redis);
}

/* ---- waiting ---- */

void redis_wait_for_leader(struct client_connection *connection)
{
    redis_of(connection)->state = REDIS_WAITING_FOR_LEADER;
    list_push(&connection->node->front->redis->waiting, &redis_of(connection)->waiting);
}

/* Sends the batch again, or gives up at the deadline. */
static void retry_leader(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    uint64_t now_ms = shared_now_ms(&connection->node->shared);
    if (now_ms >= redis->deadline_ms) {
        list_remove(&redis->waiting);
        redis_reply_without_store(connection, KV_ERR_NO_LEADER);
        redis_mark_ready(connection);
    } else if (now_ms >= redis->retry_ms) {
        list_remove(&redis->waiting);
        send_command(connection);
    }
}

void redis_retry(struct kvapp_node *node)
{
    struct list checked;
    list_init(&checked);
    list_move(&checked, &node->front->redis->waiting);
    for (struct list *at = list_pop(&checked); at != NULL; at = list_pop(&checked)) {
        struct redis_connection *redis = CONTAINER_OF(at, struct redis_connection, waiting);
        list_push(&node->front->redis->waiting, at);
        switch (redis->state) {
        case REDIS_WAITING_FOR_LEADER:
            retry_leader(redis->connection);
            break;
        case REDIS_WAITING_TO_LOG_IN:
        case REDIS_WAITING_FOR_CHANGE:
            login_check_wait(redis->connection);
            break;
        case REDIS_WAITING_TO_REPLY:
            redis_reply_held(redis->connection);
            break;
        case REDIS_PAUSED:
            pause_check(redis->connection);
            break;
        case REDIS_SLEEPING:
            sleep_check(redis->connection);
            break;
        default:
            wait_check(redis->connection);
            break;
        }
    }
}

/* ---- stopping ---- */

bool redis_is_drained(const struct kvapp_node *node)
{
    const struct list *waiting = &node->front->redis->waiting;
    for (const struct list *at = waiting->next; at != waiting; at = at->next) {
        if (CONTAINER_OF(at, struct redis_connection, waiting)->state == REDIS_WAITING_FOR_LEADER) {
            return false;
        }
    }
    return true;
}

void redis_stop(struct kvapp_node *node)
{
    struct list *waiting = &node->front->redis->waiting;
    for (struct list *at = list_pop(waiting); at != NULL; at = list_pop(waiting)) {
        struct redis_connection *redis = CONTAINER_OF(at, struct redis_connection, waiting);
        if (redis->connection->stream != NULL && !redis->connection->closing) {
            redis_reply_without_store(redis->connection, KV_ERR_STOPPED);
        }
    }
}

/* ---- received bytes ---- */

/* Backpressure: the client does not read its replies, or the node holds too many requests. */
static bool must_pause(const struct client_connection *connection)
{
    return connection_is_clogged(connection) || node_is_busy(connection->node);
}

/* Makes batches from the beginning of `bytes` until the store has one. Returns how many bytes it
 * used. */
static size_t execute_bytes(struct client_connection *connection, struct slice bytes)
{
    struct redis_connection *redis = redis_of(connection);
    size_t used = 0;
    while (redis->state == REDIS_IDLE &&
           (redis->batch.replies.size > 0 || (!redis->is_ending && used < bytes.size))) {
        if (must_pause(connection)) {
            redis_mark_ready(connection);
            break;
        }
        used += redis_fill_batch(connection, slice_of(bytes.data + used, bytes.size - used));
        if (redis->batch.replies.size == 0) {
            break;
        }
        submit_batch(connection);
    }
    return used;
}

/* Takes bytes from the client, or none, to continue with those received earlier. */
static void take_bytes(struct client_connection *connection, struct slice bytes)
{
    struct redis_connection *redis = redis_of(connection);
    /* The store has executed only a part of the batch. */
    const bool has_rest = redis->state == REDIS_IDLE && redis->batch.replies.size > 0;
    if (connection->closing || (redis->is_ending && !has_rest)) {
        return;
    }
    if (connection->node->shared.state != NODE_SERVING) {
        if (has_rest) {
            redis_reply_without_store(connection, KV_ERR_STOPPED);
        }
        return;
    }
    if (redis->received.size == 0) {
        size_t used = execute_bytes(connection, bytes);
        if (used < bytes.size) {
            buf_append(&redis->received, bytes.data + used, bytes.size - used);
        }
    } else {
        buf_append_slice(&redis->received, bytes);
        size_t used = execute_bytes(connection, buf_slice(&redis->received));
        buf_consume(&redis->received, used);
        buf_shrink(&redis->received, IDLE_CAPACITY);
    }
    redis_update_size(redis);
    if (redis->is_ending && redis->state == REDIS_IDLE) {
        connection_end(connection);
    }
}

void redis_mark_ready(struct client_connection *connection)
{
    list_remove(&redis_of(connection)->ready);
    list_push(&connection->node->front->redis->ready, &redis_of(connection)->ready);
}

void redis_resume(struct kvapp_node *node)
{
    login_update(node);
    server_stats_step(node);
    client_limits_step(node);
    sentinel_step(node);
    tracking_step(node);
    pubsub_step(node);
    struct list resumed;
    list_init(&resumed);
    list_move(&resumed, &node->front->redis->ready);
    for (struct list *at = list_pop(&resumed); at != NULL; at = list_pop(&resumed)) {
        struct client_connection *connection =
            CONTAINER_OF(at, struct redis_connection, ready)->connection;
        take_bytes(connection, slice_of(NULL, 0));
        if (connection->ended || redis_of(connection)->is_ending) {
            connection_end(connection);
        }
    }
}

void redis_update_size(struct redis_connection *redis)
{
    struct kvapp_node *node = redis->connection->node;
    size_t size = redis->state == REDIS_IDLE ? 0
                                             : redis->received.size + redis->batch.commands.size +
                                                   redis->batch.requests.size;
    CHECK(node->shared.waiting_bytes >= redis->counted_size);
    node->shared.waiting_bytes += size - redis->counted_size;
    redis->counted_size = size;
}

/* ---- the protocol, for src/front ---- */

/* Redis is the last protocol that is tried. A request may also be a line of text, so any byte can
 * begin one. */
static bool begins_with(uint8_t byte)
{
    (void)byte;
    return true;
}

static void refuse(struct client_connection *connection, const char *sentence)
{
    buf_print(send_buffer_begin(&connection->out), "-ERR %s\r\n", sentence);
    connection_reply_end(connection);
    connection_end(connection);
}

/* While earlier requests are executed, a connection receives only RECEIVED_MAX bytes; a client that
 * has to log in only what an idle connection may keep. */
static bool takes_more(const struct client_connection *connection)
{
    const struct redis_connection *redis = redis_of(connection);
    return redis->state == REDIS_IDLE ||
           redis->received.size < (connection->must_log_in ? IDLE_CAPACITY : RECEIVED_MAX);
}

static int take(struct client_connection *connection, struct slice bytes)
{
    take_bytes(connection, bytes);
    bool continues =
        !connection->ended && takes_more(connection) && !connection_is_full(connection);
    return continues ? 0 : FRAME_READER_PAUSE;
}

static bool is_done(const struct client_connection *connection)
{
    const struct redis_connection *redis = redis_of(connection);
    return redis->state == REDIS_IDLE && list_empty(&redis->ready);
}

/* While a batch is executed, redis_update_size counts the received bytes. */
static size_t partial_size(const struct client_connection *connection)
{
    const struct redis_connection *redis = redis_of(connection);
    return redis->state == REDIS_IDLE ? redis->received.size : 0;
}

const struct protocol redis_protocol = {
    .begins_with = begins_with,
    .open = open_state,
    .close = close_state,
    .take = take,
    .refuse = refuse,
    .reply = redis_reply,
    .takes_more = takes_more,
    .is_done = is_done,
    .partial_size = partial_size,
    .write_metrics = redis_write_metrics,
    .put_commands = redis_put_commands,
};

void redis_server_init(struct kvapp_node *node)
{
    struct redis_server *server = memory_new(1, sizeof *server);
    list_init(&server->waiting);
    list_init(&server->ready);
    redis_index_init(&server->index);
    accounts_init(&server->accounts);
    command_stats_init(&server->command_stats);
    server_stats_init(&server->stats);
    kept_init(server);
    node->front->redis = server;
    node->front->logins = &native_logins;
    login_init(node);
    monitors_init(&server->monitors);
    tracking_init(node);
    pubsub_init(node);
    replicas_init(node);
    front_add_protocol(node->front, &redis_protocol);
}

void redis_server_done(struct kvapp_node *node)
{
    struct redis_server *server = node->front->redis;
    pubsub_done(node);
    monitors_done(&server->monitors);
    tracking_done(node);
    replicas_done(node);
    login_done(node);
    command_stats_done(&server->command_stats);
    server_stats_done(&server->stats);
    kept_done(&server->kept);
    slowlog_clear(&server->slowlog);
    accounts_done(&server->accounts);
    acl_log_clear(&server->acl_log);
    buf_done(&server->prepared);
    buf_done(&server->prepared_words);
    script_cache_clear(&server->script_cache);
    script_run_done(node);
    lua_interpreter_done(&server->interpreter);
    lua_interpreter_done(&server->compiler);
    buf_done(&server->text);
    hash_table_done(&server->ids);
    free(server);
}
