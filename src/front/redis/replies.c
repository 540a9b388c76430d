/*
 * Writes the replies to a pipeline batch: for each request its ready reply, or a value rendered
 * from as many of the store's replies as the request has commands. Each reply uses the protocol
 * version that the connection spoke when the request came.
 */
#include "front/front.h"
#include "front/redis/connection.h"
#include "front/redis/execute.h"
#include "front/redis/login.h"
#include "node/node.h"

enum { HELD_MS = 1000 /* how long a follower may take to apply a transaction */ };

/* Requests of a batch that followed each other and ended alike. */
struct counted {
    const struct command_row *row;
    enum command_outcome outcome;
    uint64_t count;
};

/* A batch whose replies are being written. */
struct writing {
    struct client_connection *connection;
    const struct pipeline_batch *batch;
    struct pipeline_batch_progress progress;
    uint32_t command_count;              /* executed commands; the rest is for the next batch */
    struct store_replies *store_replies; /* NULL: there are none, but this error: */
    int status;
    const char *sentence;
    uint64_t now_ms;               /* cluster time */
    uint64_t now_us;               /* by this server's clock */
    uint64_t duration_us;          /* of the batch, without what its client chose to wait */
    bool is_slow;                  /* SLOWLOG or LATENCY may note the requests. */
    bool has_exec;                 /* A transaction was executed. */
    uint64_t read_index;           /* of the requests' reads: tracking_note_read */
    const struct request *request; /* of the store, which is ending; NULL: none */
    struct buf steps;              /* of the batch, as SLOWLOG gets them */
    struct counted newest;         /* These are not in the statistics yet. */
};

static void put_step(struct buf *steps, const struct step *step)
{
    char text[STEP_TEXT_SIZE];
    step_text(step, text);
    buf_put_sized(steps, slice_of_string(text));
    buf_put_u64(steps, step->after_us);
}

/* Writes down what happened to the batch: all of its requests have the same steps. */
static void put_steps(struct writing *writing)
{
    const struct kvapp_node *node = writing->connection->node;
    struct timeline *timeline = &redis_of(writing->connection)->timeline;
    if (writing->request != NULL) {
        request_look_up(writing->request, writing->now_us, timeline);
    }
    timeline_add(timeline, STEP_ANSWERED, node->config.id, writing->now_us);
    struct reader steps = reader_of(buf_slice(&timeline->steps));
    struct step step = {.kind = STEP_RECEIVED, .server = node->config.id};
    put_step(&writing->steps, &step);
    while (step_next(&steps, &step)) {
        put_step(&writing->steps, &step);
    }
}

/* Notes a request that took long, for SLOWLOG and LATENCY. */
static void note_slow(struct writing *writing, const struct pending_reply *reply)
{
    struct client_connection *connection = writing->connection;
    struct kvapp_node *node = connection->node;
    const struct kvapp_node_options *options = &node->options;
    const struct command_row *row = reply->form.row;
    CHECK(row != NULL); /* Unknown commands are rejected. */
    latency_note(&node->latency, LATENCY_COMMAND, writing->duration_us);
    if (options->slowlog_us < 0 || writing->duration_us < (uint64_t)options->slowlog_us ||
        reply->request_at == NO_REQUEST || (row->flags & ROW_SKIP_SLOWLOG) != 0) {
        return;
    }
    if (writing->steps.size == 0) {
        put_steps(writing);
    }
    const struct slice kept = buf_slice(&writing->batch->requests);
    const size_t at = reply->request_at < kept.size ? reply->request_at : kept.size;
    const struct slow_request request = {
        .row = row,
        .arguments = slice_of(kept.data + at, kept.size - at),
        .time_s = io_wall_ms(node->io) / 1000,
        .duration_us = writing->duration_us,
        .address = node->front->redis->slow_client,
        .name = buf_slice(&redis_of(connection)->name),
        .steps = buf_slice(&writing->steps),
    };
    slowlog_add(&node->front->redis->slowlog, &request, options->slowlog_entries);
}

/* Adds the newest requests to the statistics. Equal requests of a pipeline cost little this way. */
static void add_counted(struct writing *writing)
{
    const struct counted *newest = &writing->newest;
    if (newest->count > 0) {
        const struct command_stats_table *table =
            &writing->connection->node->front->redis->command_stats;
        command_stats_add(command_stats_of(table, newest->row), newest->outcome,
                          writing->duration_us, newest->count);
        writing->newest.count = 0;
    }
}

/* Whether the store certainly did not execute a request, so that it counts as rejected. */
static bool is_refused_by_store(const struct writing *writing, const struct pending_reply *reply)
{
    if (writing->store_replies != NULL || !pending_reply_needs_store(reply)) {
        return false;
    }
    switch (writing->status) {
    case KV_ERR_FULL:
    case KV_ERR_REFUSED:
    case KV_ERR_LOGIN:
    case KV_ERR_NO_LEADER:
    case KV_ERR_NOT_LEADER:
    case KV_ERR_BUSY:
        return true;
    default:
        return false;
    }
}

/* Counts a request. Its reply is in `out` from `reply_begin` on. */
static void count_request(struct writing *writing, const struct pending_reply *reply,
                          const struct buf *out, size_t reply_begin)
{
    const bool is_error = reply_begin < out->size && out->data[reply_begin] == '-';
    enum command_outcome outcome = is_error ? COMMAND_FAILED : COMMAND_OK;
    if (reply->is_rejected || (is_error && is_refused_by_store(writing, reply))) {
        outcome = COMMAND_REJECTED;
    }
    if (is_error) {
        server_stats_add_error(&writing->connection->node->front->redis->stats,
                               slice_of(out->data + reply_begin, out->size - reply_begin));
    }
    if (!reply->is_counted) {
        return;
    }
    if (reply->form.row != writing->newest.row || outcome != writing->newest.outcome) {
        add_counted(writing);
        writing->newest = (struct counted){.row = reply->form.row, .outcome = outcome};
    }
    writing->newest.count++;
    if (writing->is_slow && !reply->is_rejected) {
        note_slow(writing, reply);
    }
}

/* Returns those bytes of the batch that belong to the reply. */
static struct slice next_bytes(struct writing *writing, const struct pending_reply *reply)
{
    const size_t size = reply->kind == REPLY_EXEC ? 0 : reply->size;
    CHECK(size <= writing->batch->bytes.size - writing->progress.bytes);
    struct slice bytes = slice_of(writing->batch->bytes.data + writing->progress.bytes, size);
    writing->progress.bytes += size;
    if (reply->tracked_keys > 0) {
        const struct buf *tracked = &writing->batch->tracked;
        const size_t at = writing->progress.tracked;
        writing->progress.tracked += tracking_note_read(
            redis_of(writing->connection), slice_of(tracked->data + at, tracked->size - at),
            reply->tracked_keys, writing->read_index);
    }
    return bytes;
}

/* Moves to the next reply of the batch. Returns false after that to the last executed request. */
static bool next_reply(struct writing *writing, struct pending_reply *ret_reply)
{
    const size_t at = writing->progress.replies * sizeof *ret_reply;
    if (at == writing->batch->replies.size) {
        return false;
    }
    memcpy(ret_reply, writing->batch->replies.data + at, sizeof *ret_reply);
    const uint32_t commands = writing->progress.commands + pending_reply_commands(ret_reply);
    if (commands > writing->command_count) {
        return false;
    }
    writing->progress.replies++;
    writing->progress.commands = commands;
    return true;
}

/* Executes a request whose arguments were kept. `is_queued`: in a transaction. */
static void put_local(struct client_connection *connection, struct slice bytes, bool is_queued,
                      const struct resp_writer *writer)
{
    struct redis_connection *redis = redis_of(connection);
    struct reader reader = reader_of(bytes);
    buf_clear(&redis->arguments);
    size_t count = 0;
    while (reader.left > 0) {
        struct slice argument = reader_sized(&reader);
        buf_append(&redis->arguments, &argument, sizeof argument);
        count++;
    }
    redis->is_executing_local = is_queued;
    const struct resp_request request = {.arguments = (const struct slice *)redis->arguments.data,
                                         .count = count};
    redis_execute(connection, redis_find(&request), &request, writer);
    redis->is_executing_local = false;
}

static void put_store_reply(struct writing *writing, const struct pending_reply *reply,
                            struct slice notes, const struct resp_writer *writer)
{
    const struct rendering_context context = {
        .now_ms = writing->now_ms,
        .map = kv_map(writing->connection->node->machine.kv),
        .notes = notes,
    };
    redis_render(&reply->form, writing->store_replies, &context, writer);
}

static void put_script_reply(struct writing *writing, const struct resp_writer *writer)
{
    const struct reply reply = store_replies_next(writing->store_replies);
    if (reply.status == 0) {
        buf_append_slice(writer->out, reply.data);
    } else {
        redis_error_of_command(reply.status, writer);
    }
}

/* Whether the client logs in. It can do so without a leader, as this server knows the users. */
static bool is_login(const struct pending_reply *reply)
{
    const enum redis_id id = redis_id(reply->form.row);
    return reply->kind == REPLY_LOCAL_READ && (id == REDIS_AUTH || id == REDIS_HELLO);
}

/* Writes any reply except that to EXEC. */
static void put_reply(struct writing *writing, const struct pending_reply *reply,
                      const struct resp_writer *writer)
{
    struct client_connection *connection = writing->connection;
    struct redis_connection *redis = redis_of(connection);
    struct slice bytes = next_bytes(writing, reply);
    if (pending_reply_needs_store(reply) && writing->store_replies == NULL && !is_login(reply)) {
        redis->has_failed_watch = redis->has_failed_watch || reply->kind == REPLY_WATCH;
        redis_error_of(writing->status, writing->sentence, writer);
        return;
    }
    switch (reply->kind) {
    case REPLY_BYTES:
        buf_append_slice(writer->out, bytes);
        break;
    case REPLY_LOCAL_READ:
        if (writing->store_replies != NULL) {
            (void)store_replies_next(writing->store_replies);
        }
        put_local(connection, bytes, false, writer);
        break;
    case REPLY_LOCAL:
        add_counted(writing); /* INFO shows the requests before it. */
        put_local(connection, bytes, true, writer);
        break;
    case REPLY_STORE:
        put_store_reply(writing, reply, bytes, writer);
        break;
    case REPLY_WATCH:
        watch_note_revisions(redis, reply, bytes, writing->store_replies);
        resp_status(writer, "OK");
        break;
    case REPLY_SCRIPT:
        put_script_reply(writing, writer);
        break;
    default:
        UNREACHABLE();
    }
}

/* Skips the requests of a transaction that was not executed. */
static void skip_replies(struct writing *writing, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct pending_reply reply;
        CHECK(next_reply(writing, &reply));
        (void)next_bytes(writing, &reply);
        bool has_replies = pending_reply_needs_store(&reply) && writing->store_replies != NULL;
        for (uint32_t n = 0; has_replies && n < reply.form.count; n++) {
            (void)store_replies_next(writing->store_replies);
        }
    }
}

/* Writes why a transaction was not executed. Clients know EXECABORT for one that was refused. */
static void put_exec_error(const struct writing *writing, const struct resp_writer *writer)
{
    struct buf error = {0};
    const struct resp_writer inner = {.out = &error, .version = writer->version};
    redis_error_of(writing->status, writing->sentence, &inner);
    const bool is_refused = writing->status == KV_ERR_FULL || writing->status == KV_ERR_REFUSED;
    if (is_refused) {
        resp_error(writer, "EXECABORT Transaction discarded because of: %.*s", (int)error.size - 3,
                   (const char *)error.data + 1);
    } else {
        buf_append_slice(writer->out, buf_slice(&error));
    }
    buf_done(&error);
}

static void put_exec(struct writing *writing, const struct pending_reply *exec,
                     const struct resp_writer *writer)
{
    bool guards_hold = true;
    for (uint32_t i = 0; writing->store_replies != NULL && i < exec->form.count; i++) {
        guards_hold = store_replies_next(writing->store_replies).status == 0 && guards_hold;
    }
    if (writing->store_replies == NULL || !guards_hold) {
        skip_replies(writing, exec->size);
        if (writing->store_replies == NULL) {
            put_exec_error(writing, writer);
        } else {
            resp_null_array(writer);
        }
        return;
    }
    writing->has_exec = true;
    resp_array(writer, exec->size);
    for (uint32_t i = 0; i < exec->size; i++) {
        struct pending_reply reply;
        CHECK(next_reply(writing, &reply));
        /* A HELLO in the transaction changes the version for the requests after it. */
        const struct resp_writer current = {.out = writer->out,
                                            .version = redis_of(writing->connection)->version};
        size_t reply_begin = writer->out->size;
        put_reply(writing, &reply, &current);
        count_request(writing, &reply, writer->out, reply_begin);
    }
}

static bool is_slow(const struct kvapp_node_options *options, uint64_t duration_us)
{
    return (options->slowlog_us >= 0 && duration_us >= (uint64_t)options->slowlog_us) ||
           (options->latency_monitor_ms > 0 && duration_us / 1000 >= options->latency_monitor_ms);
}

/* Writes the replies to the executed part of the batch, and removes that part. */
static void put_batch(struct writing *writing)
{
    struct client_connection *connection = writing->connection;
    struct redis_connection *redis = redis_of(connection);
    writing->now_ms = cluster_clock_now_ms(&connection->node->clock);
    writing->now_us = io_clock_us(connection->node->io);
    writing->duration_us = writing->now_us - redis->batch.started_us -
                           timeline_waited_us(&redis->timeline, writing->now_us);
    redis->batch.started_us = io_now_us(connection->node->io); /* The client is idle from now on. */
    writing->is_slow = is_slow(&connection->node->options, writing->duration_us);
    if (writing->is_slow) {
        io_stream_peer(connection->stream, connection->node->front->redis->slow_client);
    }
    struct buf *out = send_buffer_begin(&connection->out);
    struct pending_reply reply;
    while (next_reply(writing, &reply)) {
        const struct resp_writer writer = {.out = out, .version = reply.version};
        size_t size_before = out->size;
        if (reply.kind == REPLY_EXEC) {
            put_exec(writing, &reply, &writer);
        } else {
            put_reply(writing, &reply, &writer);
        }
        count_request(writing, &reply, out, size_before);
        if (reply.is_silent) {
            out->size = size_before;
        }
    }
    add_counted(writing);
    buf_done(&writing->steps);
    send_buffer_end(&connection->out);
    if (redis->batch.monitored.size > 0) {
        monitor_note_exec(connection, buf_slice(&redis->batch.monitored), writing->has_exec);
    }
    /* If the batch's reply had no room even for the first request, that one is sent alone. */
    redis->sends_first_alone = writing->progress.replies == 0 && redis->batch.replies.size > 0;
    pipeline_batch_remove(&redis->batch, &writing->progress);
    redis->command = slice_of(NULL, 0);
    redis_update_size(redis);
    connection_mark_dirty(connection);
}

/* Whether the command was certainly not logged, so it may be sent again. */
static bool may_retry(int status)
{
    return status == KV_ERR_NOT_LEADER || status == KV_ERR_NO_LEADER || status == KV_ERR_BUSY;
}

/* Whether the status is the state machine's reply, and no error of a server on the way to it. */
static bool is_from_store(int status)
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
        return false;
    default:
        return true;
    }
}

/* Returns how many of the batch's commands were executed. The count in the reply to scripts is that
 * of their effects. */
static uint32_t count_executed(const struct redis_connection *redis, const struct reply *reply)
{
    return redis->batch.has_script ? (uint32_t)reader_count_sized(reader_of(reply->data))
                                   : (uint32_t)reply->count;
}

/* Whether the batch has changed what this server does for clients, such as by ACL SETUSER. That is
 * the last request of a batch, except in a transaction. */
static bool changed_settings(const struct redis_connection *redis)
{
    const uint32_t changes = ROW_CHANGES_USERS | ROW_CHANGES_SETTINGS;
    const struct buf *replies = &redis->batch.replies;
    struct pending_reply reply;
    size_t at = redis->batch.is_transaction ? 0 : replies->size - sizeof reply;
    for (; at < replies->size; at += sizeof reply) {
        memcpy(&reply, replies->data + at, sizeof reply);
        if (reply.form.row != NULL && (reply.form.row->flags & changes) != 0) {
            return true;
        }
    }
    return false;
}

/* Returns which state the batch has read, as tracking_note_read wants to know it. */
static uint64_t read_index(const struct redis_connection *redis, const struct reply *reply)
{
    if (!redis_sent_write(redis)) {
        return redis->reads_at_leader ? INDEX_NOT_KNOWN : 0;
    }
    return reply->revision > 0 ? reply->revision : INDEX_NOT_KNOWN;
}

/* Writes the replies from that of the store. `request`: if it is ending now; or NULL. `sentence`:
 * of an error; or NULL */
static void write_replies(struct client_connection *connection, const struct request *request,
                          const struct reply *reply, const char *sentence)
{
    struct redis_connection *redis = redis_of(connection);
    redis->state = REDIS_IDLE;
    if (redis_sent_write(redis) && reply->revision > redis->write_index) {
        redis->write_index = reply->revision;
    }
    struct store_replies store_replies = {.reader = reader_of(reply->data), .alone = reply};
    if (redis->is_command_batch) {
        store_replies.alone = NULL;
    }
    /* The store may have executed only the first part of a batch, but never of a transaction. */
    const bool may_be_partial =
        redis->is_command_batch && !redis->batch.is_transaction && reply->status == 0;
    struct writing writing = {
        .connection = connection,
        .batch = &redis->batch,
        .command_count = may_be_partial ? count_executed(redis, reply) : redis->command_count,
        .store_replies = is_from_store(reply->status) ? &store_replies : NULL,
        .status = reply->status,
        .sentence = sentence,
        .request = request,
        .read_index = read_index(redis, reply),
    };
    const bool changes_settings = redis_sent_write(redis) && changed_settings(redis);
    put_batch(&writing);
    if (changes_settings) {
        login_wait_for_change(connection);
    }
    if (redis->received.size > 0 || redis->batch.replies.size > 0 || redis->is_ending ||
        connection->ended) {
        redis_mark_ready(connection);
    }
}

/* Whether this server must apply a transaction before it can write the replies: CONFIG GET may
 * stand behind CONFIG SET. Keeps the reply then. */
static bool holds_reply(struct client_connection *connection, const struct reply *reply)
{
    struct redis_connection *redis = redis_of(connection);
    const struct kvapp_node *node = connection->node;
    if (!redis->batch.is_transaction || reply->status != 0 ||
        kv_applied_index(node->machine.kv) >= reply->revision || !changed_settings(redis)) {
        return false;
    }
    buf_clear(&redis->held_data);
    buf_append_slice(&redis->held_data, reply->data);
    redis->held_reply = *reply;
    redis->deadline_ms = shared_now_ms(&node->shared) + HELD_MS;
    redis->state = REDIS_WAITING_TO_REPLY;
    list_push(&node->front->redis->waiting, &redis->waiting);
    return true;
}

void redis_reply_held(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    const struct kvapp_node *node = connection->node;
    if (kv_applied_index(node->machine.kv) < redis->held_reply.revision && !connection->ended &&
        shared_now_ms(&node->shared) < redis->deadline_ms) {
        return;
    }
    list_remove(&redis->waiting);
    if (connection->stream == NULL || connection->closing) {
        return; /* close_state frees everything. */
    }
    redis->held_reply.data = buf_slice(&redis->held_data);
    write_replies(connection, NULL, &redis->held_reply, NULL);
    buf_done(&redis->held_data);
}

void redis_reply(struct client_connection *connection, const struct request *request,
                 const struct result *result)
{
    const struct reply *reply = &result->reply;
    char text[OUT_OF_MEMORY_SIZE];
    const char *sentence = out_of_memory_sentence(result, text);
    struct redis_connection *redis = redis_of(connection);
    if (redis->state == REDIS_WAITING_FOR_ADMIN) {
        admin_reply(connection, result);
        return;
    }
    CHECK(redis->state == REDIS_EXECUTING);
    redis->state = REDIS_IDLE;
    if (reply->status == KV_ERR_CONNECTION) {
        connection_abort(connection); /* The client left while it waited: it gets no error. */
    }
    if (connection->stream == NULL || connection->closing) {
        pipeline_batch_clear(&redis->batch);
        redis_update_size(redis);
        return;
    }
    const bool reads_elsewhere =
        request->may_go_to_leader && redis_reads_elsewhere(redis, reply->status);
    if (reads_elsewhere || (reply->status == KV_ERR_NOT_LEADER && request->term != 0)) {
        /* This server was too far behind, or the leader was lost with the command, perhaps after a
         * long stall. */
        redis->deadline_ms =
            leader_deadline_ms(&connection->node->core, shared_now_ms(&connection->node->shared));
    }
    if (reads_elsewhere) {
        redis->retry_ms = 0;
        redis_wait_for_leader(connection);
        return;
    }
    if (may_retry(reply->status) && shared_now_ms(&connection->node->shared) < redis->deadline_ms) {
        /* The server that refused the command needs a moment. */
        redis->retry_ms =
            shared_now_ms(&connection->node->shared) + connection->node->config.timing.heartbeat_ms;
        redis_wait_for_leader(connection);
        return;
    }
    if ((reply->status == KV_ERR_FULL || reply->status == KV_ERR_REFUSED) &&
        redis_sent_several(redis)) {
        /* On a full disk, reads and deletes still work. If a command needs a higher feature level
         * than the cluster has, the other commands still work. */
        redis->sends_first_alone = true;
        redis_update_size(redis);
        redis_mark_ready(connection);
        return;
    }
    if (!holds_reply(connection, reply)) {
        write_replies(connection, request, reply, sentence);
    }
}

void redis_reply_without_store(struct client_connection *connection, int status)
{
    struct redis_connection *redis = redis_of(connection);
    redis->state = REDIS_IDLE;
    struct store_replies none = {.reader = reader_of(slice_of(NULL, 0))};
    const bool lacks_users = status == KV_ERR_NO_LEADER && connection->node->core.leader != 0 &&
                             !login_is_certain(connection);
    struct writing writing = {
        .connection = connection,
        .batch = &redis->batch,
        .command_count = redis->batch.command_count,
        .store_replies = status == 0 ? &none : NULL, /* With status 0 no request needs one. */
        .status = status,
        .sentence = lacks_users ? login_unlearned_sentence : NULL,
        .read_index = INDEX_NOT_KNOWN,
    };
    put_batch(&writing);
}

void redis_answer_late(struct client_connection *connection)
{
    struct redis_connection *redis = redis_of(connection);
    redis->request_at = redis->batch.requests.size > 0 ? 0 : NO_REQUEST;
    pipeline_batch_add_bytes(&redis->batch, redis, &connection->node->front->redis->text);
    redis->reply_skip = 0; /* CLIENT REPLY SKIP applied to this reply. */
    redis_reply_without_store(connection, 0);
    redis_mark_ready(connection);
}
