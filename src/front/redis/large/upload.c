/* Sends the parts of uploads to the leader, and drops uploads that are not needed any more. */
#include "front/redis/large/large.h"

#include "base/memory.h"
#include "front/front.h"
#include "node/node.h"

#include <stdlib.h>

enum {
    /* A request that is held as a whole is in several buffers at once. */
    HELD_COPIES = 8,
    /* A server with little memory may queue only few bytes. A part takes this fraction of them, so
     * that other writes have room. */
    PARTS_PER_SHARE = 4,
};

size_t large_size_max(const struct kvapp_node *node)
{
    /* Even a server whose memory is full has its reserve. */
    const uint64_t least = 2 * memory_limit_share(&node->memory, STRING_SIZE_MAX / 2);
    const uint64_t of_free = node->memory.available / HELD_COPIES;
    const uint64_t size = of_free > least ? of_free : least;
    const uint64_t at_least_usual = size > RESP_REQUEST_SIZE_MAX ? size : RESP_REQUEST_SIZE_MAX;
    return at_least_usual < STRING_SIZE_MAX ? at_least_usual : STRING_SIZE_MAX;
}

/* Hands a write to the leader, which may be this server. Returns false if there is no way to it. */
static bool submit(const struct request *request, struct slice command)
{
    struct kvapp_node *node = request->caller->node;
    const bool leads = raft_role(node->core.raft) == RAFT_LEADER;
    if (leads) {
        request_submit(request, command);
    }
    node->shared.more_work = true;
    return leads || forward_send(request, command);
}

/* ---- parts ---- */

struct redis_uploads *upload_begin(struct client_connection *connection, size_t size)
{
    struct redis_connection *redis = redis_of(connection);
    if (redis->uploads == NULL) {
        redis->uploads = memory_new(1, sizeof *redis->uploads);
    }
    struct redis_uploads *uploads = redis->uploads;
    if (uploads->count == 0) {
        uploads->id = io_random(connection->node->io);
    }
    uploads->newest =
        (struct upload){.id = uploads->id, .number = uploads->count++, .size = (uint32_t)size};
    uploads->sent_size = 0;
    return uploads;
}

size_t upload_part_size(const struct client_connection *connection)
{
    const size_t chosen = redis_of(connection)->part_size;
    return chosen != 0
               ? chosen
               : memory_limit_share(&connection->node->memory, PARTS_PER_SHARE * VALUE_SIZE_MAX) /
                     PARTS_PER_SHARE;
}

static void send_part(struct client_connection *connection);

static bool is_retry_due(struct client_connection *connection)
{
    return shared_now_ms(&connection->node->shared) >= redis_of(connection)->uploads->retry_ms;
}

/* Whether another attempt may succeed. It does no harm if the store has got the part already. */
static bool is_temporary(int status)
{
    return status == KV_ERR_NOT_LEADER || status == KV_ERR_NO_LEADER || status == KV_ERR_BUSY ||
           status == KV_ERR_OUTCOME_UNKNOWN || status == KV_ERR_TIMEOUT;
}

static void on_result(struct client_connection *connection, const struct request *request,
                      const struct result *result)
{
    static const struct redis_wait for_leader = {
        .is_over = is_retry_due, .end = send_part, .is_uploading = true};
    static const struct result no_leader = {.reply.status = KV_ERR_NO_LEADER};
    const struct kvapp_node *node = connection->node;
    struct redis_uploads *uploads = redis_of(connection)->uploads;
    const uint64_t now_ms = shared_now_ms(&node->shared);
    (void)request;
    if (connection->stream == NULL || connection->closing) {
        return;
    }
    if (node->shared.state != NODE_SERVING) {
        connection_abort(connection);
    } else if (!is_temporary(result->reply.status)) {
        uploads->on_done(connection, result);
    } else if (uploads->retry_ms != 0 && now_ms >= uploads->deadline_ms) {
        uploads->on_done(connection, &no_leader);
    } else {
        if (uploads->retry_ms == 0) {
            uploads->deadline_ms = leader_deadline_ms(&node->core, now_ms);
        }
        uploads->retry_ms = now_ms + node->config.timing.heartbeat_ms;
        redis_wait(connection, &for_leader, 0);
    }
}

static void send_part(struct client_connection *connection)
{
    static const struct redis_wait for_store = {.on_result = on_result, .is_uploading = true};
    const struct slice part = buf_slice(&redis_of(connection)->uploads->part);
    const struct request request = {
        .caller = &connection->caller,
        .started_us = io_now_us(connection->node->io),
        .size = (uint32_t)part.size,
    };
    redis_wait(connection, &for_store, 0);
    connection_accept(connection, &request);
    if (connection->node->shared.state != NODE_SERVING || !submit(&request, part)) {
        request_fail(&request, KV_ERR_NO_LEADER, NULL);
    }
}

void upload_send(struct client_connection *connection, struct slice bytes, part_done *on_done)
{
    struct redis_uploads *uploads = redis_of(connection)->uploads;
    const struct command part = upload_part(&uploads->newest, uploads->sent_size, bytes);
    buf_clear(&uploads->part);
    command_encode(&part, &uploads->part);
    uploads->sent_size += bytes.size;
    uploads->has_parts = true;
    uploads->on_done = on_done;
    uploads->retry_ms = 0;
    send_part(connection);
}

/* ---- dropping ---- */

void uploads_drop(struct client_connection *connection)
{
    struct redis_uploads *uploads = redis_of(connection)->uploads;
    if (uploads->has_parts) {
        buf_put_u64(&connection->node->front->redis->dropped_uploads, uploads->id);
        connection->node->shared.more_work = true;
    }
    uploads->has_parts = false;
    uploads->count = 0;
}

/* There is one attempt. Uploads that stay expire by themselves. */
static void on_dropped(struct caller *caller, const struct request *request,
                       const struct result *result)
{
    (void)caller;
    (void)request;
    (void)result;
}

static void step(struct kvapp_node *node)
{
    struct redis_server *server = node->front->redis;
    struct reader ids = reader_of(buf_slice(&server->dropped_uploads));
    while (ids.left > 0 && node->shared.state == NODE_SERVING) {
        const struct command drop = {.operation = OPERATION_DROP_PARTS,
                                     .last = (int64_t)reader_u64(&ids)};
        struct buf bytes = {0};
        command_encode(&drop, &bytes);
        const struct request request = {.caller = &server->uploads_caller,
                                        .started_us = io_now_us(node->io),
                                        .size = (uint32_t)bytes.size};
        request_accept(&request);
        if (!submit(&request, buf_slice(&bytes))) {
            request_release(&request);
        }
        buf_done(&bytes);
    }
    buf_clear(&server->dropped_uploads);
}

static void end_uploads(struct client_connection *connection)
{
    struct redis_uploads *uploads = redis_of(connection)->uploads;
    if (uploads != NULL) {
        uploads_drop(connection);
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

/* ---- the feature ---- */

static bool watches(const struct redis_connection *redis)
{
    return redis->uploads != NULL;
}

static void init(struct kvapp_node *node)
{
    caller_init(&node->front->redis->uploads_caller, node, on_dropped);
    node->front->redis->uploads_caller.has_many_clients = true;
}

static void done(struct kvapp_node *node)
{
    caller_done(&node->front->redis->uploads_caller);
    buf_done(&node->front->redis->dropped_uploads);
}

const struct redis_feature uploads_feature = {
    .init = init,
    .step = step,
    .done = done,
    .closed = end_uploads,
    .watches = watches,
    .before = large_value_check,
    .taken = large_value_taken,
    .after_replies = after_replies,
};
