/*
 * Listening and connecting with io_uring.
 *
 * A listener polls its socket and then calls accept. A multishot accept would take all waiting
 * connections before this side sees the first one, and could use up the descriptors that are needed
 * for files.
 */
#include "base/memory.h"
#include "io/posix.h"
#include "io/uring.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

/* ---- listening ---- */

struct uring_listener {
    struct uring_poll poll;
    struct socket_listener socket;
};

static bool on_connections(struct uring_poll *poll)
{
    return socket_accept(&CONTAINER_OF(poll, struct uring_listener, poll)->socket);
}

static void on_pause_over(struct io_timer *timer)
{
    struct uring_listener *listener = CONTAINER_OF(timer, struct uring_listener, socket.pause);
    uring_start(listener->poll.uring, &listener->poll.request);
}

static void listener_close(struct io_listener *base)
{
    struct uring_listener *listener = CONTAINER_OF(base, struct uring_listener, socket.base);
    io_timer_cancel(listener->socket.io, &listener->socket.pause);
    listener->socket.accept = NULL;
    /* The request in flight keeps the socket open for a while, so end the listening explicitly. */
    (void)shutdown(listener->socket.fd, SHUT_RDWR);
    uring_poll_stop(&listener->poll);
}

int uring_listen(struct io *io, const struct io_address *address, struct io_accept *accept,
                 struct io_listener **ret_listener)
{
    struct uring_listener *listener = memory_new(1, sizeof *listener);
    int err = socket_listen(&listener->socket, io, address, accept);
    if (err != 0) {
        free(listener);
        return err;
    }
    listener->socket.base.close = listener_close;
    listener->poll = (struct uring_poll){.owns_fd = true, .on_readable = on_connections};
    io_timer_init(&listener->socket.pause, on_pause_over);
    uring_poll_start(io, &listener->poll, listener->socket.fd);
    *ret_listener = &listener->socket.base;
    return 0;
}

/* ---- connecting ---- */

struct uring_connect {
    struct uring *uring;
    struct io_connect *connect; /* NULL: `on_done` was called */
    struct io_address address;
    int fd; /* the socket, or the negative errno if it could not be created */
    bool cancelled;
    struct uring_request connecting;
    struct uring_request cancel;
    struct io_ready ready;
};

static void connect_gone(struct uring_connect *own)
{
    if (!own->connecting.in_flight && !own->cancel.in_flight) {
        free(own);
    }
}

static void finish_connect(struct uring_connect *own, int result)
{
    struct io_connect *connect = own->connect;
    struct io_stream *stream = NULL;
    if (result == 0) {
        stream = uring_stream_new(own->uring, own->fd, &own->address);
    } else if (own->fd >= 0) {
        (void)close(own->fd);
    }
    own->connect = NULL;
    connect->backend = NULL;
    connect_gone(own);
    connect->on_done(connect, stream, result);
}

static void prepare_connecting(struct uring_request *request, struct io_uring_sqe *sqe)
{
    struct uring_connect *own = CONTAINER_OF(request, struct uring_connect, connecting);
    io_uring_prep_connect(sqe, own->fd, (const struct sockaddr *)own->address.bytes,
                          own->address.size);
}

static void on_connecting(struct uring_request *request, int result, unsigned)
{
    struct uring_connect *own = CONTAINER_OF(request, struct uring_connect, connecting);
    bool again = result == -EINTR || result == -EAGAIN;
    if (again && !own->cancelled) {
        uring_start(own->uring, request);
    } else {
        finish_connect(own, again ? -ECANCELED : result);
    }
}

static void on_connect_failed(struct io_ready *ready)
{
    struct uring_connect *own = CONTAINER_OF(ready, struct uring_connect, ready);
    finish_connect(own, own->cancelled ? -ECANCELED : own->fd);
}

static void on_connect_cancel(struct uring_request *request, int, unsigned)
{
    connect_gone(CONTAINER_OF(request, struct uring_connect, cancel));
}

void uring_connect_start(struct io *io, struct io_connect *connect,
                         const struct io_address *address)
{
    struct uring_connect *own = memory_new(1, sizeof *own);
    own->uring = uring_of(io);
    own->connect = connect;
    own->address = *address;
    own->connecting =
        (struct uring_request){.prepare = prepare_connecting, .complete = on_connecting};
    own->cancel = (struct uring_request){
        .prepare = uring_prepare_cancel, .target = &own->connecting, .complete = on_connect_cancel};
    connect->backend = own;
    own->fd = socket_new(address);
    if (own->fd < 0) {
        io_ready_push(io, &own->ready, on_connect_failed);
    } else {
        uring_start(own->uring, &own->connecting);
    }
}

void uring_connect_cancel(struct io *, struct io_connect *connect)
{
    struct uring_connect *own = connect->backend;
    if (own == NULL || own->cancelled) {
        return;
    }
    own->cancelled = true;
    if (own->connecting.in_flight) {
        uring_start(own->uring, &own->cancel);
    }
}
