/*
 * One end of a connection, as its process sees it.
 *
 *     open ──► broken (reset, timed out, cut off) ──► closing ──► freed
 *       └─────────────────────────────────────────────▲
 *
 * The process first receives the bytes that arrived before the end or the error. As with TCP,
 * closing a stream with unread bytes resets the connection. A closing stream has no connection. At
 * most one completion of each kind is queued.
 */
#include "sim/world/sim_world.h"

#include "base/amounts.h"
#include "base/memory.h"

#include <errno.h>
#include <stdlib.h>

static const struct io_stream_calls stream_calls;

static struct sim_stream *stream_of(struct io_stream *stream)
{
    return CONTAINER_OF(stream, struct sim_stream, base);
}

static struct sim_pipe *pipe_in(const struct sim_stream *stream)
{
    return &stream->connection->pipes[1 - stream->side];
}

static struct sim_pipe *pipe_out(const struct sim_stream *stream)
{
    return &stream->connection->pipes[stream->side];
}

struct sim_stream *sim_stream_new(struct sim_io *io, struct sim_connection *connection, int side)
{
    CHECK(connection->ends[side] == NULL);
    struct sim_stream *stream = memory_new(1, sizeof *stream);
    list_init(&stream->node);
    stream->io = io;
    stream->connection = connection;
    stream->side = side;
    stream->base = (struct io_stream){
        .calls = &stream_calls, .fd = -1, .peer = connection->addresses[1 - side]};
    connection->ends[side] = stream;
    return stream;
}

/* ---- receiving ---- */

static size_t arrived(const struct sim_stream *stream)
{
    return stream->connection == NULL ? 0 : pipe_in(stream)->arrived;
}

static bool has_news(const struct sim_stream *stream)
{
    bool ended = stream->connection != NULL && pipe_in(stream)->end_arrived;
    return arrived(stream) > 0 || stream->broken != 0 || ended;
}

static void on_receive_ready(struct io_ready *ready);

void sim_stream_wake(struct sim_stream *stream)
{
    if (stream->receive != NULL && !stream->receive_pending && has_news(stream)) {
        stream->receive_pending = true;
        sim_ready(stream->io, &stream->receive_ready, on_receive_ready);
    }
}

static void on_receive_ready(struct io_ready *ready)
{
    struct sim_stream *stream = CONTAINER_OF(ready, struct sim_stream, receive_ready);
    struct io_receive *receive = stream->receive;
    stream->receive_pending = false;
    if (receive == NULL || !has_news(stream)) {
        return;
    }
    if (arrived(stream) > 0) {
        struct sim_io *io = stream->io;
        if (io->receive_buffer == NULL) {
            io->receive_buffer = memory_grow(NULL, SIM_RECEIVE_SIZE);
        }
        size_t size = sim_pipe_take(pipe_in(stream), io->receive_buffer, SIM_RECEIVE_SIZE);
        /* before `on_done`, which may close the stream */
        sim_stream_wake(stream);
        receive->on_done(receive, slice_of(io->receive_buffer, size), 0);
        return;
    }
    stream->told_end = true;
    stream->receive = NULL;
    receive->on_done(receive, slice_of(NULL, 0), stream->broken);
}

static void receive_start(struct io_stream *base, struct io_receive *receive)
{
    struct sim_stream *stream = stream_of(base);
    CHECK(!stream->closing);
    if (!stream->told_end) {
        stream->receive = receive;
        sim_stream_wake(stream);
    }
}

static void receive_pause(struct io_stream *base)
{
    stream_of(base)->receive = NULL;
}

/* ---- sending ---- */

static void on_send_ready(struct io_ready *ready)
{
    struct sim_stream *stream = CONTAINER_OF(ready, struct sim_stream, send_ready);
    struct io_send *send = stream->send;
    stream->send = NULL;
    stream->send_pending = false;
    send->on_done(send, stream->send_result);
}

static void send_finish(struct sim_stream *stream, int64_t result)
{
    CHECK(stream->send != NULL);
    CHECK(!stream->send_pending);
    stream->send_pending = true;
    stream->send_result = result;
    if (result >= 0 && stream->send->is_quiet) {
        io_ready_push(&stream->io->io, &stream->send_ready, on_send_ready);
    } else {
        sim_ready(stream->io, &stream->send_ready, on_send_ready);
    }
}

/* Sends as much as the buffer can take. */
static void send_more(struct sim_stream *stream)
{
    const struct io_send *send = stream->send;
    struct sim_pipe *pipe = pipe_out(stream);
    while (stream->send_part < send->part_count) {
        const struct iovec *part = &send->parts[stream->send_part];
        size_t left = part->iov_len - stream->send_offset;
        const size_t size = least(left, sim_pipe_room(pipe));
        if (size > 0) {
            sim_pipe_send(pipe, (const uint8_t *)part->iov_base + stream->send_offset, size);
            stream->send_offset += size;
        }
        if (size < left) {
            return;
        }
        stream->send_part++;
        stream->send_offset = 0;
    }
    send_finish(stream, stream->send_total);
}

void sim_stream_room(struct sim_stream *stream)
{
    if (stream->send != NULL && !stream->send_pending) {
        send_more(stream);
    }
}

static void send_start(struct io_stream *base, struct io_send *send)
{
    struct sim_stream *stream = stream_of(base);
    CHECK(!stream->closing);
    CHECK(stream->send == NULL);
    stream->send = send;
    stream->send_part = 0;
    stream->send_offset = 0;
    stream->send_total = (int64_t)parts_size(send->parts, send->part_count);
    if (stream->broken != 0) {
        send_finish(stream, -EPIPE);
    } else {
        send_more(stream);
    }
}

/* ---- the end ---- */

void sim_stream_break(struct sim_stream *stream, int64_t error)
{
    CHECK(error < 0);
    if (stream->broken != 0) {
        return;
    }
    stream->broken = error;
    if (stream->send != NULL && !stream->send_pending) {
        send_finish(stream, error);
    }
    sim_stream_wake(stream);
}

void sim_stream_cut_off(struct sim_stream *stream)
{
    stream->connection = NULL;
    if (stream->closing) {
        return;
    }
    if (stream->send_pending) {
        stream->send_result = -ECONNRESET;
    }
    if (stream->broken == 0) {
        sim_stream_break(stream, -ECONNRESET);
    }
}

static void on_close_ready(struct io_ready *ready)
{
    struct sim_stream *stream = CONTAINER_OF(ready, struct sim_stream, close_ready);
    CHECK(stream->send == NULL);
    struct io_close *close = stream->close;
    list_remove(&stream->node);
    free(stream);
    if (close != NULL) {
        close->on_done(close);
    }
}

static void leave_connection(struct sim_stream *stream)
{
    struct sim_connection *connection = stream->connection;
    bool unread = arrived(stream) > 0;
    connection->ends[stream->side] = NULL;
    if (unread) {
        sim_pipe_reset(pipe_out(stream));
    } else {
        sim_pipe_end(pipe_out(stream));
    }
    stream->connection = NULL;
    sim_connection_release(connection);
}

/* True if sent data waits for a blocked link or for a machine that is off. */
bool sim_stream_is_cut_off(const struct io_stream *base, uint64_t)
{
    const struct sim_stream *stream = CONTAINER_OF(base, const struct sim_stream, base);
    return stream->connection != NULL && !list_empty(&pipe_out(stream)->parked);
}

static void stream_close(struct io_stream *base, struct io_close *close)
{
    struct sim_stream *stream = stream_of(base);
    CHECK(!stream->closing);
    stream->closing = true;
    stream->close = close;
    stream->receive = NULL;
    if (stream->receive_pending) {
        list_remove(&stream->receive_ready.node);
        stream->receive_pending = false;
    }
    if (stream->connection != NULL) {
        leave_connection(stream);
    }
    if (stream->send != NULL && !stream->send_pending) {
        send_finish(stream, -ECANCELED);
    }
    sim_ready(stream->io, &stream->close_ready, on_close_ready);
}

static const struct io_stream_calls stream_calls = {
    .receive_start = receive_start,
    .receive_pause = receive_pause,
    .send_start = send_start,
    .close = stream_close,
};
