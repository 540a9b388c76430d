/*
 * A stream without a socket. Its user sees an ordinary stream, and its owner moves the bytes, for
 * example through a connection that carries many such streams.
 */
#ifndef IO_VIRTUAL_STREAM_H
#define IO_VIRTUAL_STREAM_H

#include "io/io.h"

struct virtual_stream {
    /* Called when the user has started to receive or to send, or has closed the stream. It must not
     * call the user back, so of the functions below it may only use virtual_stream_take. */
    void (*on_change)(struct virtual_stream *stream);
    struct io_receive *receive; /* NULL: the user does not receive now */
    struct io_send *send;       /* NULL: none is in flight */
    size_t taken_size;          /* of that send */
    bool is_closed;             /* The stream no longer refers to this struct. */
    struct io_stream *stream;   /* for the user */
};

void virtual_stream_init(struct virtual_stream *stream, struct io *io,
                         const struct io_address *peer,
                         void (*on_change)(struct virtual_stream *stream));

/* Returns up to `size_max` further bytes of the send in flight; none if all were taken. */
struct slice virtual_stream_take(struct virtual_stream *stream, size_t size_max);

/* Completes the send in flight if all its bytes were taken. */
void virtual_stream_complete(struct virtual_stream *stream);

#endif
