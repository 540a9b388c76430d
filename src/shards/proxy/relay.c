/*
 * Lets other shards execute a pipeline batch. Each request that would need the store becomes a job,
 * and the jobs take their replies in the order of the batch:
 *
 *     jobs ─► a round for each shard ─► replies ─► the batch, or straight to the client if large
 *       ▲                                  │ the keys have moved
 *       └──────────────────────────────────┘
 *
 * A shard that has refused one request for a key refuses all later ones, so another round keeps the
 * order of each key's requests.
 */
#include "shards/proxy/internal.h"
#include "shards/proxy/scope.h"

#include "base/memory.h"

#include <stdlib.h>

enum {
    COPIED_MAX = LIMIT(16 * 1024, 256), /* A larger reply does not go through the batch, */
    BATCH_SIZE_MAX = 4 * PIPELINE_BATCH_BYTES_MAX, /* nor does any if that has grown so large. */
    UNSENT_MAX = LIMIT(256 * 1024, 4096), /* The next reply waits until the client reads. */
    WHOLE_SIZE_MAX = 1024 * 1024 * 1024,  /* of replies that cannot be streamed */
};

static const struct redis_wait for_shards = {};
static const struct redis_wait for_element = {.is_blocked = true};

static struct job *jobs_of(const struct relay *relay, size_t *ret_count)
{
    *ret_count = relay->jobs.size / sizeof(struct job);
    return (struct job *)relay->jobs.data;
}

static bool is_running(const struct relay *relay)
{
    return !list_empty(&relay->running);
}

/* ---- life ---- */

struct relay *relay_of(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    if (redis->relay == NULL) {
        redis->relay = memory_new(1, sizeof *redis->relay);
        redis->relay->connection = connection;
        redis->relay->proxy = proxy_of(connection->front);
        list_init(&redis->relay->due);
        list_init(&redis->relay->running);
    }
    return redis->relay;
}

static void clear_jobs(struct relay *relay)
{
    size_t count;
    const struct job *jobs = jobs_of(relay, &count);
    for (size_t i = 0; i < count; i++) {
        division_free(jobs[i].division);
    }
    redis_clear_buffer(&relay->jobs);
    list_remove(&relay->running);
}

static void close_tunnels(struct relay *relay)
{
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        if (relay->tunnels[shard] != NULL) {
            tunnel_free(relay->tunnels[shard]);
        }
    }
}

void relay_free(struct relay *relay)
{
    redis_of(relay->connection)->relay = NULL;
    close_tunnels(relay);
    clear_jobs(relay);
    list_remove(&relay->due);
    resp_decoder_done(&relay->decoder);
    buf_done(&relay->jobs);
    buf_done(&relay->pushes);
    free(relay);
}

size_t relay_memory(const struct client_connection *connection)
{
    const struct relay *relay = redis_of(connection)->relay;
    size_t size =
        relay->jobs.capacity + relay->pushes.capacity + resp_decoder_memory(&relay->decoder);
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        size += relay->tunnels[shard] == NULL ? 0 : tunnel_memory(relay->tunnels[shard]);
    }
    size_t count;
    const struct job *jobs = jobs_of(relay, &count);
    for (size_t i = 0; i < count; i++) {
        size += division_memory(jobs[i].division);
    }
    return size;
}

void relay_mark_due(struct relay *relay)
{
    list_move_node(&relay->proxy->due_relays, &relay->due);
}

/* A blocked client that has left must take no element. */
void relay_on_end(struct client_connection *connection)
{
    struct relay *relay = redis_of(connection)->relay;
    if (!connection_is_open(connection) || redis_of(connection)->wait == &for_element) {
        close_tunnels(relay);
        relay->must_close = true;
        relay_mark_due(relay);
        node_wake(connection->front->node);
    }
}

bool relay_unblock(struct client_connection *connection, struct slice error)
{
    const struct relay *relay = redis_of(connection)->relay;
    for (unsigned shard = 0; shard < SHARDS_MAX && redis_of(connection)->wait == &for_element;
         shard++) {
        const struct tunnel *tunnel = relay->tunnels[shard];
        if (tunnel != NULL && tunnel->id != 0 && tunnel_is_busy(tunnel)) {
            proxy_send(relay->proxy->carriers[shard].link,
                       &(struct tunnel_message){
                           .tunnel = tunnel->id, .kind = TUNNEL_UNBLOCK, .bytes = error});
            return true;
        }
    }
    return false;
}

/* ---- sending ---- */

unsigned relay_scope(struct relay *relay, struct redis_request *record)
{
    if (record->scope != SCOPE_UNKNOWN &&
        (relay->deadline_ms == 0 || !scope_is_slot(record->scope))) {
        return record->scope;
    }
    /* The request is older than the first split, or the pins may have changed. */
    const struct front *front = relay->connection->front;
    const struct resp_request request =
        pipeline_batch_arguments(batch_of(relay), record, &relay->decoder);
    const unsigned scope = scope_of(front->shards, redis_find(redis_index_of(front), &request),
                                    &request, record->database);
    if (record->scope == SCOPE_UNKNOWN || scope_is_slot(scope)) {
        record->scope = (uint16_t)scope;
    }
    return record->scope;
}

static uint32_t context_of(const struct tunnel *tunnel, const struct redis_request *record)
{
    const struct redis_connection *redis = redis_of(tunnel->relay->connection);
    const struct tracking_client *tracking = redis->tracking;
    uint32_t context = (tunnel->shard == 0 ? record->database : 0) |
                       (redis->version >= 3 ? CONTEXT_RESP3 : 0) |
                       (redis->is_no_touch ? CONTEXT_NO_TOUCH : 0) |
                       (redis->connection->console.is_active ? CONTEXT_CONSOLE : 0);
    if (record->is_tracked && tracking != NULL) {
        context |= CONTEXT_TRACKED | (tracking->is_opt_in ? CONTEXT_OPT_IN : 0) |
                   (tracking->is_no_loop ? CONTEXT_NO_LOOP : 0);
    }
    return context;
}

struct buf *relay_add(struct tunnel *tunnel, const struct redis_request *record)
{
    const bool may_write = record->kind == REPLY_EXEC || redis_may_write(record->form.row);
    return tunnel_add(tunnel, context_of(tunnel, record), may_write);
}

/* The guest's server needs the text of a script that the client names by its digest. */
static void share_script(struct tunnel *tunnel, const struct redis_request *record)
{
    struct relay *relay = tunnel->relay;
    const struct slice digest =
        pipeline_batch_arguments(batch_of(relay), record, &relay->decoder).arguments[1];
    if (digest.size != SCRIPT_NAME_SIZE) {
        return;
    }
    for (size_t at = 0; at < tunnel->scripts.size; at += SCRIPT_NAME_SIZE) {
        if (memcmp(tunnel->scripts.data + at, digest.data, SCRIPT_NAME_SIZE) == 0) {
            return;
        }
    }
    buf_append_slice(&tunnel->scripts, digest);
}

void relay_add_whole(struct tunnel *tunnel, const struct redis_request *record)
{
    buf_append(relay_add(tunnel, record), batch_of(tunnel->relay)->bytes.data + record->at,
               record->text_size);
    if (redis_id(record->form.row) == REDIS_EVALSHA ||
        redis_id(record->form.row) == REDIS_EVALSHA_RO) {
        share_script(tunnel, record);
    }
}

static uint16_t send_whole(struct relay *relay, struct redis_request *record)
{
    const struct redis_connection *redis = redis_of(relay->connection);
    struct tunnel *tunnel =
        tunnel_to(relay, scope_shard(relay->connection->front->shards, relay_scope(relay, record)));
    if (record->kind == REPLY_WATCH) {
        if (tunnel->has_watch &&
            redis->transaction.relayed_watch != tunnel_watch_revision(tunnel->id)) {
            guest_order_put(&tunnel->preface, GUEST_UNWATCH, 0, 0);
        }
        tunnel->has_watch = true;
    }
    relay_add_whole(tunnel, record);
    return (uint16_t)(1U << tunnel->shard);
}

static void begin_round(struct relay *relay)
{
    size_t count;
    struct job *jobs = jobs_of(relay, &count);
    unsigned shards = 0;
    for (size_t i = 0; i < count; i++) {
        struct redis_request *record = record_at(relay, jobs[i].record);
        if (!jobs[i].is_done) {
            jobs[i].shards = jobs[i].division != NULL ? division_send(relay, jobs[i].division)
                                                      : send_whole(relay, record);
            shards |= jobs[i].shards;
        }
    }
    relay->next_job = 0;
    relay->retry_ms = 0;
    relay->has_moved = false;
    relay->has_replies &= !batch_of(relay)->is_blocking; /* A blocked command has had only MOVED. */
    if (shards == 0) {
        relay_mark_due(relay);
        node_wake(relay->connection->front->node);
    }
    for (; shards != 0; shards &= shards - 1) {
        tunnel_send(relay->tunnels[__builtin_ctz(shards)]);
    }
}

/* Only a request that a split has overtaken can be refused this late. */
static bool refuse(struct relay *relay, size_t index)
{
    struct redis_request *record = record_at(relay, index);
    struct buf error = {0};
    const struct resp_writer writer = {.out = &error, .version = 2};
    if ((record->traits & TRAIT_UPLOADS) != 0) {
        resp_error(&writer, "TRYAGAIN the key has moved to another shard during the request");
    } else if (record->kind == REPLY_EXEC || !scope_refuses(relay_scope(relay, record), &writer)) {
        return false;
    }
    redis_of(relay->connection)->transaction.has_failed_watch |= record->kind == REPLY_WATCH;
    pipeline_batch_answer(batch_of(relay), index, buf_slice(&error));
    buf_done(&error);
    return true;
}

static void make_jobs(struct relay *relay)
{
    struct pipeline_batch *batch = batch_of(relay);
    size_t offset = BATCH_HEADER_MAX + batch->answered_size;
    for (size_t i = batch->answered; i < pipeline_batch_count(batch);) {
        const struct redis_request *record = &pipeline_batch_requests(batch)[i];
        if (record->form.count > 0 && !refuse(relay, i)) {
            const bool is_whole = record->kind != REPLY_EXEC && record->scope <= SCOPE_ANY;
            const struct slice commands =
                slice_of(record->commands_size == 0 ? NULL : batch->commands.data + offset,
                         record->commands_size);
            const struct job job = {.record = (uint32_t)i,
                                    .division = is_whole ? NULL : division_new(relay, i, commands)};
            buf_append(&relay->jobs, &job, sizeof job);
        }
        offset += record->commands_size;
        i += 1 + record->queued_count;
    }
    pipeline_batch_drop_commands(batch);
}

void relay_send(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    struct relay *relay = relay_of(connection);
    redis_wait(connection, redis->batch.is_blocking ? &for_element : &for_shards, 0);
    if (connection->front->shards->directory == NULL) { /* The first split was cancelled. */
        connection_abort(connection);
        return;
    }
    if (redis->batch.is_blocking) {
        redis->timeline.waits_since_us = io_now_us(connection->front->io);
    }
    list_push(&relay->proxy->running_relays, &relay->running);
    relay->started_ms = front_now_ms(connection->front);
    relay->deadline_ms = 0;
    make_jobs(relay);
    if (connection->ended) {
        relay_on_end(connection);
    }
    if (!relay->must_close) {
        begin_round(relay);
    }
}

/* ---- replies ---- */

/* Whether the job's reply may go straight to the client, after all earlier ones. */
static bool is_first(const struct relay *relay, const struct job *job)
{
    return !relay->has_moved && !record_at(relay, job->record)->is_silent;
}

/* Sends a part of a reply. Until the last one, pushes and messages are held back. */
static void stream(struct relay *relay, const struct job *job, struct slice bytes, bool is_last)
{
    struct client_connection *connection = relay->connection;
    struct send_buffer *out = &connection->out;
    if (!relay->is_streaming) {
        if (batch_of(relay)->answered < job->record) {
            redis_reply_ready(connection, job->record);
        }
        (void)send_buffer_hold(out, send_buffer_begin(out)->size);
    }
    buf_append_slice(send_buffer_begin_ahead(out), bytes);
    send_buffer_end_ahead(out);
    relay->is_streaming = !is_last;
    if (is_last) {
        send_buffer_pass(out, SIZE_MAX);
    }
    connection_mark_dirty(connection);
}

static void answer(struct relay *relay, struct job *job, struct slice reply)
{
    struct pipeline_batch *batch = batch_of(relay);
    const bool is_large = reply.size > COPIED_MAX || (batch->bytes.size > BATCH_SIZE_MAX &&
                                                      reply.size > 0 && reply.data[0] != '-');
    if (relay->is_streaming || (is_large && is_first(relay, job))) {
        stream(relay, job, reply, true);
        reply.size = 0;
    }
    reply.size = is_large && record_at(relay, job->record)->is_silent ? 0 : reply.size;
    pipeline_batch_answer(batch, job->record, reply);
    record_at(relay, job->record)->is_relayed = true; /* even if it was translated for this shard */
    job->is_done = true;
}

/* `revision` is that of tunnel_watch_revision, or 0 if the WATCH has failed. */
static void note_watch(struct relay *relay, const struct redis_request *record, uint64_t revision)
{
    struct redis_transaction *transaction = &redis_of(relay->connection)->transaction;
    const struct resp_request request =
        pipeline_batch_arguments(batch_of(relay), record, &relay->decoder);
    transaction->has_failed_watch |= revision == 0;
    transaction->relayed_watch = revision;
    for (size_t i = 1; revision != 0 && i < request.count; i++) {
        if (!watched_keys_has(&transaction->watched, record->database, request.arguments[i])) {
            watched_keys_add(&transaction->watched, record->database, request.arguments[i],
                             revision);
        }
    }
}

/* A reply that must be kept whole is dropped if there is no memory for it. */
static void limit_kept(struct relay *relay, struct tunnel *tunnel)
{
    const size_t size = tunnel->replies.size + batch_of(relay)->bytes.size;
    const size_t unfinished_size = tunnel->replies.size - tunnel->finished_size;
    if (unfinished_size > REPLY_ROOM_MIN &&
        (size > WHOLE_SIZE_MAX ||
         unfinished_size > memory_reply_room(relay->connection->front->memory))) {
        tunnel->is_discarded = true;
        tunnel->replies.size = tunnel->finished_size;
    }
}

/* These take a job's replies, and return the tunnel for which it must wait, or NULL. */
static struct tunnel *take_whole(struct relay *relay, struct job *job)
{
    const struct redis_request *record = record_at(relay, job->record);
    struct tunnel *tunnel = relay->tunnels[__builtin_ctz(job->shards)];
    if (tunnel_ready_count(tunnel) == 0) {
        if (!is_first(relay, job)) {
            limit_kept(relay, tunnel);
        } else if (relay->is_streaming ||
                   tunnel->replies.size - tunnel->finished_size > COPIED_MAX) {
            stream(relay, job, tunnel_take_beginning(tunnel), false);
        }
        return tunnel;
    }
    const struct slice reply = tunnel_take_reply(tunnel);
    if (relay->is_streaming || !tunnel_is_moved(tunnel, reply)) {
        if (record->kind == REPLY_WATCH) {
            note_watch(relay, record, reply.data[0] == '-' ? 0 : tunnel->watch_revision);
        }
        answer(relay, job, reply);
    }
    return NULL;
}

static void finish_division(struct relay *relay, struct job *job)
{
    struct buf reply = {0};
    division_finish(relay, job->division, &reply);
    if (reply.size > 0) {
        answer(relay, job, buf_slice(&reply));
    }
    buf_done(&reply);
    division_free(job->division);
    job->division = NULL;
    job->is_done = true;
}

static struct tunnel *take_divided(struct relay *relay, struct job *job)
{
    for (; job->shards != 0; job->shards &= (uint16_t)(job->shards - 1)) {
        struct tunnel *tunnel = relay->tunnels[__builtin_ctz(job->shards)];
        if (!division_take(relay, job->division, tunnel)) {
            limit_kept(relay, tunnel);
            return tunnel;
        }
    }
    if (division_is_done(relay, job->division)) {
        finish_division(relay, job);
    }
    return NULL;
}

static void tidy_tunnels(struct relay *relay, const struct tunnel *awaited)
{
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        if (relay->tunnels[shard] != NULL) {
            tunnel_tidy(relay->tunnels[shard], relay->tunnels[shard] == awaited);
        }
    }
}

/* Returns whether all jobs have had their replies in this round. */
static bool take_replies(struct relay *relay)
{
    size_t count;
    struct job *jobs = jobs_of(relay, &count);
    const struct tunnel *awaited = NULL;
    for (; relay->next_job < count; relay->next_job++) {
        struct job *job = &jobs[relay->next_job];
        if (send_buffer_size_ahead(&relay->connection->out) > UNSENT_MAX) {
            relay_mark_due(relay); /* The end of the send causes a turn. */
            break;
        }
        if (!job->is_done) {
            awaited = job->division != NULL ? take_divided(relay, job) : take_whole(relay, job);
        }
        if (awaited != NULL) {
            break;
        }
        relay->has_moved |= !job->is_done;
    }
    tidy_tunnels(relay, awaited);
    return relay->next_job == count;
}

/* ---- the end of a round ---- */

static void give_up_moved(struct relay *relay)
{
    const struct slice error = slice_of_string("-TRYAGAIN the key is moving to another shard\r\n");
    size_t count;
    struct job *jobs = jobs_of(relay, &count);
    for (struct job *job = jobs; job < jobs + count; job++) {
        const struct redis_request *record = record_at(relay, job->record);
        if (job->division != NULL) {
            division_fail(job->division, error);
            finish_division(relay, job);
        } else if (!job->is_done) {
            redis_of(relay->connection)->transaction.has_failed_watch |=
                record->kind == REPLY_WATCH;
            answer(relay, job, error);
        }
    }
}

static void finish(struct relay *relay)
{
    struct client_connection *connection = relay->connection;
    struct redis_connection *redis = redis_of(connection);
    clear_jobs(relay);
    relay->has_replies = false;
    redis->wait = NULL;
    redis_reply_ready(connection, pipeline_batch_count(&redis->batch));
    redis_update_size(redis);
    if (redis->received.size > 0 || redis->is_ending || connection->ended) {
        redis_mark_ready(connection);
    }
}

/* The first MOVED arrives with the new directory, so the first retry needs no delay. */
static void end_round(struct relay *relay, uint64_t now_ms)
{
    const bool is_serving = view_is_serving(relay->connection->front->node);
    if (relay->has_moved && is_serving && relay->deadline_ms == 0) {
        relay->deadline_ms = now_ms + proxy_patience_ms(relay->proxy);
        begin_round(relay);
    } else if (relay->has_moved && is_serving &&
               (now_ms < relay->deadline_ms || batch_of(relay)->is_blocking)) {
        relay->retry_ms = now_ms + POLL_MS;
    } else {
        if (relay->has_moved) {
            give_up_moved(relay);
        }
        finish(relay);
    }
}

void relay_step(struct relay *relay)
{
    struct client_connection *connection = relay->connection;
    const uint64_t now_ms = front_now_ms(connection->front);
    if (relay->must_close) {
        connection_abort(connection);
        list_remove(&relay->due);
        clear_jobs(relay);
        return;
    }
    if (relay->retry_ms != 0 && !view_is_serving(connection->front->node)) {
        relay->retry_ms = 0;
    } else if (relay->retry_ms != 0 && now_ms >= relay->retry_ms) {
        begin_round(relay);
    }
    if (is_running(relay) && relay->retry_ms == 0 && take_replies(relay)) {
        end_round(relay, now_ms);
    }
    if (relay->retry_ms != 0) {
        relay_mark_due(relay);
        proxy_poll(relay->proxy);
    }
    if (!relay->has_replies && relay->pushes.size > 0) {
        mirrors_deliver(relay);
        tidy_tunnels(relay, NULL);
    }
}
