/*
 * Writes the replies to a pipeline batch: each request gets its precomputed reply, or one that is
 * rendered from the store's replies to the request's commands. Each reply uses the protocol version
 * that the connection spoke when the request came.
 */
#include "redis/blocking_batch.h"
#include "redis/client_state/tracking.h"
#include "redis/connection.h"
#include "redis/execute.h"
#include "redis/large_requests/reply_stream.h"
#include "server/connections/front.h"
#include "store/executor/continuation.h"

/* Requests of a batch that followed each other and ended alike. */
struct counted {
    const struct command_row *row;
    enum command_outcome outcome;
    uint64_t count;
};

/* A batch whose replies are being written. */
struct writing {
    struct redis_answered answered;
    const struct pipeline_batch *batch;
    struct store_replies replies; /* Without answered.reply there are none, but this error: */
    int status;
    const char *sentence;
    uint64_t now_ms;             /* cluster time */
    struct counted newest;       /* These are not in the statistics yet. */
    struct buf gaps;             /* struct reply_gap */
    struct reply_stream *stream; /* renders the store's replies later; or NULL */
};

/* ---- statistics ---- */

/* Adds the newest requests to the statistics. Equal requests of a pipeline cost little this way. */
static void add_counted(struct writing *writing)
{
    const struct counted *newest = &writing->newest;
    if (newest->count > 0) {
        const struct command_stats_table *table =
            &writing->answered.connection->front->redis->command_stats;
        command_stats_add(command_stats_of(table, newest->row), newest->outcome,
                          writing->answered.duration_us, newest->count);
        writing->newest.count = 0;
    }
}

static void count_relayed(struct server_stats *stats, const struct command_row *row)
{
    stats->relayed_writes += (row->flags & ROW_WRITES) != 0;
    stats->relayed_reads += (row->flags & (ROW_READS | ROW_WRITES)) == ROW_READS;
}

/* Counts a request. Its reply is in `out` from `begin` on. */
static void count_request(struct writing *writing, const struct redis_request *request,
                          const struct buf *out, size_t begin)
{
    enum command_outcome outcome = COMMAND_OK;
    if (begin < out->size && out->data[begin] == '-') {
        const int status = writing->status;
        const bool is_refused = request->form.count > 0 && writing->answered.reply == NULL &&
                                status != KV_ERR_OUTCOME_UNKNOWN && status != KV_ERR_TIMEOUT &&
                                status != KV_ERR_STOPPED;
        outcome = request->is_rejected || is_refused ? COMMAND_REJECTED : COMMAND_FAILED;
        const struct slice error = slice_of(out->data + begin, out->size - begin);
        struct client_connection *connection = writing->answered.connection;
        server_stats_add_errors(&connection->front->redis->stats, slice_after(error, 1), 1);
        if (request->form.row != NULL && (request->form.row->traits & USES_USER) != 0) {
            HOOKS_CALL(connection->front, failed, connection, request, error)
        }
    }
    if (request->is_uncounted) {
        return;
    }
    if (request->is_relayed && outcome == COMMAND_OK) {
        count_relayed(&writing->answered.connection->front->redis->stats, request->form.row);
    }
    if (request->form.row != writing->newest.row || outcome != writing->newest.outcome) {
        add_counted(writing);
        writing->newest = (struct counted){.row = request->form.row, .outcome = outcome};
    }
    writing->newest.count++;
}

/* ---- one reply ---- */

/* Skips the store's replies to a request. */
static void skip_replies(struct writing *writing, const struct redis_request *request,
                         const struct resp_writer *writer)
{
    const struct reply_form form = {.count = request->form.count};
    if (writing->stream != NULL && form.count > 0) {
        reply_stream_add(writing->stream, &form, slice_of(NULL, 0), writer);
        return;
    }
    for (uint32_t i = 0; i < form.count; i++) {
        (void)store_replies_next(&writing->replies);
    }
}

/* Executes a request that has waited for the replies before it. */
static void put_local(struct writing *writing, const struct redis_request *request,
                      const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(writing->answered.connection);
    struct resp_decoder decoder = {0};
    const struct resp_request arguments =
        pipeline_batch_arguments(writing->batch, request, &decoder);
    add_counted(writing); /* INFO shows the requests before it. */
    if (request->kind == REPLY_WATCH) {
        watch_note_revisions(redis, &arguments, &writing->replies, writer);
    } else {
        redis->is_executing_local = request->form.count == 0;
        redis->local_number = request->form.number;
        redis_execute(redis->connection, request->form.row, &arguments, writer);
        redis->is_executing_local = false;
        writing->answered.duration_us += redis->sleep_us;
        redis->sleep_us = 0;
        skip_replies(writing, request, writer); /* A read has brought this server up to date. */
    }
    resp_decoder_done(&decoder);
}

/* A large reply is moved from `prepared`, because a copy would block the server. */
static void put_script_reply(struct buf *prepared, struct slice reply, struct buf *out)
{
    if (reply.size > REPLY_SIZE_MAX && out->size == 0 && prepared != NULL &&
        prepared->data == reply.data) {
        buf_move(out, prepared);
        out->size = reply.size;
    } else {
        buf_append_slice(out, reply);
    }
}

/* Writes any reply except that to EXEC. */
static void put_reply(struct writing *writing, const struct redis_request *request,
                      const struct resp_writer *writer)
{
    struct client_connection *connection = writing->answered.connection;
    /* A client can log in without a leader, as this server knows the users. */
    if (writing->answered.reply == NULL && request->form.count > 0 &&
        (request->form.row->flags & ROW_NO_AUTH) == 0) {
        redis_of(connection)->transaction.has_failed_watch |= request->kind == REPLY_WATCH;
        redis_error_of(writing->status, writing->sentence, writer);
    } else if (request->kind == REPLY_STORE && writing->stream != NULL) {
        reply_stream_add(writing->stream, &request->form,
                         pipeline_batch_reply(writing->batch, request), writer);
    } else if (request->kind == REPLY_STORE) {
        const struct rendering_context context = {
            .now_ms = writing->now_ms,
            .map = kv_map(view_keys(connection->front->node)),
            .notes = pipeline_batch_reply(writing->batch, request),
            .gaps = &writing->gaps,
        };
        const struct slice text =
            slice_of(writing->batch->bytes.data + request->at, request->text_size);
        const struct raw_request words = {.name = request->form.row->name, .at = &text, .count = 1};
        subject_set_words(&words);
        redis_render(&request->form, &writing->replies, &context, writer);
        subject_set_words(NULL);
    } else if (request->kind == REPLY_READY) {
        buf_append_slice(writer->out, pipeline_batch_reply(writing->batch, request));
    } else if (request->kind == REPLY_SCRIPT) {
        const struct reply reply = store_replies_next(&writing->replies);
        if (reply.status == 0) {
            put_script_reply(writing->answered.request->prepared,
                             tracking_take_reads(&writing->answered, request, reply.data),
                             writer->out);
        } else {
            redis_error_of_command(reply.status, writer);
        }
    } else {
        put_local(writing, request, writer);
    }
}

/* Writes why a transaction was not executed. Clients know EXECABORT for one that was refused. */
static void put_exec_error(const struct writing *writing, const struct resp_writer *writer)
{
    struct buf error = {0};
    const struct resp_writer inner = {.out = &error, .version = writer->version};
    const bool is_noted = writing->status == KV_ERR_VALUE_TOO_LARGE && writing->sentence == NULL;
    if (is_noted) { /* by note_limit */
        resp_error(&inner, "ERR a command exceeds a limit on functions or users: send it alone to "
                           "see which");
    } else {
        redis_error_of(writing->status, writing->sentence, &inner);
    }
    if (writing->status == KV_ERR_FULL || writing->status == KV_ERR_REFUSED ||
        writing->status == KV_ERR_UPLOAD_GONE || writing->status == KV_ERR_TOO_MUCH_WORK ||
        writing->status == KV_ERR_REPLY_TOO_LARGE || is_noted) {
        transaction_put_aborted(buf_slice(&error), writer);
    } else {
        buf_append_slice(writer->out, buf_slice(&error));
    }
    buf_done(&error);
}

/* Replaces the large reply of a command such as CLIENT LIST, which starts at `begin`, with an error
 * if a transaction's replies have used up the memory. Such commands have no effect. */
static void limit_local_reply(const struct writing *writing, size_t begin,
                              const struct resp_writer *writer)
{
    struct memory_account *memory = writing->answered.connection->front->memory;
    if (writer->out->size > begin + LARGE_REPLY_SIZE && writer->out->size > REPLY_ROOM_MIN &&
        writer->out->size > memory_reply_room(memory)) {
        writer->out->size = begin;
        resp_error(writer,
                   "OOM this server has no memory left for the reply: split the transaction");
    }
}

static void put_exec(struct writing *writing, struct redis_request *exec,
                     const struct resp_writer *writer)
{
    const bool has_failed = writing->answered.reply == NULL && exec->form.count > 0;
    bool is_executed = !has_failed;
    for (int64_t i = 0; i < exec->form.number; i++) {
        is_executed = store_replies_next(&writing->replies).status == 0 && is_executed;
    }
    if (has_failed) {
        put_exec_error(writing, writer);
    } else if (is_executed) {
        resp_array(writer, exec->queued_count);
    } else {
        resp_null_array(writer);
    }
    for (struct redis_request *queued = exec + 1; queued <= exec + exec->queued_count; queued++) {
        if (!is_executed) {
            queued->is_uncounted = true;
            skip_replies(writing, queued, writer);
            continue;
        }
        /* A HELLO in the transaction changes the version for the requests after it. */
        const struct resp_writer current = {.out = writer->out,
                                            .version =
                                                redis_of(writing->answered.connection)->version,
                                            .is_redis_8 = writer->is_redis_8};
        const size_t begin = writer->out->size;
        put_reply(writing, queued, &current);
        if (queued->kind == REPLY_LOCAL) {
            limit_local_reply(writing, begin, &current);
        }
        count_request(writing, queued, writer->out, begin);
    }
}

/* ---- the batch ---- */

/* Writes the replies to the requests before `end`. */
static void put_batch(struct client_connection *connection, struct writing *writing, size_t end)
{
    struct front *front = connection->front;
    struct redis_connection *redis = redis_of(connection);
    struct redis_answered *answered = &writing->answered;
    answered->connection = connection;
    answered->requests = pipeline_batch_requests(&redis->batch) + redis->batch.answered;
    answered->count = end - redis->batch.answered;
    answered->now_us = io_clock_us(front->io);
    answered->duration_us = answered->now_us - redis->active_us -
                            timeline_waited_us(&redis->timeline, answered->now_us);
    writing->batch = &redis->batch;
    writing->now_ms = view_time_ms(front->node);
    redis->active_us = io_now_us(front->io);
    HOOKS_CALL(front, before_replies, answered)
    struct buf *out = send_buffer_begin(&connection->out);
    if (writing->replies.reader.left > LARGE_REPLY_SIZE && writing->replies.alone == NULL) {
        (void)buf_reserve(out, writing->replies.reader.left); /* Growing would copy the replies. */
    }
    const bool is_redis_8 = view_is_redis_8(front->node);
    bool is_stream_silent = false;
    for (size_t i = 0; i < answered->count; i += 1 + answered->requests[i].queued_count) {
        struct redis_request *request = &answered->requests[i];
        const struct resp_writer writer = {
            .out = out, .version = request->version, .is_redis_8 = is_redis_8};
        const size_t begin = out->size;
        const size_t gaps_size = writing->gaps.size;
        if (request->kind == REPLY_EXEC) {
            put_exec(writing, request, &writer);
        } else {
            put_reply(writing, request, &writer);
        }
        count_request(writing, request, out, begin);
        if (request->is_silent) {
            out->size = begin;
            large_replies_drop(front, &writing->gaps, gaps_size);
            is_stream_silent |= request->form.count > 0;
        }
    }
    add_counted(writing);
    if (writing->gaps.size > 0) {
        large_replies_add(connection, buf_slice(&writing->gaps));
    }
    if (writing->stream != NULL) {
        reply_stream_start(writing->stream, is_stream_silent);
    }
    buf_done(&writing->gaps);
    send_buffer_end(&connection->out);
    HOOKS_CALL(front, after_replies, answered)
    /* If the batch's reply had no room even for the first request, that one is sent alone. */
    const size_t alone_left = redis->sent.alone_count - (redis->sent.alone_count > 0);
    pipeline_batch_advance(&redis->batch, end);
    redis->sent.alone_count = answered->count == 0                     ? 1
                              : pipeline_batch_is_empty(&redis->batch) ? 0
                                                                       : alone_left;
    connection_mark_dirty(connection);
}

bool redis_is_from_store(int status)
{
    switch (status) {
    case KV_ERR_OUTCOME_UNKNOWN:
    case KV_ERR_NOT_LEADER:
    case KV_ERR_NO_LEADER:
    case KV_ERR_BUSY:
    case KV_ERR_TIMEOUT:
    case KV_ERR_FULL:
    case KV_ERR_REFUSED:
    case KV_ERR_STOPPED:
    case KV_ERR_WRONG_SHARD:
    case KV_ERR_UPLOAD_GONE: /* Nothing of the batch was executed. */
        return false;
    default:
        return true;
    }
}

/* Returns the first request of which the store has not executed all commands. */
static size_t find_end(struct redis_connection *redis, const struct reply *reply)
{
    const struct batch_command *command = &redis->sent.command;
    if (reply->status != 0) {
        return command->end;
    }
    uint64_t executed =
        redis->batch.is_blocking ? blocking_batch_count_found(redis, reply) : reply->count;
    if (!command->is_shared) {
        return command->end;
    }
    if ((command->traits & TRAITS_OF_FORK) != 0) { /* `count` would be the scripts' writes. */
        executed = reader_count_sized(reader_of(reply->data));
    }
    const struct redis_request *requests = pipeline_batch_requests(&redis->batch);
    size_t end = executed == command->count ? command->end : redis->batch.answered;
    while (end < command->end && requests[end].form.count <= executed) {
        executed -= requests[end].form.count;
        end += 1 + requests[end].queued_count;
    }
    return end;
}

/* A reply is continued only if one request has all the commands that were executed. */
static void take_continuation(struct client_connection *connection, struct writing *writing)
{
    struct continuation *continuation =
        continuation_take(connection->front->loans, writing->answered.reply);
    writing->replies =
        (struct store_replies){.continuation = continuation, .next = continuation_next};
    if (continuation != NULL) {
        writing->stream = reply_stream_new(connection, continuation);
    } else {
        writing->answered.reply = NULL;
        writing->status = KV_ERR_OUTCOME_UNKNOWN;
        writing->sentence = "the request was executed, but this server could not keep its reply: "
                            "it is short of memory, or far behind the leader";
    }
}

void redis_reply(struct client_connection *connection, const struct request *request,
                 const struct result *result)
{
    struct redis_connection *redis = redis_of(connection);
    const struct reply *reply = &result->reply;
    char text[OUT_OF_MEMORY_SIZE];
    if (redis_sent_write(redis) && reply->revision > redis->write_revision) {
        redis->write_revision = reply->revision;
    }
    /* A batch that has failed as a whole has no replies to its commands. */
    const bool is_undone =
        redis->sent.command.is_list &&
        (reply->status == KV_ERR_TOO_MUCH_WORK || reply->status == KV_ERR_REPLY_TOO_LARGE ||
         reply->status == KV_ERR_VALUE_TOO_LARGE);
    struct writing writing = {
        .answered = {.reply = redis_is_from_store(reply->status) && !is_undone ? reply : NULL,
                     .request = request},
        .replies = {.reader = reader_of(reply->data),
                    .alone = redis->sent.command.is_list ? NULL : reply},
        .status = result->is_shard_down ? KV_ERR_NO_LEADER : reply->status, /* CLUSTERDOWN */
        .sentence = result_sentence(result, text),
    };
    if (reply->is_continued) {
        take_continuation(connection, &writing);
    }
    put_batch(connection, &writing, find_end(redis, reply));
}

void redis_reply_without_store(struct client_connection *connection, int status)
{
    struct redis_connection *redis = redis_of(connection);
    struct writing writing = {
        .status = status,
        .sentence = status == KV_ERR_NO_LEADER ? redis->sent.obstacle : NULL,
    };
    put_batch(connection, &writing, pipeline_batch_count(&redis->batch));
    redis_update_size(redis);
}

void redis_reply_ready(struct client_connection *connection, size_t end)
{
    struct writing writing = {0};
    put_batch(connection, &writing, end);
}
