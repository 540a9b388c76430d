#include "redis/pubsub/large_publish.h"

#include "base/amounts.h"
#include "redis/state/message_limit.h"
#include "server/connections/front.h"

enum { SHOWN_SIZE = 64 }; /* bytes of the message in its stand-in */

struct large_publish {
    /* The message that is being received: */
    struct buf head; /* the request's bytes before it */
    struct message_parts parts;
    size_t size;
    size_t missing_size;
    struct buf error; /* the reply if it is discarded; else empty */
    bool is_pending;  /* It is complete, and its request has not been taken yet. */

    struct message_queue complete; /* `publication.position` is a message's number, from 1 */
    uint64_t count;
    uint64_t batched_count; /* Messages up to this one are not in an open transaction. */
};

/* ---- receiving ---- */

/* Puts the request's beginning and the stand-in before the received bytes, to be decoded again. */
static void end_message(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    struct large_publish *large = redis->large_publish;
    struct buf stand_in = {0};
    if (large->error.size == 0) {
        struct pubsub_message message = {.publication.position = ++large->count};
        message_parts_finish(&large->parts, &message);
        buf_append(&stand_in, message.publication.message.data, SHOWN_SIZE);
        message_queue_push(&large->complete, message);
        pubsub_message_unref(&message);
    }
    buf_print(&stand_in, "... (%zu more bytes)", large->size - stand_in.size);
    buf_print(&large->head, "$%zu\r\n", stand_in.size);
    buf_append_slice(&large->head, buf_slice(&stand_in));
    buf_append_slice(&large->head, buf_slice(&redis->received));
    buf_done(&stand_in);
    buf_move(&redis->received, &large->head);
    large->is_pending = true;
    redis_mark_ready(connection);
}

static bool has_bytes(struct client_connection *connection)
{
    return redis_of(connection)->received.size > 0 || connection->ended;
}

static void take_bytes(struct client_connection *connection);

static const struct redis_wait for_bytes = {
    .is_over = has_bytes, .end = take_bytes, .is_uploading = true};

static void take_bytes(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    struct large_publish *large = redis->large_publish;
    const struct publication part = {
        .message =
            slice_of(redis->received.data, least(redis->received.size, large->missing_size))};
    if (part.message.size == 0) {
        connection_abort(connection); /* The client has left in the middle. */
        return;
    }
    if (large->error.size == 0) {
        CHECK(message_parts_add(&large->parts, &part, PUBLISHED_SIZE_MAX));
    }
    large->missing_size -= part.message.size;
    buf_consume(&redis->received, part.message.size);
    if (large->missing_size == 0) {
        end_message(connection);
    } else {
        redis_wait(connection, &for_bytes, 0);
    }
    unfinished_update(connection);
    node_wake(connection->front->node);
}

bool large_publish_is_next(const struct client_connection *connection,
                           const struct resp_request *request)
{
    const struct command_row *row =
        request->count == 2 && redis_of(connection)->decoder.expected == 3
            ? redis_find(redis_index_of(connection->front), request)
            : NULL;
    return row != NULL && redis_publishes(row);
}

size_t large_publish_begin(struct client_connection *connection, const struct resp_request *request,
                           struct slice bytes)
{
    struct redis_connection *redis = redis_of(connection);
    if (redis->large_publish == NULL) {
        redis->large_publish = memory_new(1, sizeof *redis->large_publish);
    }
    struct large_publish *large = redis->large_publish;
    const struct resp_writer error = {.out = &large->error, .version = 2};
    const struct publication first = {.channel = request->arguments[1]};
    const size_t size_max = redis->decoder.size_max;
    large->size = redis->decoder.argument_size;
    large->missing_size = large->size;
    CHECK(large->size > SHOWN_SIZE);
    if (message_limit_check(first.channel.size, large->size, &error)) {
        if (large->complete.size + large->size <= size_max) {
            CHECK(message_parts_add(&large->parts, &first, PUBLISHED_SIZE_MAX));
        } else {
            resp_error(&error,
                       "OOM the messages of a request or transaction are limited to %zu bytes by "
                       "the free memory: publish fewer or smaller messages, or add memory",
                       size_max);
        }
    }
    buf_append(&large->head, bytes.data, redis->decoder.from);
    redis_wait(connection, &for_bytes, 0);
    node_wake(connection->front->node);
    return resp_decoder_leave(&redis->decoder);
}

/* ---- the request ---- */

bool large_publish_check(struct client_connection *connection, const struct resp_request *request,
                         const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(connection);
    const struct large_publish *large = redis->large_publish;
    if (large == NULL || !large->is_pending) {
        return message_limit_check(request->arguments[1].size, request->arguments[2].size, writer);
    }
    if (large->error.size > 0) {
        buf_append_slice(writer->out, buf_slice(&large->error));
        return false;
    }
    redis->request.form.number = (int64_t)large->count;
    return true;
}

void large_publish_taken(struct redis_connection *redis)
{
    struct large_publish *large = redis->large_publish;
    if (large == NULL) {
        return;
    }
    large->is_pending = false;
    buf_done(&large->error);
    if (redis->mode != REDIS_MODE_MULTI || pipeline_batch_is_empty(&redis->transaction.queued)) {
        large->batched_count = large->count;
    }
}

static void drop_up_to(struct large_publish *large, uint64_t number)
{
    struct pubsub_message oldest;
    while (message_queue_peek(&large->complete, &oldest) && oldest.publication.position <= number) {
        message_queue_pop(&large->complete);
    }
}

void large_publish_resolve(struct redis_connection *redis, struct pubsub_message *message)
{
    const uint64_t number =
        (uint64_t)(redis->is_executing_local ? redis->local_number : redis->request.form.number);
    if (number == 0) {
        return;
    }
    struct pubsub_message found;
    drop_up_to(redis->large_publish, number - 1);
    CHECK(message_queue_peek(&redis->large_publish->complete, &found));
    CHECK(found.publication.position == number);
    message->owner = found.owner;
    message->publication.channel = found.publication.channel;
    message->publication.message = found.publication.message;
}

void large_publish_answered(const struct redis_answered *answered)
{
    const struct redis_connection *redis = redis_of(answered->connection);
    if (redis->large_publish != NULL &&
        redis->batch.answered + answered->count == pipeline_batch_count(&redis->batch)) {
        drop_up_to(redis->large_publish, redis->large_publish->batched_count);
    }
}

/* ---- memory ---- */

size_t large_publish_partial_size(const struct redis_connection *redis)
{
    return redis->large_publish == NULL ? 0 : redis->large_publish->parts.bytes.size;
}

size_t large_publish_memory(const struct redis_connection *redis)
{
    const struct large_publish *large = redis->large_publish;
    return large == NULL ? 0
                         : large->head.capacity + large->parts.bytes.size + large->complete.size;
}

void large_publish_free(struct redis_connection *redis)
{
    struct large_publish *large = redis->large_publish;
    if (large != NULL) {
        buf_done(&large->head);
        buf_done(&large->error);
        message_parts_done(&large->parts);
        message_queue_done(&large->complete);
        free(large);
        redis->large_publish = NULL;
    }
}
