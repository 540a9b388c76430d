#include "redis/large_requests/reply_stream.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "io/task.h"
#include "redis/connection.h"
#include "server/connections/front.h"
#include "store/executor/continuation.h"

#include <stdlib.h>

enum {
    TURN_BUDGET = LIMIT(1000 * 1000, 20 * 1000), /* of all streams: a millisecond or two */
    UNSENT_SIZE_MAX = LIMIT(256 * 1024, 4096),   /* for each client */
};

struct reply_stream {
    struct list link; /* in redis_server.reply_streams; the first one has the next turn */
    struct client_connection *connection; /* NULL: the stream is cancelled, and only cleans up */
    struct continuation *continuation;
    /* For each request: struct reply_form │ RESP version u8 │ notes │ the ready replies that
     * precede its own. The last two have their size in front. */
    struct buf requests;
    size_t at;       /* where the stream belongs in the connection's send buffer */
    uint64_t now_ms; /* cluster time when the request was executed */
    bool is_redis_8; /* at that time */

    struct task task; /* gets its stack when the stream starts */
    struct reply_outlet outlet;
    struct buf out;
    bool is_computing; /* The task has paused in the middle of a chunk. */
    bool uses_keys;    /* It reads this server's keys, which may change in a pause. */
};

struct reply_stream *reply_stream_new(struct client_connection *connection,
                                      struct continuation *continuation)
{
    struct reply_stream *stream = memory_new(1, sizeof *stream);
    list_init(&stream->link);
    stream->connection = connection;
    stream->continuation = continuation;
    stream->is_redis_8 = view_is_redis_8(connection->front->node);
    stream->now_ms = view_time_ms(connection->front->node);
    connection->front->redis->frozen_reply_count++;
    return stream;
}

static void free_stream(struct front *front, struct reply_stream *stream)
{
    front->redis->frozen_reply_count--;
    list_remove(&stream->link);
    continuation_free(stream->continuation, &front->loans->garbage);
    task_done(&stream->task);
    buf_done(&stream->requests);
    buf_done(&stream->out);
    free(stream);
}

void reply_stream_add(struct reply_stream *stream, const struct reply_form *form,
                      struct slice notes, const struct resp_writer *writer)
{
    struct buf *out = writer->out;
    if (stream->requests.size == 0) {
        stream->at = out->size;
    }
    buf_append(&stream->requests, form, sizeof *form);
    buf_put_u8(&stream->requests, (uint8_t)writer->version);
    buf_put_sized(&stream->requests, notes);
    (void)buf_reserve(out, 1); /* An empty buffer has no address. */
    buf_put_sized(&stream->requests, slice_of(out->data + stream->at, out->size - stream->at));
    out->size = stream->at;
}

void reply_stream_start(struct reply_stream *stream, bool is_silent)
{
    struct client_connection *connection = stream->connection;
    if (is_silent || stream->requests.size == 0) {
        free_stream(connection->front, stream);
        return;
    }
    CHECK(!connection->out.is_holding);
    (void)send_buffer_hold(&connection->out, stream->at);
    redis_of(connection)->reply_stream = stream;
    list_push(&connection->front->redis->reply_streams, &stream->link);
    node_wake(connection->front->node);
}

size_t reply_stream_memory(const struct reply_stream *stream)
{
    if (stream == NULL) {
        return 0;
    }
    /* Many streams may start in one turn, before any of them has filled its send buffers. */
    const size_t expected = !stream->task.is_running ? 2 * UNSENT_SIZE_MAX : 0;
    return expected + stream->requests.capacity + stream->out.capacity +
           continuation_memory(stream->continuation);
}

/* ---- within the task ---- */

static void on_pause_point(struct task *task)
{
    struct reply_stream *stream = CONTAINER_OF(task, struct reply_stream, task);
    if (!stream->uses_keys) {
        stream->is_computing = true;
        task_pause(task);
    }
}

static bool on_flush(struct reply_outlet *outlet)
{
    struct reply_stream *stream = CONTAINER_OF(outlet, struct reply_stream, outlet);
    stream->uses_keys = false;
    return task_wait(&stream->task);
}

static void render_all(struct task *task)
{
    struct reply_stream *stream = CONTAINER_OF(task, struct reply_stream, task);
    struct store_replies replies = {.continuation = stream->continuation,
                                    .next = continuation_next};
    struct reader requests = reader_of(buf_slice(&stream->requests));
    while (requests.left > 0 && stream->connection != NULL && stream->outlet.status == 0) {
        struct reply_form form;
        memcpy(&form, reader_bytes(&requests, sizeof form).data, sizeof form);
        const struct resp_writer writer = {
            .out = &stream->out, .version = reader_u8(&requests), .is_redis_8 = stream->is_redis_8};
        /* A scan chooses its cursor before it writes anything, and its page is only a copy. */
        stream->uses_keys = form.row != NULL && (form.row->flags & ROW_HAS_CURSOR) != 0;
        const struct rendering_context rendering = {
            .now_ms = stream->now_ms,
            .map = stream->uses_keys ? kv_map(view_keys(stream->connection->front->node)) : NULL,
            .notes = reader_sized(&requests),
            .loans = continuation_loans(stream->continuation),
            .outlet = &stream->outlet,
        };
        buf_append_slice(&stream->out, reader_sized(&requests));
        if (form.row != NULL) {
            redis_render(&form, &replies, &rendering, &writer);
        }
        for (uint32_t i = 0; form.row == NULL && i < form.count; i++) {
            (void)store_replies_next(&replies);
        }
        if (stream->out.size >= OUTLET_CHUNK_SIZE) {
            (void)on_flush(&stream->outlet);
        }
    }
}

static const struct task_kind stream_kind = {.name = "a reply stream",
                                             .stack_size = 512 * 1024,
                                             .run = render_all,
                                             .on_pause_point = on_pause_point};

/* ---- outside the task ---- */

static void cancel(struct client_connection *connection)
{
    struct reply_stream *stream = redis_of(connection)->reply_stream;
    if (stream != NULL) {
        task_cancel(&stream->task);
        stream->connection = NULL;
        redis_of(connection)->reply_stream = NULL;
        node_wake(connection->front->node);
    }
}

static void send_output(struct reply_stream *stream)
{
    struct client_connection *connection = stream->connection;
    if (connection != NULL) {
        buf_append_slice(send_buffer_begin_ahead(&connection->out), buf_slice(&stream->out));
        send_buffer_end_ahead(&connection->out);
        connection_mark_dirty(connection);
    }
    buf_clear(&stream->out);
    /* For the watchdog, a command that makes progress is not stuck. */
    stream->task.pauser.busy_ms = 0;
}

static void finish(struct front *front, struct reply_stream *stream)
{
    struct client_connection *connection = stream->connection;
    const int status = stream->outlet.status;
    free_stream(front, stream);
    if (connection == NULL) {
        return;
    }
    redis_of(connection)->reply_stream = NULL;
    if (status == 0) {
        send_buffer_pass(&connection->out, SIZE_MAX);
    } else {
        TRACE(front->trace, TRACE_WARN,
              "closing a connection because its large reply cannot be completed: %s",
              kvapp_err_sentence(status));
        connection_abort(connection);
    }
}

/* Runs a stream until it has a chunk, has used up the budget, or ends. */
static void run(struct front *front, struct reply_stream *stream, int64_t *budget)
{
    if (!stream->task.is_running) {
        task_init(&stream->task, front->scheduler, &stream_kind);
        stream->outlet.flush = on_flush;
    }
    if (stream->connection != NULL) {
        redis_of(stream->connection)->active_us = io_now_us(front->io);
        stream->connection->active_us = io_now_us(front->io);
    }
    if (stream->connection != NULL && !stream->is_computing) {
        continuation_limit_scratch(stream->continuation,
                                   (REPLY_COPIES - 1) * memory_reply_room(front->memory));
    }
    stream->is_computing = false;
    const bool has_ended = task_run(&stream->task, *budget);
    *budget = stream->task.pauser.budget - (int64_t)stream->out.size / PAUSE_COPIED_BYTES;
    if (!stream->is_computing) {
        send_output(stream);
        list_move_node(&front->redis->reply_streams, &stream->link);
    }
    if (has_ended) {
        finish(front, stream);
    }
}

static bool may_begin(struct front *front)
{
    return scheduler_admits(front->scheduler, &stream_kind,
                            minus(memory_request_room(front->memory), 2 * UNSENT_SIZE_MAX));
}

static bool can_run(struct reply_stream *stream)
{
    struct client_connection *connection = stream->connection;
    if (connection != NULL && (!connection_is_open(connection))) {
        cancel(connection);
    }
    if (stream->connection == NULL) {
        return true;
    }
    if (!stream->task.is_running) {
        return may_begin(connection->front);
    }
    struct memory_account *memory = connection->front->memory;
    const size_t unsent_size = send_buffer_size_ahead(&connection->out);
    /* A held database keeps every value that other clients replace. Buffering the reply is usually
     * much cheaper, so such a stream does not wait for its client while there is memory. */
    return unsent_size < UNSENT_SIZE_MAX / (memory->is_tight ? 4 : 1) ||
           (continuation_holds_database(stream->continuation) &&
            unsent_size < (REPLY_COPIES - 1) * memory_reply_room(memory) &&
            memory_pressure(memory) == PRESSURE_NONE);
}

/*
 * The streams take turns, chunk by chunk. One that is still computing its next chunk stays first,
 * so only one at a time allocates scratch memory, and the next one sees how much is left.
 */
static void step(struct front *front)
{
    struct list *streams = &front->redis->reply_streams;
    if (list_empty(streams)) {
        return;
    }
    struct list waiting;
    list_init(&waiting);
    for (int64_t budget = TURN_BUDGET; budget > 0 && !list_empty(streams);) {
        struct reply_stream *stream = CONTAINER_OF(streams->next, struct reply_stream, link);
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a stream leaves the list before its end. */
        if (can_run(stream)) {
            run(front, stream, &budget);
            node_wake(front->node);
        } else {
            list_move_node(&waiting, &stream->link);
        }
    }
    list_move(streams, &waiting);
}

static void init(struct front *front)
{
    list_init(&front->redis->reply_streams);
}

static void done(struct front *front)
{
    while (!list_empty(&front->redis->reply_streams)) {
        step(front);
    }
}

const struct redis_hooks reply_streams_hooks = {
    .init = init, .step = step, .done = done, .closed = cancel};
