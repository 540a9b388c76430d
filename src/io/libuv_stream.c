/*
 * TCP streams of the libuv backend.
 *
 *     connecting ──► open ──► closing ──► freed
 *          │ libuv_connect_cancel  ▲
 *          └───────────────────────┘
 *
 * Closing a stream always takes the same steps: uv_close, on_stream_closed and the ready queue,
 * where a send that is still in flight comes first. So the send completes before the close, and
 * nothing points to the record when it is freed.
 */
#include "base/memory.h"
#include "io/libuv.h"
#include "io/posix.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

struct libuv_stream {
    struct io_stream base;
    struct libuv *libuv;
    uv_tcp_t tcp;
    struct io_receive *receive; /* NULL: paused */
    bool ended;                 /* the end or the error was reported to the callee */
    struct io_send *send;       /* NULL: none in flight */
    uv_write_t write;
    int64_t send_total;  /* bytes of all parts */
    int64_t send_result; /* valid when the send has ended */
    struct io_ready send_ready;
    bool closing;
    struct io_close *close;
    struct io_ready close_ready;
};

static const struct io_stream_calls stream_calls;

static struct libuv_stream *stream_of(struct io_stream *stream)
{
    return CONTAINER_OF(stream, struct libuv_stream, base);
}

/* ---- the life of a stream ---- */

static struct libuv_stream *stream_new(struct libuv *libuv)
{
    struct libuv_stream *stream = memory_new(1, sizeof *stream);
    stream->base = (struct io_stream){.calls = &stream_calls, .fd = -1};
    stream->libuv = libuv;
    int err = uv_tcp_init(&libuv->loop, &stream->tcp);
    CHECK(err == 0);
    return stream;
}

static void finish_close(struct io_ready *ready)
{
    struct libuv_stream *stream = CONTAINER_OF(ready, struct libuv_stream, close_ready);
    CHECK(stream->send == NULL);
    struct io_close *close = stream->close;
    free(stream);
    if (close != NULL) {
        close->on_done(close);
    }
}

static void on_stream_closed(uv_handle_t *handle)
{
    struct libuv_stream *stream = CONTAINER_OF(handle, struct libuv_stream, tcp);
    io_ready_push(&stream->libuv->io, &stream->close_ready, finish_close);
}

static void stream_close(struct io_stream *base, struct io_close *close)
{
    struct libuv_stream *stream = stream_of(base);
    CHECK(!stream->closing);
    stream->closing = true;
    base->fd = -1;
    stream->close = close;
    stream->receive = NULL;
    uv_close((uv_handle_t *)&stream->tcp, on_stream_closed);
}

/* Gives the socket to the stream, or closes it after an error. */
static int take_socket(struct libuv_stream *stream, int fd)
{
    const int err = uv_tcp_open(&stream->tcp, fd);
    if (err != 0) {
        (void)close(fd);
        return err;
    }
    stream->base.fd = fd;
    return 0;
}

int libuv_adopt(struct io *io, int fd, struct io_stream **ret_stream)
{
    struct libuv_stream *stream = stream_new(libuv_of(io));
    int err = take_socket(stream, fd);
    if (err != 0) {
        stream_close(&stream->base, NULL);
        return err;
    }
    socket_peer(fd, &stream->base.peer);
    *ret_stream = &stream->base;
    return 0;
}

/* ---- connecting ---- */

struct libuv_connect {
    uv_connect_t request;
    struct io_connect *connect;
    struct libuv_stream *stream;
    int err; /* the error, if the attempt failed at once */
    struct io_ready ready;
};

static void finish_connect(struct libuv_connect *own, int err)
{
    struct io_connect *connect = own->connect;
    struct libuv_stream *stream = own->stream;
    free(own);
    connect->backend = NULL;
    if (err == 0) {
        connect->on_done(connect, &stream->base, 0);
        return;
    }
    if (!stream->closing) {
        stream_close(&stream->base, NULL);
    }
    connect->on_done(connect, NULL, err);
}

static void on_connect(uv_connect_t *request, int err)
{
    struct libuv_connect *own = CONTAINER_OF(request, struct libuv_connect, request);
    libuv_turn(own->stream->libuv);
    finish_connect(own, own->stream->closing ? -ECANCELED : err);
}

static void on_connect_failed(struct io_ready *ready)
{
    struct libuv_connect *own = CONTAINER_OF(ready, struct libuv_connect, ready);
    finish_connect(own, own->err);
}

void libuv_connect_start(struct io *io, struct io_connect *connect,
                         const struct io_address *address)
{
    struct libuv_connect *own = memory_new(1, sizeof *own);
    own->connect = connect;
    own->stream = stream_new(libuv_of(io));
    own->stream->base.peer = *address;
    connect->backend = own;
    const int fd = socket_new(address);
    own->err = fd < 0 ? fd : take_socket(own->stream, fd);
    if (own->err == 0) {
        own->err = uv_tcp_connect(&own->request, &own->stream->tcp,
                                  (const struct sockaddr *)address->bytes, on_connect);
    }
    if (own->err != 0) {
        io_ready_push(io, &own->ready, on_connect_failed);
    }
}

void libuv_connect_cancel(struct io *, struct io_connect *connect)
{
    struct libuv_connect *own = connect->backend;
    if (own == NULL) {
        return;
    }
    if (own->err != 0) {
        own->err = -ECANCELED;
    } else if (!own->stream->closing) {
        stream_close(&own->stream->base, NULL);
    }
}

/* ---- receiving ---- */

static void on_allocate(uv_handle_t *handle, size_t, uv_buf_t *ret_buffer)
{
    struct libuv_stream *stream = CONTAINER_OF(handle, struct libuv_stream, tcp);
    uint8_t *bytes = stream->libuv->receive_buffer;
    *ret_buffer = uv_buf_init((char *)bytes, LIBUV_RECEIVE_SIZE);
}

static void on_read(uv_stream_t *handle, ssize_t size, const uv_buf_t *buffer)
{
    struct libuv_stream *stream = CONTAINER_OF(handle, struct libuv_stream, tcp);
    /* libuv uses 0 for "nothing to read". */
    if (size == 0 || stream->receive == NULL) {
        return;
    }
    libuv_turn(stream->libuv);
    struct io_receive *receive = stream->receive;
    if (size > 0) {
        receive->on_done(receive, slice_of(buffer->base, (size_t)size), 0);
        return;
    }
    stream->ended = true;
    stream->receive = NULL;
    (void)uv_read_stop(handle);
    receive->on_done(receive, slice_of(NULL, 0), size == UV_EOF ? 0 : size);
}

static void receive_start(struct io_stream *base, struct io_receive *receive)
{
    struct libuv_stream *stream = stream_of(base);
    CHECK(!stream->closing);
    if (stream->ended) {
        return;
    }
    if (stream->receive == NULL) {
        int err = uv_read_start((uv_stream_t *)&stream->tcp, on_allocate, on_read);
        CHECK(err == 0);
    }
    stream->receive = receive;
}

static void receive_pause(struct io_stream *base)
{
    struct libuv_stream *stream = stream_of(base);
    stream->receive = NULL;
    (void)uv_read_stop((uv_stream_t *)&stream->tcp);
}

/* ---- sending ---- */

static void finish_send(struct libuv_stream *stream, int64_t result)
{
    struct io_send *send = stream->send;
    stream->send = NULL;
    send->on_done(send, result);
}

static void on_send_ready(struct io_ready *ready)
{
    struct libuv_stream *stream = CONTAINER_OF(ready, struct libuv_stream, send_ready);
    finish_send(stream, stream->send_result);
}

static void on_written(uv_write_t *write, int status)
{
    struct libuv_stream *stream = CONTAINER_OF(write, struct libuv_stream, write);
    libuv_turn(stream->libuv);
    finish_send(stream, status == 0 ? stream->send_total : status);
}

static unsigned buffers_of(const struct iovec *parts, size_t count,
                           uv_buf_t ret_buffers[IO_SEND_PARTS_MAX])
{
    for (size_t i = 0; i < count; i++) {
        ret_buffers[i] = (uv_buf_t){.base = parts[i].iov_base, .len = parts[i].iov_len};
    }
    return (unsigned)count;
}

/* Sends what the socket takes at once. libuv sends the rest when there is space. */
static int64_t send_now(struct libuv_stream *stream, struct io_send *send)
{
    uv_stream_t *handle = (uv_stream_t *)&stream->tcp;
    uv_buf_t buffers[IO_SEND_PARTS_MAX];
    struct iovec *parts = send->parts;
    size_t count = send->part_count;
    unsigned buffer_count = buffers_of(parts, count, buffers);
    int taken = stream->send_total == 0 ? 0 : uv_try_write(handle, buffers, buffer_count);
    if (taken < 0 && taken != -EAGAIN) {
        return taken;
    }
    parts_advance(&parts, &count, taken > 0 ? (size_t)taken : 0);
    if (count == 0) {
        return stream->send_total;
    }
    buffer_count = buffers_of(parts, count, buffers);
    int err = uv_write(&stream->write, handle, buffers, buffer_count, on_written);
    return err == 0 ? -EINPROGRESS : err;
}

static void send_start(struct io_stream *base, struct io_send *send)
{
    struct libuv_stream *stream = stream_of(base);
    CHECK(!stream->closing);
    CHECK(stream->send == NULL);
    stream->send = send;
    stream->send_total = (int64_t)parts_size(send->parts, send->part_count);
    stream->send_result = send_now(stream, send);
    if (stream->send_result != -EINPROGRESS) {
        io_ready_push(&stream->libuv->io, &stream->send_ready, on_send_ready);
    }
}

static const struct io_stream_calls stream_calls = {
    .receive_start = receive_start,
    .receive_pause = receive_pause,
    .send_start = send_start,
    .close = stream_close,
};
