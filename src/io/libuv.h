/* The internal interface of the libuv backend. */
#ifndef IO_LIBUV_H
#define IO_LIBUV_H

#include "io/backend.h"

#include <uv.h>

struct libuv_work;

struct libuv {
    struct io io;
    uv_loop_t loop;
    uv_timer_t deadline; /* ends the wait of io_run */
    bool has_time;       /* now_us is set for this turn */
    uint8_t *receive_buffer;
    struct libuv_work *idle_works; /* unused records of file operations */
    bool has_queued_work;
};

enum { LIBUV_RECEIVE_SIZE = 64 * 1024 };

static inline struct libuv *libuv_of(struct io *io)
{
    return CONTAINER_OF(io, struct libuv, io);
}

/* Sets the time of the turn, once. Every callback of libuv starts with this. */
void libuv_turn(struct libuv *libuv);

/* libuv_stream.c and libuv_listen.c */
int libuv_listen(struct io *io, const struct io_address *address, struct io_accept *accept,
                 struct io_listener **ret_listener);
void libuv_connect_start(struct io *io, struct io_connect *connect,
                         const struct io_address *address);
void libuv_connect_cancel(struct io *io, struct io_connect *connect);

/* Makes a stream from a connected socket and owns the socket, even after an error. */
int libuv_adopt(struct io *io, int fd, struct io_stream **ret_stream);

#endif
