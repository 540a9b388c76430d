/*
 * Calls are stored back to back in chunks, each followed by its bytes. A call without a function
 * marks the end of a chunk, and its subject points to the next chunk. The reader never reads beyond
 * published_count, so that counter alone orders the accesses of the two threads.
 */
#include "io/threads/call_queue.h"

#include "base/memory.h"

#include <stdlib.h>

enum { CHUNK_SIZE = 64 * 1024 }; /* A call that needs more gets a chunk of its own. */

struct call_chunk {
    size_t capacity;
    uint8_t data[];
};

struct call {
    call_fn function;
    void *subject;
    int64_t number;
    size_t size; /* of the bytes that follow */
};

static size_t space_for(size_t size)
{
    return sizeof(struct call) + (size + 7) / 8 * 8;
}

static struct call_chunk *chunk_new(size_t capacity)
{
    struct call_chunk *chunk = memory_grow(NULL, sizeof *chunk + capacity);
    chunk->capacity = capacity;
    return chunk;
}

/* ---- the writer ---- */

static void begin_chunk(struct call_queue *queue, size_t needed)
{
    struct call_chunk *next =
        needed > CHUNK_SIZE ? chunk_new(needed) : atomic_exchange(&queue->spare, NULL);
    const struct call link = {.subject = next != NULL ? next : chunk_new(CHUNK_SIZE)};
    memcpy(queue->last->data + queue->write_offset, &link, sizeof link);
    queue->last = link.subject;
    queue->write_offset = 0;
}

void call_queue_put(struct call_queue *queue, call_fn function, void *subject, int64_t number,
                    struct slice bytes)
{
    const struct call call = {function, subject, number, bytes.size};
    const size_t needed = space_for(bytes.size) + sizeof call; /* The link must fit behind it. */
    if (queue->write_offset + needed > queue->last->capacity) {
        begin_chunk(queue, needed);
    }
    uint8_t *at = queue->last->data + queue->write_offset;
    memcpy(at, &call, sizeof call);
    slice_copy(at + sizeof call, bytes);
    queue->write_offset += space_for(bytes.size);
    queue->put_count++;
    if (queue->gathered_count++ == 0 && queue->on_first != NULL) {
        queue->on_first(queue->context);
    }
}

size_t call_queue_publish(struct call_queue *queue)
{
    const size_t count = queue->gathered_count;
    if (count > 0) {
        queue->gathered_count = 0;
        atomic_store(&queue->published_count, queue->put_count);
    }
    return count;
}

/* ---- the reader ---- */

/* Takes the next call, which must exist. Its bytes stay in place until the next one is taken. */
static struct call take(struct call_queue *queue, struct slice *ret_bytes)
{
    struct call call;
    memcpy(&call, queue->first->data + queue->read_offset, sizeof call);
    if (call.function == NULL) {
        struct call_chunk *done = queue->first;
        free(done->capacity > CHUNK_SIZE ? done : atomic_exchange(&queue->spare, done));
        queue->first = call.subject;
        queue->read_offset = 0;
        memcpy(&call, queue->first->data, sizeof call);
    }
    *ret_bytes = slice_of(queue->first->data + queue->read_offset + sizeof call, call.size);
    queue->read_offset += space_for(call.size);
    queue->run_count++;
    return call;
}

bool call_queue_has_calls(const struct call_queue *queue)
{
    return atomic_load(&queue->published_count) != queue->run_count;
}

size_t call_queue_run(struct call_queue *queue)
{
    const size_t count = atomic_load(&queue->published_count) - queue->run_count;
    for (size_t i = 0; i < count; i++) {
        struct slice bytes;
        const struct call call = take(queue, &bytes);
        call.function(call.subject, call.number, bytes);
    }
    return count;
}

/* ---- life ---- */

void call_queue_init(struct call_queue *queue)
{
    struct call_chunk *chunk = chunk_new(CHUNK_SIZE);
    *queue = (struct call_queue){.first = chunk, .last = chunk};
}

void call_queue_done(struct call_queue *queue)
{
    while (queue->run_count < queue->put_count) {
        struct slice bytes;
        (void)take(queue, &bytes);
    }
    free(queue->first);
    free(atomic_load(&queue->spare));
}
