#include "io/send_buffer.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/memory.h"

#include <stdlib.h>

/* An empty buffer that is larger than this is freed, so that idle connections need little memory.
 */
enum { IDLE_CAPACITY_MAX = 16 * 1024 };

enum { CHUNK_SIZE_MAX = 1024 * 1024 }; /* bytes of one insert in one send */

/* ---- shared bytes ---- */

static struct send_buffer_insert insert_at(const struct buf *inserts, size_t offset)
{
    struct send_buffer_insert insert;
    memcpy(&insert, inserts->data + offset, sizeof insert);
    return insert;
}

/* Releases the shared bytes of the inserts between two offsets of a list. */
static void release_inserts(struct send_buffer *buffer, const struct buf *inserts, size_t from,
                            size_t to)
{
    for (size_t at = from; at < to; at += sizeof(struct send_buffer_insert)) {
        const struct shared_slice shared = insert_at(inserts, at).shared;
        buffer->shared_size -= shared.bytes.size;
        shared_bytes_release(shared.owner);
    }
}

/* Releases the inserts from offset `from` on, and frees the list. */
static void drop_inserts(struct send_buffer *buffer, struct buf *inserts, size_t from)
{
    release_inserts(buffer, inserts, from, inserts->size);
    buf_done(inserts);
}

/* Takes the next chunk of the current insert. Returns whether it is the last one. */
static bool take_chunk(struct send_buffer *buffer, struct slice bytes, struct iovec *ret_chunk)
{
    *ret_chunk = (struct iovec){
        .iov_base = (void *)(uintptr_t)(bytes.data + buffer->sent_shared),
        .iov_len = least(bytes.size - buffer->sent_shared, CHUNK_SIZE_MAX),
    };
    buffer->sent_shared += ret_chunk->iov_len;
    if (buffer->sent_shared < bytes.size) {
        return false;
    }
    buffer->sent_shared = 0;
    buffer->sent_inserts += sizeof(struct send_buffer_insert);
    return true;
}

/* Sends the next parts of `in_flight` and of the shared bytes between them. Returns false if
 * everything has been sent. */
static bool send_parts(struct send_buffer *buffer)
{
    struct iovec *parts = buffer->send.parts;
    size_t count = 0;
    while (count + 2 <= IO_SEND_PARTS_MAX &&
           (buffer->sent_own < buffer->in_flight.size ||
            buffer->sent_inserts < buffer->in_flight_inserts.size)) {
        const bool has_insert = buffer->sent_inserts < buffer->in_flight_inserts.size;
        struct send_buffer_insert insert = {.at = buffer->in_flight.size};
        if (has_insert) {
            insert = insert_at(&buffer->in_flight_inserts, buffer->sent_inserts);
        }
        if (insert.at > buffer->sent_own) {
            const size_t size =
                least(insert.at - buffer->sent_own, buffer->is_chunked ? CHUNK_SIZE_MAX : SIZE_MAX);
            parts[count++] = (struct iovec){
                .iov_base = buffer->in_flight.data + buffer->sent_own,
                .iov_len = size,
            };
            buffer->sent_own += size;
        }
        if (buffer->sent_own < insert.at ||
            (has_insert && !take_chunk(buffer, insert.shared.bytes, &parts[count++]))) {
            break;
        }
    }
    if (count == 0) {
        return false;
    }
    buffer->is_sending = true;
    buffer->send_began_us = io_now_us(buffer->io);
    buffer->send.part_count = count;
    io_send_start(buffer->io, buffer->stream, &buffer->send);
    return true;
}

/* ---- the buffer ---- */

static bool needs_chunks(const struct send_buffer *buffer)
{
    return buffer->in_flight.size > CHUNK_SIZE_MAX && buffer->is_chunked;
}

static void on_send_done(struct io_send *send, int64_t result)
{
    struct send_buffer *buffer = CONTAINER_OF(send, struct send_buffer, send);
    CHECK(buffer->is_sending);
    buffer->is_sending = false;
    buffer->sent_bytes += result < 0 ? 0 : (uint64_t)result;
    if (buffer->in_flight_inserts.size > 0 || needs_chunks(buffer)) {
        release_inserts(buffer, &buffer->in_flight_inserts, buffer->released_inserts,
                        buffer->sent_inserts);
        buffer->released_inserts = buffer->sent_inserts;
        if (result >= 0 && send_parts(buffer)) {
            return;
        }
        drop_inserts(buffer, &buffer->in_flight_inserts, buffer->released_inserts);
        buffer->released_inserts = 0;
    }
    buf_reset(&buffer->in_flight, IDLE_CAPACITY_MAX);
    buffer->on_sent(buffer, result < 0 ? result : 0);
}

void send_buffer_init(struct send_buffer *buffer, struct io *io, uint64_t delay_us,
                      void (*on_sent)(struct send_buffer *buffer, int64_t error))
{
    *buffer = (struct send_buffer){.io = io, .delay_us = delay_us, .on_sent = on_sent};
    buffer->send.on_done = on_send_done;
}

void send_buffer_done(struct send_buffer *buffer)
{
    CHECK(!buffer->is_sending);
    buf_done(&buffer->in_flight);
    buf_done(&buffer->ready);
    buf_done(&buffer->delayed);
    buf_done(&buffer->held);
    drop_inserts(buffer, &buffer->ready_inserts, 0);
    free(buffer->marks);
    buffer->marks = NULL;
}

static void end_holding(struct send_buffer *buffer)
{
    buffer->is_holding = false;
    buffer->held_passed = 0;
    buf_done(&buffer->held);
}

void send_buffer_clear(struct send_buffer *buffer)
{
    end_holding(buffer);
    buf_clear(&buffer->ready);
    buf_clear(&buffer->delayed);
    buf_shrink(&buffer->ready, IDLE_CAPACITY_MAX);
    buf_shrink(&buffer->delayed, IDLE_CAPACITY_MAX);
    buffer->mark_first = 0;
    buffer->mark_count = 0;
    drop_inserts(buffer, &buffer->ready_inserts, 0);
    /* No further parts are sent after those in flight. */
    buffer->sent_own = buffer->in_flight.size;
    buffer->sent_inserts = buffer->in_flight_inserts.size;
}

/* After the delay was turned off, the next messages still wait for the delayed ones before them. */
static bool is_delayed(const struct send_buffer *buffer)
{
    return buffer->delay_us != 0 || buffer->mark_count > 0;
}

struct buf *send_buffer_begin(struct send_buffer *buffer)
{
    return buffer->is_holding ? &buffer->held : send_buffer_begin_ahead(buffer);
}

void send_buffer_end(struct send_buffer *buffer)
{
    if (!buffer->is_holding) {
        send_buffer_end_ahead(buffer);
    }
}

struct buf *send_buffer_begin_ahead(struct send_buffer *buffer)
{
    return is_delayed(buffer) ? &buffer->delayed : &buffer->ready;
}

void send_buffer_end_ahead(struct send_buffer *buffer)
{
    if (!is_delayed(buffer)) {
        return;
    }
    if (buffer->mark_first + buffer->mark_count == buffer->mark_capacity) {
        if (buffer->mark_first > 0) {
            memmove(buffer->marks, buffer->marks + buffer->mark_first,
                    buffer->mark_count * sizeof *buffer->marks);
            buffer->mark_first = 0;
        } else {
            buffer->marks = memory_make_room(buffer->marks, buffer->mark_count,
                                             &buffer->mark_capacity, sizeof *buffer->marks);
        }
    }
    buffer->marks[buffer->mark_first + buffer->mark_count] = (struct send_buffer_mark){
        .send_at_us = io_now_us(buffer->io) + buffer->delay_us,
        .end = buffer->delayed.size,
    };
    buffer->mark_count++;
}

size_t send_buffer_hold(struct send_buffer *buffer, size_t at)
{
    if (buffer->is_holding) {
        return at;
    }
    struct buf *out = send_buffer_begin_ahead(buffer);
    buf_append(&buffer->held, out->data + at, out->size - at);
    out->size = at;
    send_buffer_end_ahead(buffer);
    buffer->is_holding = true;
    return 0;
}

void send_buffer_pass(struct send_buffer *buffer, size_t position)
{
    const size_t end = position < buffer->held.size ? position : buffer->held.size;
    if (end > buffer->held_passed) {
        buf_append(send_buffer_begin_ahead(buffer), buffer->held.data + buffer->held_passed,
                   end - buffer->held_passed);
        send_buffer_end_ahead(buffer);
        buffer->held_passed = end;
    }
    if (position == SIZE_MAX) {
        end_holding(buffer);
    }
}

void send_buffer_share(struct send_buffer *buffer, struct shared_slice shared)
{
    if (buffer->is_holding) {
        buf_append_slice(&buffer->held, shared.bytes);
    } else {
        send_buffer_share_ahead(buffer, shared);
    }
}

void send_buffer_share_ahead(struct send_buffer *buffer, struct shared_slice shared)
{
    if (is_delayed(buffer)) {
        buf_append_slice(&buffer->delayed, shared.bytes);
        send_buffer_end_ahead(buffer);
        return;
    }
    const struct send_buffer_insert insert = {.shared = shared, .at = buffer->ready.size};
    buf_append(&buffer->ready_inserts, &insert, sizeof insert);
    buffer->shared_size += shared.bytes.size;
    shared.owner->references++;
}

/* Moves the messages whose delay has passed to `ready`. */
static void move_delayed(struct send_buffer *buffer)
{
    uint64_t now_us = io_now_us(buffer->io);
    size_t end = 0;
    while (buffer->mark_count > 0 && buffer->marks[buffer->mark_first].send_at_us <= now_us) {
        end = buffer->marks[buffer->mark_first].end;
        buffer->mark_first++;
        buffer->mark_count--;
    }
    if (end == 0) {
        return;
    }
    buf_append(&buffer->ready, buffer->delayed.data, end);
    buf_consume(&buffer->delayed, end);
    for (size_t i = 0; i < buffer->mark_count; i++) {
        buffer->marks[buffer->mark_first + i].end -= end;
    }
}

void send_buffer_flush(struct send_buffer *buffer)
{
    if (buffer->mark_count > 0) {
        move_delayed(buffer);
    }
    if (buffer->is_sending || buffer->stream == NULL ||
        (buffer->ready.size == 0 && buffer->ready_inserts.size == 0)) {
        return;
    }
    CHECK(buffer->in_flight.size == 0);
    buffer->send_began_us = io_now_us(buffer->io);
    struct buf empty = buffer->in_flight;
    buffer->in_flight = buffer->ready;
    buffer->ready = empty;
    if (buffer->ready_inserts.size > 0 || needs_chunks(buffer)) {
        buffer->in_flight_inserts = buffer->ready_inserts;
        buffer->ready_inserts = (struct buf){0};
        buffer->sent_own = 0;
        buffer->sent_inserts = 0;
        buffer->sent_shared = 0;
        (void)send_parts(buffer);
        return;
    }
    buffer->is_sending = true;
    buffer->send.part_count = 1;
    buffer->send.parts[0] = (struct iovec){
        .iov_base = buffer->in_flight.data,
        .iov_len = buffer->in_flight.size,
    };
    io_send_start(buffer->io, buffer->stream, &buffer->send);
}

size_t send_buffer_size(const struct send_buffer *buffer)
{
    return send_buffer_size_ahead(buffer) + buffer->held.size - buffer->held_passed;
}

size_t send_buffer_size_ahead(const struct send_buffer *buffer)
{
    return buffer->ready.size + buffer->delayed.size + buffer->in_flight.size + buffer->shared_size;
}

size_t send_buffer_memory(const struct send_buffer *buffer)
{
    const struct buf *inserts =
        buffer->in_flight_inserts.size > 0 ? &buffer->in_flight_inserts : &buffer->ready_inserts;
    const size_t first = buffer->released_inserts;
    const size_t sharers =
        first < inserts->size ? insert_at(inserts, first).shared.owner->references : 1;
    return buffer->in_flight.capacity + buffer->ready.capacity + buffer->delayed.capacity +
           buffer->held.capacity + buffer->ready_inserts.capacity +
           buffer->in_flight_inserts.capacity + buffer->shared_size / sharers;
}

void send_buffer_shrink(struct send_buffer *buffer)
{
    buf_shrink(&buffer->in_flight, 0);
    buf_shrink(&buffer->ready, 0);
}

uint64_t send_buffer_next_us(const struct send_buffer *buffer)
{
    return buffer->mark_count == 0 ? UINT64_MAX : buffer->marks[buffer->mark_first].send_at_us;
}
