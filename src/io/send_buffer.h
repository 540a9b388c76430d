/*
 * Encoded messages for one connection. During a turn, messages are appended; at the end of the turn
 * one send takes all of them. While that send is in flight, new messages collect for the next one.
 *
 * The timing modes for demonstrations can delay every message. A delayed message waits in a buffer
 * of its own until its delay has passed. Without a delay that buffer stays empty.
 *
 * A large message for many connections is stored once, and each of their buffers refers to it.
 * It is sent in chunks, so `send_began_us` shows whether the receiver still reads.
 *
 * A message may have a gap that its owner fills in chunks. All bytes after the gap, and all later
 * messages, are then held back:
 *
 *     in flight │ ready: send_buffer_begin_ahead appends here │ held: send_buffer_begin does here
 */
#ifndef IO_SEND_BUFFER_H
#define IO_SEND_BUFFER_H

#include "base/shared_bytes.h"
#include "io/io.h"

/* The end of a delayed message. */
struct send_buffer_mark {
    uint64_t send_at_us; /* the earliest time at which the message may be sent */
    size_t end;          /* offset in `delayed` */
};

/* Shared bytes, to be inserted at offset `at` of the buffer's own bytes. */
struct send_buffer_insert {
    struct shared_slice shared;
    size_t at;
};

struct send_buffer {
    struct io *io;
    struct io_stream *stream; /* set by the owner; NULL: not connected */
    struct io_send send;
    uint64_t delay_us; /* the delay of every message; may change between two messages */
    bool is_chunked;   /* set by the owner: the buffer's own bytes are sent in chunks, too */
    /* Called from io_run when a send has ended. `error` is 0 or a negative errno; after an error
     * the owner closes the connection. */
    void (*on_sent)(struct send_buffer *buffer, int64_t error);

    uint64_t sent_bytes; /* bytes that were sent; the owner may set it to 0 */
    bool is_sending;
    uint64_t send_began_us;       /* of the newest send */
    struct buf in_flight;         /* the messages that `send` is sending */
    struct buf ready;             /* the messages for the next send */
    struct buf delayed;           /* messages that may not be sent yet; their ends are in `marks` */
    struct buf ready_inserts;     /* struct send_buffer_insert: shared bytes between those in
                                     `ready`, */
    struct buf in_flight_inserts; /* and between those in `in_flight` */
    size_t shared_size;           /* size of all these shared bytes */
    size_t sent_own;              /* progress of a chunked send: offset in `in_flight`, */
    size_t sent_inserts;          /* offset in `in_flight_inserts`, */
    size_t sent_shared;           /* and offset in the shared bytes of the next insert */
    size_t released_inserts;      /* bytes of in_flight_inserts that were sent and released */
    bool is_holding;
    struct buf held;
    size_t held_passed; /* bytes at the beginning of `held` that are not held any more */
    struct send_buffer_mark *marks;
    size_t mark_first;
    size_t mark_count;
    size_t mark_capacity;
};

void send_buffer_init(struct send_buffer *buffer, struct io *io, uint64_t delay_us,
                      void (*on_sent)(struct send_buffer *buffer, int64_t error));
/* Frees the memory. No send may be in flight. */
void send_buffer_done(struct send_buffer *buffer);
/* Discards everything that is not in flight, because the connection is closed. */
void send_buffer_clear(struct send_buffer *buffer);

/* Returns the buffer to which the caller appends one message; send_buffer_end completes it. */
struct buf *send_buffer_begin(struct send_buffer *buffer);
void send_buffer_end(struct send_buffer *buffer);

/* Appends shared bytes, as a new message or as a continuation of the last one. They are copied only
 * if messages are being delayed or held. */
void send_buffer_share(struct send_buffer *buffer, struct shared_slice shared);

/* Call between send_buffer_begin and send_buffer_end. Holds back the bytes of that buffer from
 * offset `at` on, unless earlier bytes are already held. Returns their position, for
 * send_buffer_pass. */
size_t send_buffer_hold(struct send_buffer *buffer, size_t at);
/* Releases the held bytes before `position` for sending. SIZE_MAX releases all and stops
 * holding. */
void send_buffer_pass(struct send_buffer *buffer, size_t position);
/* As the functions without "ahead", for bytes that go before those that are held. */
struct buf *send_buffer_begin_ahead(struct send_buffer *buffer);
void send_buffer_end_ahead(struct send_buffer *buffer);
void send_buffer_share_ahead(struct send_buffer *buffer, struct shared_slice shared);
/* Returns the number of bytes that wait or are in flight, and are not held. */
size_t send_buffer_size_ahead(const struct send_buffer *buffer);

/* Sends everything whose delay has passed, unless a send is in flight. */
void send_buffer_flush(struct send_buffer *buffer);

/* Returns the number of bytes that wait or are in flight. */
size_t send_buffer_size(const struct send_buffer *buffer);
/* Returns the bytes that the buffer has allocated, and its estimated share of the shared bytes. */
size_t send_buffer_memory(const struct send_buffer *buffer);
/* Frees the memory that an empty buffer keeps for later messages. */
void send_buffer_shrink(struct send_buffer *buffer);
/* Returns the time at which the first delayed message may be sent, or UINT64_MAX if there is none.
 * The owner calls send_buffer_flush then. */
uint64_t send_buffer_next_us(const struct send_buffer *buffer);

#endif
