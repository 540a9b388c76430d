/*
 * A connection that speaks Redis's protocol.
 *
 *     bytes ─► requests ─► pipeline batch ─► one command of the store
 *                            │ a request that needs no store is executed immediately
 *     bytes ◄─ one reply for each request, in order ◄─ the store's reply
 *
 * A connection executes one pipeline batch at a time. Requests that arrive meanwhile form the next
 * one. So replies are in order, and each request sees the effects of those before it. A whole
 * pipeline costs one log entry and one reply of the store. A read-only batch takes the normal read
 * path. If a batch has a write, its reads are in the log entry, too. If it has scripts, or
 * transactions mixed with other requests, the leader runs it and logs what it has changed.
 *
 * connection_requests.c fills the batch, submit.c sends it, and replies.c writes the replies. Each
 * separate concern, such as logins or subscriptions, is a set of hooks (hooks.h).
 */
#include "redis/connection.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "redis/contacts.h"
#include "redis/execute.h"
#include "redis/large_requests/large.h"
#include "redis/pubsub/large_publish.h"
#include "redis/request_job.h"
#include "wire/native_frames/frame_reader.h"

#include <stdlib.h>

enum {
    RECEIVED_MAX = 1024 * 1024, /* bytes to receive while a batch is executed */
    IDLE_CAPACITY = 16 * 1024,  /* bytes that the receive buffer of an idle connection may keep */
    BUSY_INPUT_MAX = 1024,      /* bytes that are decoded although the node is busy */
    RESERVE_FACTOR = 8,         /* see keep_bytes */
    /* Each turn checks the newest waits, and all short ones. The others are checked less often, so
     * that thousands of paused clients do not slow down the rest. */
    NEWEST_WAITS = 64,
    SHORT_WAIT_MS = 50,
    LONG_WAITS_CHECK_MS = 10,
};

static void open_state(struct client_connection *connection)
{
    struct front *front = connection->front;
    struct redis_connection *redis = memory_new(1, sizeof *redis);
    redis->connection = connection;
    list_init(&redis->waiting);
    list_init(&redis->ready);
    redis->version = 2;
    if (connection->console.is_active) {
        redis->version = 3;
        redis->database = connection->console.database;
        redis->may_span_slots = !front->shards->is_sharded; /* check-slots is for applications. */
        connection->wants_all_shards = true;
        connection->is_direct = false; /* `kvapp console` may have come to the direct port. */
        buf_print(&redis->name, "console");
    }
    redis->active_us = io_now_us(front->io);
    connection->state = redis;
    connection->caller.keeps_writes = true; /* in the batch */
    HOOKS_CALL(front, opened, connection)
}

static void close_state(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    list_remove(&redis->waiting);
    list_remove(&redis->ready);
    HOOKS_CALL(connection->front, closed, connection)
    redis->wait = NULL;
    redis_update_size(redis);
    resp_decoder_done(&redis->decoder);
    pipeline_batch_done(&redis->batch);
    buf_done(&redis->received);
    buf_done(&redis->name);
    buf_done(&redis->library);
    buf_done(&redis->library_version);
    buf_done(&redis->timeline.steps);
    free(redis);
}

/* ---- waiting ---- */

void redis_wait(struct client_connection *connection, const struct redis_wait *wait,
                uint64_t deadline_ms)
{
    struct redis_connection *redis = redis_of(connection);
    redis->wait = wait;
    redis->deadline_ms = deadline_ms;
    if (wait->is_over != NULL) {
        redis->waiting_since_ms = front_now_ms(connection->front);
        list_push(&connection->front->redis->waiting, &redis->waiting);
    }
}

enum redis_taken redis_delay(struct client_connection *connection, const struct redis_wait *wait,
                             uint64_t deadline_ms)
{
    if (pipeline_batch_is_empty(&redis_of(connection)->batch)) {
        redis_wait(connection, wait, deadline_ms);
    }
    return REDIS_NEXT_BATCH;
}

bool redis_wait_is_due(struct client_connection *connection)
{
    return connection->ended ||
           front_now_ms(connection->front) >= redis_of(connection)->deadline_ms;
}

void redis_end_delay(struct client_connection *connection)
{
    if (connection->ended) {
        connection_abort(connection); /* The request must not be executed so much later. */
    } else {
        redis_mark_ready(connection);
    }
}

void redis_answer_late(struct client_connection *connection)
{
    struct pipeline_batch *batch = &redis_of(connection)->batch;
    struct buf *text = &connection->front->redis->text;
    if (pipeline_batch_is_empty(batch)) {
        return; /* The request is still being taken, so the reply is in time. */
    }
    pipeline_batch_answer(batch, 0, buf_slice(text));
    pipeline_batch_tidy(batch);
    redis_clear_buffer(text);
    redis_reply_without_store(connection, 0);
    redis_mark_ready(connection);
}

/* Moves the waits that this turn checks to `checked`, in their order. */
static void take_due_waits(struct redis_server *server, uint64_t now_ms, struct list *checked)
{
    if (now_ms >= server->check_all_ms) {
        server->check_all_ms = now_ms + LONG_WAITS_CHECK_MS;
        list_move(checked, &server->waiting);
    }
    for (size_t count = 0; !list_empty(&server->waiting); count++) {
        struct list *last = server->waiting.prev;
        const struct redis_connection *redis = CONTAINER_OF(last, struct redis_connection, waiting);
        if (count >= NEWEST_WAITS && redis->waiting_since_ms + SHORT_WAIT_MS <= now_ms) {
            return;
        }
        list_move_node(checked->next, last); /* before the first one */
    }
}

static void end_waits(struct redis_server *server, uint64_t now_ms)
{
    struct list checked;
    list_init(&checked);
    take_due_waits(server, now_ms, &checked);
    for (struct list *at = list_pop(&checked); at != NULL; at = list_pop(&checked)) {
        struct redis_connection *redis = CONTAINER_OF(at, struct redis_connection, waiting);
        const struct redis_wait *wait = redis->wait;
        CHECK(wait != NULL);
        if (!connection_is_open(redis->connection)) {
            redis->wait = NULL;
        } else if (wait->is_over(redis->connection)) {
            redis->wait = NULL;
            wait->end(redis->connection);
        } else {
            list_push(&server->waiting, at);
        }
    }
}

static void on_result(struct client_connection *connection, const struct request *request,
                      const struct result *result)
{
    const struct redis_wait *wait = redis_of(connection)->wait;
    redis_of(connection)->wait = NULL;
    connection->caller.is_parked = false;
    wait->on_result(connection, request, result);
}

/* ---- stopping ---- */

bool redis_is_drained(const struct kvapp_node *node)
{
    const struct front *front = front_of(node);
    LIST_EACH (struct redis_connection, redis, &front->redis->waiting, waiting) {
        if (redis->wait->delays_stop) {
            return false;
        }
    }
    return list_empty(&front->redis->reply_streams);
}

void redis_stop(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    LIST_DRAIN (struct redis_connection, redis, &front->redis->waiting, waiting) {
        redis->wait = NULL;
        if (connection_is_open(redis->connection)) {
            redis_reply_without_store(redis->connection, KV_ERR_STOPPED);
        }
    }
}

/* ---- received bytes ---- */

/* Backpressure: the client does not read its replies, memory is critical, or the node holds too
 * many requests. In the last case, a few bytes are still decoded, because PING, INFO or CLIENT KILL
 * add nothing to the node's load. */
static bool must_pause(const struct client_connection *connection, size_t input_size)
{
    return connection_is_clogged(connection) ||
           memory_pressure(connection->front->memory) == PRESSURE_CRITICAL ||
           (node_is_busy(connection->front->node) &&
            (input_size > BUSY_INPUT_MAX || redis_of(connection)->batch.command_count > 0));
}

/* A client that does not read its replies costs nothing per turn. */
static void continue_later(struct client_connection *connection)
{
    if (connection->out.is_sending && connection_is_clogged(connection)) {
        connection->awaits_send = true;
        list_move_node(&connection->front->redis->clogged, &redis_of(connection)->ready);
    } else {
        redis_mark_ready(connection);
    }
}

/* Makes batches from the beginning of `bytes` until the store has one. Returns how many bytes it
 * used. */
static size_t execute_bytes(struct client_connection *connection, struct slice bytes)
{
    struct redis_connection *redis = redis_of(connection);
    size_t used = 0;
    while (redis->wait == NULL &&
           (!pipeline_batch_is_empty(&redis->batch) || (!redis->is_ending && used < bytes.size))) {
        if (must_pause(connection, bytes.size - used)) {
            continue_later(connection);
            break;
        }
        used += redis_fill_batch(connection, slice_after(bytes, used));
        if (pipeline_batch_is_empty(&redis->batch) || redis->wait != NULL) {
            break;
        }
        if (redis->batch.command_count == 0 || !node_is_busy(connection->front->node)) {
            redis_submit(connection);
        }
    }
    return used;
}

/* Removes decoded bytes from the receive buffer. If the rest is longer, that is postponed while
 * batches are executed: moving it for each batch of a long pipeline would take quadratic time. */
static void drop_decoded(struct redis_connection *redis)
{
    const bool is_executing =
        redis->wait != NULL && !redis->wait->is_uploading && redis->uploads == NULL;
    if (!is_executing || redis->decoded_size >= redis->received.size - redis->decoded_size) {
        buf_consume(&redis->received, redis->decoded_size);
        buf_shrink(&redis->received, IDLE_CAPACITY);
        if (redis->decoded_size > RESP_REQUEST_SIZE_MAX + redis->received.size) {
            /* The requests after a large one must not keep its memory while it is executed. */
            struct buf rest = {0};
            buf_append_slice(&rest, buf_slice(&redis->received));
            buf_move(&redis->received, &rest);
        }
        redis->decoded_size = 0;
    }
}

/* Keeps bytes that cannot be executed yet. If they end in a long argument, makes room for its rest,
 * because growing in steps would copy the request several times. A client gets room only in
 * proportion to what it has sent. */
static void keep_bytes(struct client_connection *connection, struct slice bytes)
{
    struct redis_connection *redis = redis_of(connection);
    const struct resp_decoder *decoder = &redis->decoder;
    const size_t end = decoder->from + decoder->argument_size + strlen("\r\n");
    const size_t kept = redis->received.size - redis->decoded_size;
    const size_t end_max = least((kept + bytes.size) * RESERVE_FACTOR, RESP_REQUEST_SIZE_MAX);
    if (decoder->in_argument && !decoder->discards && end <= end_max &&
        !connection->front->memory->is_tight) {
        (void)buf_reserve(&redis->received, minus(end, kept));
    }
    buf_append_slice(&redis->received, bytes);
}

/* Takes bytes from the client, or none, to continue with those received earlier. */
static void take_bytes(struct client_connection *connection, struct slice bytes)
{
    struct redis_connection *redis = redis_of(connection);
    /* The store has executed only a part of the batch. */
    const bool has_rest = redis->wait == NULL && !pipeline_batch_is_empty(&redis->batch);
    if (connection->closing || (redis->is_ending && !has_rest)) {
        return;
    }
    if (!view_is_serving(connection->front->node)) {
        if (has_rest) {
            redis_reply_without_store(connection, KV_ERR_STOPPED);
        }
        /* New requests are dropped, so their client must not wait for the end of the shutdown. */
        redis->is_ending = redis->is_ending || bytes.size > 0;
        if (redis->is_ending && redis->wait == NULL) {
            connection_end(connection);
        }
        return;
    }
    if (redis->received.size == 0) {
        size_t used = execute_bytes(connection, bytes);
        if (used < bytes.size) {
            keep_bytes(connection, slice_after(bytes, used));
        }
    } else {
        keep_bytes(connection, bytes);
        const size_t from = redis->decoded_size;
        redis->decoded_size += execute_bytes(
            connection, slice_of(redis->received.data + from, redis->received.size - from));
        drop_decoded(redis);
    }
    redis_update_size(redis);
    if (redis->is_ending && redis->wait == NULL) {
        connection_end(connection);
    }
}

void redis_mark_ready(struct client_connection *connection)
{
    list_move_node(&connection->front->redis->ready, &redis_of(connection)->ready);
}

void redis_resume(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    contacts_step(front);
    HOOKS_CALL(front, step, front)
    front->redis->gather_ms = 0;
    front->redis->local_bytes = 0;
    end_waits(front->redis, front_now_ms(front));
    struct list resumed;
    list_init(&resumed);
    list_move(&resumed, &front->redis->ready);
    LIST_DRAIN (struct redis_connection, redis, &resumed, ready) {
        struct client_connection *connection = redis->connection;
        take_bytes(connection, slice_of(NULL, 0));
        if (connection->ended || redis_of(connection)->is_ending) {
            connection_end(connection);
        }
    }
    if (front->redis->local_bytes > LOCAL_BYTES_PER_TURN && !list_empty(&front->redis->ready)) {
        list_push(&front->redis->ready, list_pop(&front->redis->ready)); /* Clients take turns. */
    }
}

void redis_update_size(struct redis_connection *redis)
{
    struct caller *caller = &redis->connection->caller;
    /* A large request has its own limit. It must not keep others waiting, nor its own parts. Nor
     * must a client that is blocked, which may last forever. */
    const struct pipeline_batch *batch = &redis->batch;
    const bool is_large =
        batch->commands.size > COMMAND_SIZE_MAX || batch->bytes.size > RESP_REQUEST_SIZE_MAX;
    const bool counts = redis->wait != NULL && !redis->wait->is_uploading &&
                        !redis->wait->is_blocked && !caller->is_parked;
    const size_t batch_size = is_large ? 0
                                       : batch->requests.size + batch->commands.size +
                                             batch->texts.size + batch->bytes.size;
    caller_count(caller, counts ? redis->received.size + batch_size : 0);
}

/* ---- the protocol, for src/server/connections ---- */

/* Redis is the last protocol that is tried. A request may also be a line of text, so any byte can
 * begin one. */
static bool begins_with(uint8_t)
{
    return true;
}

static void refuse(struct client_connection *connection, const char *sentence)
{
    buf_print(send_buffer_begin(&connection->out), "-ERR %s\r\n", sentence);
    connection_reply_end(connection);
    connection_end(connection);
}

/* Most libraries treat LOADING as a connection error. But redis-rb 4 tries the next Sentinel only
 * if it gets no reply. Unlike redis-cli, it sends AUTH in lowercase. */
static void turn_away(struct client_connection *connection, struct slice bytes,
                      const char *sentence)
{
    struct resp_request request;
    size_t size;
    redis_of(connection)->decoder.is_stranger = true;
    const bool may_seek_sentinel =
        resp_decode(&redis_of(connection)->decoder, bytes, &request, &size) == 0 &&
        request.count > 0 &&
        (argument_is(&request, 0, "sentinel") || slice_equal_string(request.arguments[0], "auth"));
    if (!may_seek_sentinel) {
        buf_print(send_buffer_begin(&connection->out), "-LOADING %s\r\n", sentence);
        connection_reply_end(connection);
    }
    connection_end(connection);
}

/* While earlier requests are executed, a connection receives only RECEIVED_MAX bytes; a client that
 * has to log in only what an idle connection may keep. */
static bool takes_more(const struct client_connection *connection)
{
    const struct redis_connection *redis = redis_of(connection);
    return redis->wait == NULL ||
           redis->received.size < (connection->must_log_in ? IDLE_CAPACITY : RECEIVED_MAX);
}

static bool is_done(const struct client_connection *connection)
{
    const struct redis_connection *redis = redis_of(connection);
    return redis->wait == NULL && list_empty(&redis->ready);
}

/* A busy node does not pause a client whose requests have all been answered. */
static int take(struct client_connection *connection, struct slice bytes)
{
    take_bytes(connection, bytes);
    const bool is_full =
        is_done(connection) ? connection_is_clogged(connection) : connection_is_full(connection);
    return !connection->ended && takes_more(connection) && !is_full ? 0 : FRAME_READER_PAUSE;
}

static void on_end(struct client_connection *connection)
{
    if (redis_of(connection)->relay != NULL) {
        connection->front->redis->relaying->on_end(connection);
    }
}

/* While a batch is executed, redis_update_size counts the received bytes. */
static size_t partial_size(const struct client_connection *connection)
{
    const struct redis_connection *redis = redis_of(connection);
    return redis->wait == NULL || redis->wait->is_uploading
               ? redis->received.size + large_publish_partial_size(redis)
               : 0;
}

static size_t memory(const struct client_connection *connection)
{
    const struct redis_connection *redis = redis_of(connection);
    const struct redis_uploads *uploads = redis->uploads;
    return redis->received.capacity + resp_decoder_memory(&redis->decoder) +
           pipeline_batch_memory(&redis->batch) +
           pipeline_batch_memory(&redis->transaction.queued) + redis->transaction.watched.size +
           redis->name.capacity + redis->library.capacity + redis->library_version.capacity +
           (uploads == NULL ? 0 : uploads->part.capacity + uploads->head.capacity) +
           (redis->pubsub == NULL ? 0 : redis->pubsub->held.capacity) +
           request_job_memory(redis->job) + large_publish_memory(redis) +
           large_replies_memory(connection) +
           (redis->relay == NULL ? 0 : connection->front->redis->relaying->memory(connection));
}

static void shrink(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    /* A closed connection lives until its upload's part is committed, but needs only that part. */
    if (!connection_is_open(connection) && redis->wait != NULL && redis->wait->is_uploading &&
        redis->wait->on_result != NULL) {
        buf_clear(&redis->received);
        pipeline_batch_clear(&redis->batch);
        pipeline_batch_clear(&redis->transaction.queued);
        watched_keys_clear(&redis->transaction.watched);
    }
    buf_shrink(&redis->received, 0);
    resp_decoder_shrink(&redis->decoder);
    pipeline_batch_shrink(&redis->batch);
    pipeline_batch_shrink(&redis->transaction.queued);
}

const struct protocol redis_protocol = {
    .name = "redis",
    .begins_with = begins_with,
    .reads_ahead = true,
    .too_many_error = "max number of clients reached", /* Libraries match the exact text. */
    .open = open_state,
    .close = close_state,
    .take = take,
    .refuse = refuse,
    .turn_away = turn_away,
    .reply = on_result,
    .sent = redis_mark_ready,
    .user_changed = login_redis_renew,
    .ended = on_end,
    .lost = on_end,
    .takes_more = takes_more,
    .is_done = is_done,
    .partial_size = partial_size,
    .memory = memory,
    .shrink = shrink,
    .write_metrics = redis_write_metrics,
    .put_panels = redis_put_panels,
    .put_commands = redis_put_commands,
    .count_commands = redis_count_commands,
};

extern const struct observer keyspace_events_observer, script_messages_observer, tracking_observer,
    watched_keys_observer, replication_observer;

void redis_server_init(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    struct redis_server *server = memory_new(1, sizeof *server);
    list_init(&server->waiting);
    list_init(&server->ready);
    list_init(&server->clogged);
    list_init(&server->absent_keys.owners);
    hooks_list(server->hook_sets);
    front->redis = server;
    contacts_init(front);
    HOOKS_CALL(front, init, front)
    port_add_protocol(front->clients, &redis_protocol);
    observe_entries(node, &keyspace_events_observer);
    observe_entries(node, &script_messages_observer);
    observe_entries(node, &tracking_observer);
    observe_entries(node, &watched_keys_observer);
    observe_entries(node, &replication_observer);
}

void redis_server_done(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    struct redis_server *server = front->redis;
    HOOKS_CALL(front, done, front)
    contacts_done(front);
    hash_table_done(&server->absent_keys.table);
    buf_done(&server->prepared);
    buf_done(&server->prepared_words);
    buf_done(&server->text);
    free(server);
}
