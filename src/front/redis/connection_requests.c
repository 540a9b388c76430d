/* Decodes received bytes into requests. Executes each at once or adds it to the pipeline batch. */
#include "front/redis/connection.h"

#include "front/front.h"
#include "node/node.h"

#include "front/redis/execute.h"
#include "front/redis/login.h"

enum { STRANGER_BATCH_BYTES_MAX = 4096 /* replies in a batch of a client that must log in */ };

/* Whether the command's reply depends on requests in the batch that are not executed yet. */
static bool must_wait_for_batch(const struct redis_connection *redis, const struct command_row *row)
{
    if (redis->batch.replies.size == 0) {
        return false;
    }
    switch (redis_id(row)) {
    case REDIS_WAIT:
    case REDIS_WAITAOF:
    case REDIS_DEBUG:
    case REDIS_FAILOVER:
    case REDIS_SAVE:
    case REDIS_SHUTDOWN:
    case REDIS_CLIENT_KILL:
    case REDIS_CLIENT_PAUSE:
    case REDIS_CLIENT_UNBLOCK:
    case REDIS_INFO:
    case REDIS_MONITOR:
    case REDIS_CONFIG_RESETSTAT:
    case REDIS_LATENCY_HISTOGRAM:
    case REDIS_SLOWLOG_GET:
    case REDIS_SLOWLOG_LEN:
    case REDIS_SLOWLOG_RESET:
        return true;
    default:
        return false;
    }
}

/* Whether the command needs this server's keys while one that takes long is changing them. */
static bool must_wait_for_keys(const struct client_connection *connection,
                               const struct command_row *row)
{
    return (row->flags & ROW_HAS_CURSOR) != 0 && kv_is_suspended(connection->node->machine.kv);
}

/* A web page can make a browser send an HTTP request to this port, with commands in the body. One
 * of these words begins a line before the body, and ends the connection. */
static bool is_http(struct slice argument)
{
    return redis_argument_is(argument, "post") || redis_argument_is(argument, "host:");
}

static void end_request(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    connection->node->front->redis->request_count++;
    if (redis->reply_skip > 0 && !redis_answers_late(redis)) {
        redis->reply_skip--;
    }
}

/* Notes what the request's reply will be counted for. */
static void note_request(struct redis_connection *redis, const struct command_row *row)
{
    redis->row_before = row == redis->row ? redis->row_before : redis->row;
    redis->row = row;
    redis->is_rejected = false;
    redis->is_queued = false;
}

/* Executes a request that needs no store. */
static enum redis_taken execute(struct client_connection *connection, const struct command_row *row,
                                const struct resp_request *request,
                                const struct resp_writer *writer)
{
    if ((row->flags & ROW_PUBSUB) != 0) {
        return pubsub_take(connection, row, request, writer);
    }
    enum redis_taken taken = login_take(connection, row, request);
    if (taken == REDIS_NOT_HANDLED) {
        taken = script_take_kill(connection, row);
    }
    if (taken == REDIS_NOT_HANDLED) {
        redis_execute(connection, row, request, writer);
        return REDIS_TAKEN;
    }
    return taken;
}

/* Checks the request, and whether the user may make it. Returns false after it has appended an
 * error. */
static bool check(struct client_connection *connection, const struct command_row *row,
                  const struct resp_request *request, const struct resp_writer *writer)
{
    return redis_check(row, request, writer) &&
           (connection->limits == NULL || login_allows(connection, row, request, writer)) &&
           (list_empty(&redis_of(connection)->monitor) || monitor_allows(row, writer));
}

/* Executes a request or adds it to the batch. False: it must be taken again for the next batch. */
static bool take_request(struct client_connection *connection, struct resp_request *request)
{
    struct redis_connection *redis = redis_of(connection);
    struct pipeline_batch *batch = &redis->batch;
    struct buf *text = &connection->node->front->redis->text;
    const struct resp_writer writer = {.out = text, .version = redis->version};
    struct config_write write;
    const struct command_row *row =
        redis_index_find(&connection->node->front->redis->index, request);
    if (row == NULL && is_http(request->arguments[0])) {
        redis->is_ending = true;
        return true;
    }
    note_request(redis, row);
    if (connection->limits != NULL && login_delays(connection, row)) {
        return false;
    }
    bool is_valid = check(connection, row, request, &writer);
    if (is_valid && (pause_delays(connection, row, request) || sleep_delays(connection))) {
        return false;
    }
    is_valid = is_valid && config_set_others(connection, row, request, &writer, &write);
    CHECK(row != NULL || !is_valid);
    if (is_valid) {
        row = config_set_of_cluster(row, request, &write);
        row = debug_of_store(connection, row, request);
        redis->row = row;
    }
    enum redis_taken taken = REDIS_TAKEN;
    if (!is_valid) {
        redis->is_rejected = true;
        transaction_note_error(redis, row);
    } else if (must_wait_for_batch(redis, row)) {
        return false;
    } else if (must_wait_for_keys(connection, row)) {
        redis_mark_ready(connection); /* for the next turn */
        return false;
    } else {
        taken = transaction_take(connection, row, request, &writer);
        if (taken == REDIS_NOT_HANDLED && !redis_needs_store(row)) {
            taken = execute(connection, row, request, &writer);
        } else if (taken == REDIS_NOT_HANDLED) {
            taken = pipeline_batch_add_request(connection, batch, row, request, &writer);
        }
    }
    if (taken == REDIS_NEXT_BATCH) {
        return false;
    }
    if (monitors_look(&connection->node->front->redis->monitors) && !redis->is_rejected) {
        monitor_note(connection, row, request, text);
    }
    if (redis->tracking != NULL) {
        tracking_end_request(redis, row, request);
    }
    pipeline_batch_add_bytes(batch, redis, text);
    end_request(connection);
    return true;
}

/* Answers a request that is too large, or bytes that are no request. After the latter, the
 * following bytes cannot be decoded either, so the connection ends. */
static void refuse_request(struct client_connection *connection, const struct resp_request *request,
                           int err)
{
    struct redis_connection *redis = redis_of(connection);
    struct buf *text = &connection->node->front->redis->text;
    const struct resp_writer writer = {.out = text, .version = 2};
    if (err == KV_ERR_VALUE_TOO_LARGE) {
        resp_error(&writer, "ERR the request is larger than %d bytes", RESP_REQUEST_SIZE_MAX);
        note_request(redis, redis_find(request));
        transaction_note_error(redis, redis->row);
    } else {
        note_request(redis, NULL);
        resp_error(&writer, "ERR %s", redis->decoder.error);
        redis->is_ending = true;
    }
    redis->is_rejected = true;
    pipeline_batch_add_bytes(&redis->batch, redis, text);
    end_request(connection);
}

static bool is_batch_complete(const struct redis_connection *redis)
{
    const struct pipeline_batch *batch = &redis->batch;
    const size_t bytes_max =
        redis->connection->must_log_in ? STRANGER_BATCH_BYTES_MAX : PIPELINE_BATCH_BYTES_MAX;
    return batch->is_complete || pipeline_batch_commands(batch).size >= PIPELINE_BATCH_BYTES_MAX ||
           batch->bytes.size >= bytes_max || redis->is_ending || redis->state != REDIS_IDLE;
}

/* Keeps the newest request for SLOWLOG, between MULTI and EXEC with those that are queued. */
static void keep_request(struct redis_connection *redis, const struct resp_request *request)
{
    struct pipeline_batch *batch = redis->is_queued ? &redis->queued : &redis->batch;
    if (redis->is_queued) {
        struct pending_reply reply;
        uint8_t *at = batch->replies.data + batch->replies.size - sizeof reply;
        memcpy(&reply, at, sizeof reply);
        reply.request_at = (uint32_t)batch->requests.size;
        memcpy(at, &reply, sizeof reply);
    }
    if ((batch->replies.size > 0 || redis_answers_late(redis)) &&
        batch->requests.size < PIPELINE_BATCH_REQUESTS_MAX) {
        slowlog_keep(request, &batch->requests);
    }
}

size_t redis_fill_batch(struct client_connection *connection, struct slice bytes)
{
    struct redis_connection *redis = redis_of(connection);
    size_t used = 0;
    redis->batch.started_us = io_now_us(connection->node->io);
    timeline_begin(&redis->timeline, redis->batch.started_us);
    /* SLOWLOG may need the requests: a server learns only at a reply that it took long. */
    const bool is_kept = connection->node->options.slowlog_us >= 0;
    while (used < bytes.size && !is_batch_complete(redis)) {
        struct resp_request request;
        size_t size = 0;
        redis->request_at = is_kept ? (uint32_t)redis->batch.requests.size : NO_REQUEST;
        redis->decoder.is_stranger = connection->must_log_in;
        int err = resp_decode(&redis->decoder, slice_of(bytes.data + used, bytes.size - used),
                              &request, &size);
        if (err == 0 && request.count > 0) {
            const struct resp_request received = request;
            if (!take_request(connection, &request)) {
                break;
            }
            if (is_kept) {
                keep_request(redis, &received);
            }
        }
        used += size;
        if (err == KV_ERR_INCOMPLETE) {
            break;
        }
        if (err != 0) {
            refuse_request(connection, &request, err);
        }
    }
    redis->request_at = NO_REQUEST;
    return used;
}
