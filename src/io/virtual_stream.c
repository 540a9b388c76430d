#include "io/virtual_stream.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "io/backend.h"

#include <errno.h>
#include <stdlib.h>

struct user_side {
    struct io_stream base;
    struct virtual_stream *owner;
    struct io *io;
    struct io_ready closing;
    struct io_send *cancelled;
    struct io_close *close;
};

static struct virtual_stream *owner_of(struct io_stream *stream)
{
    return CONTAINER_OF(stream, struct user_side, base)->owner;
}

static void receive_start(struct io_stream *stream, struct io_receive *receive)
{
    owner_of(stream)->receive = receive;
    owner_of(stream)->on_change(owner_of(stream));
}

static void receive_pause(struct io_stream *stream)
{
    owner_of(stream)->receive = NULL;
}

static void send_start(struct io_stream *stream, struct io_send *send)
{
    struct virtual_stream *owner = owner_of(stream);
    CHECK(owner->send == NULL);
    owner->send = send;
    owner->taken_size = 0;
    owner->on_change(owner);
}

static void finish_closing(struct io_ready *ready)
{
    struct user_side *user = CONTAINER_OF(ready, struct user_side, closing);
    if (user->cancelled != NULL) {
        user->cancelled->on_done(user->cancelled, -ECANCELED);
    }
    if (user->close != NULL) {
        user->close->on_done(user->close);
    }
    free(user);
}

static void close_stream(struct io_stream *stream, struct io_close *close)
{
    struct user_side *user = CONTAINER_OF(stream, struct user_side, base);
    struct virtual_stream *owner = user->owner;
    user->cancelled = owner->send;
    user->close = close;
    io_ready_push(user->io, &user->closing, finish_closing);
    *owner = (struct virtual_stream){.on_change = owner->on_change, .is_closed = true};
    owner->on_change(owner);
}

void virtual_stream_init(struct virtual_stream *stream, struct io *io,
                         const struct io_address *peer,
                         void (*on_change)(struct virtual_stream *stream))
{
    static const struct io_stream_calls calls = {receive_start, receive_pause, send_start,
                                                 close_stream};
    struct user_side *user = memory_new(1, sizeof *user);
    *user = (struct user_side){
        .base = {.calls = &calls, .fd = -1, .peer = *peer}, .owner = stream, .io = io};
    *stream = (struct virtual_stream){.on_change = on_change, .stream = &user->base};
}

struct slice virtual_stream_take(struct virtual_stream *stream, size_t size_max)
{
    size_t offset = stream->taken_size;
    for (size_t i = 0; stream->send != NULL && i < stream->send->part_count; i++) {
        const struct iovec *part = &stream->send->parts[i];
        if (offset < part->iov_len) {
            const size_t size = least(part->iov_len - offset, size_max);
            stream->taken_size += size;
            return slice_of((const uint8_t *)part->iov_base + offset, size);
        }
        offset -= part->iov_len;
    }
    return slice_of(NULL, 0);
}

void virtual_stream_complete(struct virtual_stream *stream)
{
    struct io_send *send = stream->send;
    if (send != NULL && stream->taken_size == parts_size(send->parts, send->part_count)) {
        stream->send = NULL;
        send->on_done(send, (int64_t)stream->taken_size);
    }
}
