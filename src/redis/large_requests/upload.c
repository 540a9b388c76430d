/*
 * Sends the parts of uploads to the leader, and drops uploads that are not needed any more.
 *
 * A connection has one part in flight. A larger window would need ordered retries, and one MiB per
 * commit leaves the log to other clients in between.
 */
#include "redis/large_requests/large.h"

#include "base/memory.h"
#include "server/connections/front.h"

#include <stdlib.h>

enum {
    /* A server with little memory may queue only few bytes. A part takes this fraction of them, so
     * that other writes have room. */
    PARTS_PER_SHARE = 4,
};

/* ---- parts ---- */

struct redis_uploads *upload_begin(struct client_connection *connection, size_t size)
{
    struct redis_connection *redis = redis_of(connection);
    if (redis->uploads == NULL) {
        redis->uploads = memory_new(1, sizeof *redis->uploads);
    }
    struct redis_uploads *uploads = redis->uploads;
    if (uploads->count == 0) {
        uploads->id = io_random(connection->front->io);
    }
    uploads->newest =
        (struct upload){.id = uploads->id, .number = uploads->count++, .size = (uint32_t)size};
    uploads->sent_size = 0;
    return uploads;
}

size_t upload_part_size(const struct client_connection *connection)
{
    const size_t chosen = redis_of(connection)->part_size;
    return chosen != 0 ? chosen
                       : memory_share(connection->front->memory, PARTS_PER_SHARE * VALUE_SIZE_MAX) /
                             PARTS_PER_SHARE;
}

static void send_part(struct client_connection *connection);

static bool is_retry_due(struct client_connection *connection)
{
    return front_now_ms(connection->front) >= redis_of(connection)->uploads->retry.due_ms;
}

static void on_result(struct client_connection *connection, const struct request *request,
                      const struct result *result)
{
    static const struct redis_wait for_leader = {
        .is_over = is_retry_due, .end = send_part, .is_uploading = true};
    static const struct result no_leader = {.reply.status = KV_ERR_NO_LEADER};
    const struct front *front = connection->front;
    struct redis_uploads *uploads = redis_of(connection)->uploads;
    const int status = result->reply.status;
    if (!connection_is_open(connection)) {
        return;
    }
    if (uploads->retry.deadline_ms == 0) {
        retry_begin(&uploads->retry, front->node);
    }
    const enum retry_verdict verdict =
        status == 0 ? RETRY_NEVER : retry_after(&uploads->retry, request, status);
    if (!view_is_serving(front->node)) {
        connection_abort(connection);
    } else if (verdict == RETRY_AGAIN) {
        redis_wait(connection, &for_leader, 0);
    } else {
        /* The command that would use the part was certainly not executed. */
        const bool lacks_leader = verdict == RETRY_TOO_LATE && status != KV_ERR_BUSY;
        uploads->on_done(connection, lacks_leader ? &no_leader : result);
    }
}

static void send_part(struct client_connection *connection)
{
    static const struct redis_wait for_store = {.on_result = on_result, .is_uploading = true};
    const struct slice part = buf_slice(&redis_of(connection)->uploads->part);
    const struct request request = {
        .caller = &connection->caller,
        .started_us = io_now_us(connection->front->io),
        .size = (uint32_t)part.size,
    };
    redis_wait(connection, &for_store, 0);
    connection_accept(connection, &request);
    if (view_is_serving(connection->front->node)) {
        submit_anywhere(request, part);
    } else {
        request_fail(&request, KV_ERR_NO_LEADER, NULL);
    }
}

void upload_take_part(struct client_connection *connection, struct slice bytes)
{
    struct redis_uploads *uploads = redis_of(connection)->uploads;
    const struct command part = upload_part(&uploads->newest, uploads->sent_size, bytes);
    buf_clear(&uploads->part);
    command_encode(&part, &uploads->part);
    uploads->sent_size += bytes.size;
}

void upload_send(struct client_connection *connection, part_done *on_done)
{
    struct redis_uploads *uploads = redis_of(connection)->uploads;
    uploads->has_parts = true;
    uploads->on_done = on_done;
    uploads->retry = (struct retry){.is_idempotent = true};
    send_part(connection);
}

/* ---- dropping ---- */

void uploads_drop(struct client_connection *connection)
{
    struct redis_uploads *uploads = redis_of(connection)->uploads;
    if (uploads->has_parts) {
        buf_put_u64(&connection->front->redis->dropped_uploads, uploads->id);
        node_wake(connection->front->node);
    }
    uploads->has_parts = false;
    uploads->count = 0;
}

/* There is one attempt. Uploads that stay expire by themselves. */
static void on_dropped(struct caller *, const struct request *, const struct result *)
{
}

static void step(struct front *front)
{
    struct redis_server *server = front->redis;
    struct reader ids = reader_of(buf_slice(&server->dropped_uploads));
    while (ids.left > 0 && view_is_serving(front->node)) {
        const struct command drop = command_drop_uploads(reader_u64(&ids));
        submit_own((struct request){.caller = &server->uploads_caller}, &drop);
    }
    buf_clear(&server->dropped_uploads);
}

static void end_uploads(struct client_connection *connection)
{
    struct redis_uploads *uploads = redis_of(connection)->uploads;
    if (uploads != NULL) {
        uploads_drop(connection);
        if (uploads->promised > 0) {
            connection->front->memory->promised -= uploads->promised;
            memory_note_freed(connection->front->memory, uploads->promised);
        }
        buf_done(&uploads->part);
        buf_done(&uploads->head);
        buf_done(&uploads->places);
        buf_done(&uploads->references);
        buf_done(&uploads->arguments);
        buf_done(&uploads->error);
        buf_done(&uploads->join);
        free(uploads);
        redis_of(connection)->uploads = NULL;
    }
}

/* Ends the uploads unless a request of the batch, or one that is queued, may still need them. */
static void after_replies(const struct redis_answered *answered)
{
    const struct redis_connection *redis = redis_of(answered->connection);
    if (redis->uploads == NULL) {
        return;
    }
    buf_clear(&redis->uploads->join);
    if (redis->batch.answered + answered->count == pipeline_batch_count(&redis->batch) &&
        (redis->transaction.queued.traits & TRAIT_UPLOADS) == 0) {
        end_uploads(answered->connection);
    }
}

/* ---- hooks ---- */

static bool watches(const struct redis_connection *redis)
{
    return redis->uploads != NULL;
}

static void init(struct front *front)
{
    caller_init(&front->redis->uploads_caller, front->node, on_dropped);
    front->redis->uploads_caller.has_many_clients = true;
}

static void done(struct front *front)
{
    caller_done(&front->redis->uploads_caller);
    buf_done(&front->redis->dropped_uploads);
}

const struct redis_hooks uploads_hooks = {
    .init = init,
    .step = step,
    .done = done,
    .closed = end_uploads,
    .watches = watches,
    .before = large_value_check,
    .taken = large_value_taken,
    .after_replies = after_replies,
};
