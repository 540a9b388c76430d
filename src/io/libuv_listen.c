/*
 * Listening sockets of the libuv backend. They use a poll and accept, not uv_listen, to see every
 * error of accept.
 */
#include "base/memory.h"
#include "io/libuv.h"
#include "io/posix.h"

#include <stdlib.h>
#include <unistd.h>

struct libuv_listener {
    struct socket_listener socket;
    struct libuv *libuv;
    uv_poll_t poll;
};

static void on_connections(uv_poll_t *poll, int, int)
{
    struct libuv_listener *listener = CONTAINER_OF(poll, struct libuv_listener, poll);
    libuv_turn(listener->libuv);
    if (!socket_accept(&listener->socket) && listener->socket.accept != NULL) {
        (void)uv_poll_stop(poll);
    }
}

static void on_pause_over(struct io_timer *timer)
{
    struct libuv_listener *listener = CONTAINER_OF(timer, struct libuv_listener, socket.pause);
    int err = uv_poll_start(&listener->poll, UV_READABLE, on_connections);
    CHECK(err == 0);
}

static void on_listener_closed(uv_handle_t *handle)
{
    free(CONTAINER_OF(handle, struct libuv_listener, poll));
}

static void listener_close(struct io_listener *base)
{
    struct libuv_listener *listener = CONTAINER_OF(base, struct libuv_listener, socket.base);
    io_timer_cancel(listener->socket.io, &listener->socket.pause);
    listener->socket.accept = NULL;
    uv_close((uv_handle_t *)&listener->poll, on_listener_closed);
    (void)close(listener->socket.fd);
}

int libuv_listen(struct io *io, const struct io_address *address, struct io_accept *accept,
                 struct io_listener **ret_listener)
{
    struct libuv_listener *listener = memory_new(1, sizeof *listener);
    int err = socket_listen(&listener->socket, io, address, accept);
    if (err != 0) {
        free(listener);
        return err;
    }
    listener->socket.base.close = listener_close;
    listener->libuv = libuv_of(io);
    io_timer_init(&listener->socket.pause, on_pause_over);
    err = uv_poll_init(&listener->libuv->loop, &listener->poll, listener->socket.fd);
    if (err != 0) {
        (void)close(listener->socket.fd);
        free(listener);
        return err;
    }
    err = uv_poll_start(&listener->poll, UV_READABLE, on_connections);
    CHECK(err == 0);
    *ret_listener = &listener->socket.base;
    return 0;
}
