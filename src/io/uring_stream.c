/*
 * TCP streams with io_uring.
 *
 * One multishot request receives everything and takes its buffers from the ring. The wanted state
 * and the state in the kernel can differ for a while. After every change, stream_update compares
 * them and starts the next step:
 *
 *     wanted, not in flight    start to receive, unless the stream still keeps bytes
 *     in flight, not wanted    cancel the request
 *     closing                  cancel the receive and the send; when nothing is in flight any
 *                              more, close the descriptor and complete the close
 *
 * A cancellation identifies its target by request, which the kernel finds in a hash table.
 * Cancelling by descriptor would search the requests of all streams, so closing many would take
 * quadratic time.
 *
 * The kernel may deliver bytes until a cancellation takes effect. The stream keeps them, and the
 * end of the stream, for the next io_receive_start. The number of receive buffers limits how much
 * that can be. A frugal stream (io_receive.is_frugal) receives one buffer per request instead.
 *
 * A closing stream waits for every request, including cancellations. So no request refers to a
 * descriptor when it is closed, or to a record when it is freed.
 */
#include "base/memory.h"
#include "io/posix.h"
#include "io/uring.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum { KEPT_PIECE_SIZE = 64 * 1024 };

struct uring_stream {
    struct io_stream base;
    struct uring *uring;

    struct io_receive *receive; /* NULL: paused */
    struct uring_request receiving;
    struct uring_request receive_cancel;
    bool is_frugal; /* see struct io_receive */
    bool cancelled; /* the receive in flight is being cancelled */
    bool ended;     /* the kernel has reported the end or an error */
    bool end_told;
    int end_result;
    struct buf kept;   /* bytes that arrived while paused */
    size_t given_size; /* bytes at the start of `kept` that were delivered */
    bool kept_queued;
    struct io_ready kept_ready;

    struct io_send *send; /* NULL: none in flight */
    struct uring_request sending;
    struct uring_request send_cancel;
    bool is_send_cancelled;
    struct msghdr message;
    int64_t sent;
    struct io_ready send_ready;

    bool closing;
    bool closed;
    struct io_close *close;
    struct io_ready close_ready;
};

static void stream_update(struct uring_stream *stream);

static struct uring_stream *stream_of(struct io_stream *stream)
{
    return CONTAINER_OF(stream, struct uring_stream, base);
}

/* ---- receiving ---- */

/* Delivers the kept bytes while the callee wants them, and then the end of the stream. */
static void deliver_kept(struct io_ready *ready)
{
    struct uring_stream *stream = CONTAINER_OF(ready, struct uring_stream, kept_ready);
    stream->kept_queued = false;
    while (stream->receive != NULL && stream->given_size < stream->kept.size) {
        size_t size = stream->kept.size - stream->given_size;
        size = size < KEPT_PIECE_SIZE ? size : KEPT_PIECE_SIZE;
        struct slice piece = slice_of(stream->kept.data + stream->given_size, size);
        stream->given_size += size;
        stream->receive->on_done(stream->receive, piece, 0);
    }
    if (stream->given_size < stream->kept.size) {
        return;
    }
    buf_done(&stream->kept);
    stream->given_size = 0;
    stream_update(stream);
    if (stream->ended && !stream->end_told && stream->receive != NULL) {
        struct io_receive *receive = stream->receive;
        stream->end_told = true;
        stream->receive = NULL;
        receive->on_done(receive, slice_of(NULL, 0), stream->end_result);
    }
}

static void queue_kept(struct uring_stream *stream)
{
    bool something = stream->kept.size > 0 || (stream->ended && !stream->end_told);
    if (something && stream->receive != NULL && !stream->kept_queued) {
        stream->kept_queued = true;
        io_ready_push(&stream->uring->io, &stream->kept_ready, deliver_kept);
    }
}

static void received_bytes(struct uring_stream *stream, const uint8_t *bytes, size_t size)
{
    if (stream->closing) {
        return;
    }
    if (stream->receive != NULL && stream->kept.size == 0) {
        stream->receive->on_done(stream->receive, slice_of(bytes, size), 0);
    } else {
        buf_append(&stream->kept, bytes, size);
    }
}

static void on_receiving(struct uring_request *request, int result, unsigned flags)
{
    struct uring_stream *stream = CONTAINER_OF(request, struct uring_stream, receiving);
    if (result > 0) {
        received_bytes(stream, uring_buffer(stream->uring, flags), (size_t)result);
    }
    if ((flags & IORING_CQE_F_BUFFER) != 0) {
        uring_buffer_return(stream->uring, flags);
    } else if (result == -ENOBUFS) {
        uring_provide_buffers(stream->uring, URING_BUFFERS);
    }
    if (!request->in_flight) {
        /* If no buffer was free, start again: all buffers are free at the end of the turn. */
        bool again = result == -ENOBUFS || result == -EINTR || result == -EAGAIN ||
                     (result == -ECANCELED && stream->cancelled);
        stream->cancelled = false;
        if (result <= 0 && !again) {
            stream->ended = true;
            stream->end_result = result;
            if (!stream->closing) {
                queue_kept(stream);
            }
        }
    }
    stream_update(stream);
}

static void prepare_receiving(struct uring_request *request, struct io_uring_sqe *sqe)
{
    struct uring_stream *stream = CONTAINER_OF(request, struct uring_stream, receiving);
    if (stream->is_frugal) {
        io_uring_prep_recv(sqe, stream->base.fd, NULL, URING_BUFFER_SIZE, 0);
    } else {
        io_uring_prep_recv_multishot(sqe, stream->base.fd, NULL, 0, 0);
    }
    sqe->flags |= IOSQE_BUFFER_SELECT;
    sqe->buf_group = URING_BUFFER_GROUP;
}

/* A cancellation misses a request that the kernel is about to retry. stream_update repeats it. */
static void on_receive_cancel(struct uring_request *request, int result, unsigned)
{
    struct uring_stream *stream = CONTAINER_OF(request, struct uring_stream, receive_cancel);
    stream->cancelled = stream->cancelled && result != -ENOENT;
    stream_update(stream);
}

static void cancel_receiving(struct uring_stream *stream)
{
    if (stream->receiving.in_flight && !stream->cancelled && !stream->receive_cancel.in_flight) {
        stream->cancelled = true;
        uring_start(stream->uring, &stream->receive_cancel);
    }
}

static void receive_start(struct io_stream *base, struct io_receive *receive)
{
    struct uring_stream *stream = stream_of(base);
    CHECK(!stream->closing);
    if (!stream->end_told) {
        stream->receive = receive;
        stream->is_frugal = receive->is_frugal;
        queue_kept(stream);
        stream_update(stream);
    }
}

static void receive_pause(struct io_stream *base)
{
    struct uring_stream *stream = stream_of(base);
    CHECK(!stream->closing);
    stream->receive = NULL;
    stream_update(stream);
}

/* ---- sending ---- */

static void finish_send(struct uring_stream *stream, int64_t result)
{
    struct io_send *send = stream->send;
    stream->send = NULL;
    send->on_done(send, result);
}

static void on_nothing_sent(struct io_ready *ready)
{
    finish_send(CONTAINER_OF(ready, struct uring_stream, send_ready), 0);
}

static void prepare_sending(struct uring_request *request, struct io_uring_sqe *sqe)
{
    struct uring_stream *stream = CONTAINER_OF(request, struct uring_stream, sending);
    enum { FLAGS = MSG_NOSIGNAL | MSG_WAITALL };
    if (stream->message.msg_iovlen == 1) {
        const struct iovec *part = stream->message.msg_iov;
        io_uring_prep_send(sqe, stream->base.fd, part->iov_base, part->iov_len, FLAGS);
    } else {
        io_uring_prep_sendmsg(sqe, stream->base.fd, &stream->message, FLAGS);
    }
}

static void on_sending(struct uring_request *request, int result, unsigned)
{
    struct uring_stream *stream = CONTAINER_OF(request, struct uring_stream, sending);
    bool again = result == -EINTR || result == -EAGAIN;
    if (result < 0 && !again) {
        finish_send(stream, result);
        stream_update(stream);
        return;
    }
    if (result > 0) {
        stream->sent += result;
        parts_advance(&stream->message.msg_iov, &stream->message.msg_iovlen, (size_t)result);
    }
    if (stream->message.msg_iovlen == 0) {
        finish_send(stream, stream->sent);
    } else if (stream->closing) {
        finish_send(stream, -ECANCELED);
    } else {
        uring_start(stream->uring, request);
    }
    stream_update(stream);
}

static void on_send_cancel(struct uring_request *request, int result, unsigned)
{
    struct uring_stream *stream = CONTAINER_OF(request, struct uring_stream, send_cancel);
    stream->is_send_cancelled = result != -ENOENT;
    stream_update(stream);
}

static void cancel_sending(struct uring_stream *stream)
{
    if (stream->sending.in_flight && !stream->is_send_cancelled) {
        stream->is_send_cancelled = true;
        uring_start(stream->uring, &stream->send_cancel);
    }
}

bool uring_ends_quiet_send(struct uring_request *request, int result)
{
    if (request->complete != on_sending) {
        return false;
    }
    const struct uring_stream *stream = CONTAINER_OF(request, struct uring_stream, sending);
    return stream->send->is_quiet && !stream->closing && stream->message.msg_iovlen == 1 &&
           result > 0 && (size_t)result == stream->message.msg_iov->iov_len;
}

static void send_start(struct io_stream *base, struct io_send *send)
{
    struct uring_stream *stream = stream_of(base);
    CHECK(!stream->closing);
    CHECK(stream->send == NULL);
    stream->send = send;
    stream->sent = 0;
    stream->message = (struct msghdr){.msg_iov = send->parts, .msg_iovlen = send->part_count};
    parts_advance(&stream->message.msg_iov, &stream->message.msg_iovlen, 0);
    if (stream->message.msg_iovlen == 0) {
        io_ready_push(&stream->uring->io, &stream->send_ready, on_nothing_sent);
    } else {
        uring_start(stream->uring, &stream->sending);
    }
}

/* ---- the life of a stream ---- */

static void finish_close(struct io_ready *ready)
{
    struct uring_stream *stream = CONTAINER_OF(ready, struct uring_stream, close_ready);
    CHECK(stream->send == NULL);
    struct io_close *close = stream->close;
    buf_done(&stream->kept);
    free(stream);
    if (close != NULL) {
        close->on_done(close);
    }
}

static void update_closing(struct uring_stream *stream)
{
    cancel_receiving(stream);
    cancel_sending(stream);
    if (stream->receiving.in_flight || stream->sending.in_flight ||
        stream->receive_cancel.in_flight || stream->send_cancel.in_flight || stream->closed) {
        return;
    }
    stream->closed = true;
    (void)close(stream->base.fd);
    /* after deliveries and empty sends that are still in the ready queue */
    io_ready_push(&stream->uring->io, &stream->close_ready, finish_close);
}

static void stream_update(struct uring_stream *stream)
{
    if (stream->closing) {
        update_closing(stream);
        return;
    }
    bool wanted = stream->receive != NULL && !stream->ended;
    /* Deliver the kept bytes first. Otherwise each pause could add more of them. */
    if (wanted && !stream->receiving.in_flight && stream->kept.size == 0) {
        uring_start(stream->uring, &stream->receiving);
    }
    if (!wanted) {
        cancel_receiving(stream);
    }
}

static void stream_close(struct io_stream *base, struct io_close *close)
{
    struct uring_stream *stream = stream_of(base);
    CHECK(!stream->closing);
    stream->closing = true;
    stream->close = close;
    stream->receive = NULL;
    stream_update(stream);
}

static const struct io_stream_calls stream_calls = {
    .receive_start = receive_start,
    .receive_pause = receive_pause,
    .send_start = send_start,
    .close = stream_close,
};

struct io_stream *uring_stream_new(struct uring *uring, int fd, const struct io_address *peer)
{
    CHECK(fd >= 0);
    struct uring_stream *stream = memory_new(1, sizeof *stream);
    stream->base = (struct io_stream){.calls = &stream_calls, .fd = fd, .peer = *peer};
    stream->uring = uring;
    stream->receiving =
        (struct uring_request){.prepare = prepare_receiving, .complete = on_receiving};
    stream->receive_cancel = (struct uring_request){.prepare = uring_prepare_cancel,
                                                    .target = &stream->receiving,
                                                    .complete = on_receive_cancel};
    stream->sending = (struct uring_request){.prepare = prepare_sending, .complete = on_sending};
    stream->send_cancel = (struct uring_request){
        .prepare = uring_prepare_cancel, .target = &stream->sending, .complete = on_send_cancel};
    return &stream->base;
}

int uring_adopt(struct io *io, int fd, struct io_stream **ret_stream)
{
    struct io_address peer;
    socket_peer(fd, &peer);
    *ret_stream = uring_stream_new(uring_of(io), fd, &peer);
    return 0;
}
