/*
 * A listener whose connections the first network thread accepts. The main thread assigns each
 * connection to a network thread, and passes it to the listener's owner.
 *
 * The thread accepts one batch for each order. So connections that the owner has not seen yet, or
 * has refused, cannot use up the descriptors that are needed for files.
 *
 *     order_batch ─► on_batch_ordered, on_connections ─► on_accepted ... on_batch_done ─► (again)
 */
#include "io/threads/threads.h"

#include "base/memory.h"
#include "io/posix.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    BATCH_MAX = 48,
    CLOSING_MAX = 16,       /* While more connections wait to be closed, none is accepted, */
    CLOSING_WAIT_US = 1000, /* and the listener looks again after this time. */
};

struct thread_listener {
    struct socket_listener socket; /* The network thread only reads its descriptor. */
    struct network_thread *thread;

    /* of the network thread */
    struct io_watch watch;
    bool is_watching;
};

static void on_accepted(void *subject, int64_t fd, struct slice peer);
static void on_batch_done(void *subject, int64_t err, struct slice nothing);
static void on_closed(void *subject, int64_t unused, struct slice nothing);

/* ---- on the network thread ---- */

static void stop_watching(struct thread_listener *listener)
{
    if (listener->is_watching) {
        listener->is_watching = false;
        listener->thread->io->calls->watch_stop(listener->thread->io, &listener->watch);
    }
}

static void on_connections(struct io_watch *watch)
{
    struct thread_listener *listener = CONTAINER_OF(watch, struct thread_listener, watch);
    struct call_queue *reports = &listener->thread->reports;
    int fd = 0;
    for (int i = 0; i < BATCH_MAX && fd >= 0; i++) {
        fd = socket_accept_next(listener->socket.fd);
        if (fd >= 0) {
            struct io_address peer;
            socket_peer(fd, &peer);
            call_queue_put(reports, on_accepted, listener, fd, slice_of(&peer, sizeof peer));
        }
    }
    stop_watching(listener);
    call_queue_put(reports, on_batch_done, listener, fd >= 0 || fd == -EAGAIN ? 0 : fd,
                   slice_of(NULL, 0));
}

static void on_batch_ordered(void *subject, int64_t, struct slice)
{
    struct thread_listener *listener = subject;
    struct io *io = listener->thread->io;
    listener->is_watching = true;
    listener->watch.on_readable = on_connections;
    io->calls->watch_start(io, &listener->watch, listener->socket.fd);
}

static void on_close_ordered(void *subject, int64_t unused, struct slice nothing)
{
    struct thread_listener *listener = subject;
    stop_watching(listener);
    (void)close(listener->socket.fd);
    call_queue_put(&listener->thread->reports, on_closed, listener, unused, nothing);
}

/* ---- on the main thread ---- */

static void order_batch(struct io_timer *pause)
{
    struct thread_listener *listener = CONTAINER_OF(pause, struct thread_listener, socket.pause);
    struct io *io = listener->socket.io;
    if (listener->thread->all->closing_count > CLOSING_MAX) {
        io_timer_set(io, pause, io_now_us(io) + CLOSING_WAIT_US);
    } else {
        call_queue_put(&listener->thread->orders, on_batch_ordered, listener, 0, slice_of(NULL, 0));
    }
}

static void on_accepted(void *subject, int64_t fd, struct slice peer)
{
    struct thread_listener *listener = subject;
    struct io_accept *accept = listener->socket.accept;
    if (accept == NULL) {
        (void)close((int)fd);
        return;
    }
    struct io_address address;
    memcpy(&address, peer.data, sizeof address);
    accept->on_done(accept, proxy_new(listener->thread->all, (int)fd, NULL, &address), 0);
}

static void on_batch_done(void *subject, int64_t err, struct slice)
{
    struct socket_listener *socket = &((struct thread_listener *)subject)->socket;
    if (socket->accept != NULL && err != 0) {
        socket_accept_failed(socket, err);
    } else if (socket->accept != NULL) {
        order_batch(&socket->pause);
    }
}

static void on_closed(void *subject, int64_t, struct slice)
{
    struct thread_listener *listener = subject;
    listener->thread->all->closing_count--;
    free(listener);
}

static void listener_close(struct io_listener *base)
{
    struct thread_listener *listener = CONTAINER_OF(base, struct thread_listener, socket.base);
    io_timer_cancel(listener->socket.io, &listener->socket.pause);
    listener->socket.accept = NULL;
    (void)shutdown(listener->socket.fd, SHUT_RDWR); /* The port is free when this call returns. */
    listener->thread->all->open_count--;
    listener->thread->all->closing_count++;
    call_queue_put(&listener->thread->orders, on_close_ordered, listener, 0, slice_of(NULL, 0));
}

int thread_listen(struct io_threads *all, const struct io_address *address,
                  struct io_accept *accept, struct io_listener **ret_listener)
{
    struct thread_listener *listener = memory_new(1, sizeof *listener);
    const int err = socket_listen(&listener->socket, all->io, address, accept);
    if (err != 0) {
        free(listener);
        return err;
    }
    all->open_count++;
    listener->thread = &all->threads[0];
    listener->socket.base.close = listener_close;
    io_timer_init(&listener->socket.pause, order_batch);
    order_batch(&listener->socket.pause);
    *ret_listener = &listener->socket.base;
    return 0;
}
