/*
 * A lock-free FIFO queue of calls from one thread to another, with a single writer and a single
 * reader. The writer gathers calls, and publishes them as a batch.
 *
 * A queue has no limit of its own: its users limit what they put into it.
 */
#ifndef IO_THREADS_CALL_QUEUE_H
#define IO_THREADS_CALL_QUEUE_H

#include "base/bytes.h"

#include <stdatomic.h>

/* Separates fields that different threads write, so that they never share a cache line. */
enum { CACHE_GAP_SIZE = 64 };

/* A function that the reader runs. `bytes` are borrowed for the call. */
typedef void (*call_fn)(void *subject, int64_t number, struct slice bytes);

struct call_chunk;

struct call_queue {
    /* of the writer */
    struct call_chunk *last;
    size_t write_offset;
    uint64_t put_count;
    size_t gathered_count;           /* calls that are not published yet */
    void (*on_first)(void *context); /* Called for the first call of a batch. May be NULL. */
    void *context;
    uint8_t gap_after_writer[CACHE_GAP_SIZE];

    _Atomic uint64_t published_count;
    struct call_chunk *_Atomic spare; /* a chunk that the reader has finished */
    uint8_t gap_before_reader[CACHE_GAP_SIZE];

    /* of the reader */
    struct call_chunk *first;
    size_t read_offset;
    uint64_t run_count;
    uint8_t gap_after_reader[CACHE_GAP_SIZE];
};

void call_queue_init(struct call_queue *queue);
/* Drops the calls that were not run. No other thread may use the queue any more. */
void call_queue_done(struct call_queue *queue);

/* For the writer: gathers a call, with a copy of the bytes. */
void call_queue_put(struct call_queue *queue, call_fn function, void *subject, int64_t number,
                    struct slice bytes);
/* For the writer: lets the reader see the gathered calls. Returns their number. */
size_t call_queue_publish(struct call_queue *queue);

/* For the reader: whether a published call is pending. */
bool call_queue_has_calls(const struct call_queue *queue);
/* For the reader: runs the calls that are published now, and no later ones. Returns their number.
 */
size_t call_queue_run(struct call_queue *queue);

#endif
