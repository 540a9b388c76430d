/*
 * The network thread's side of a stream. Everything here runs on that thread, except
 * on_mark_reached.
 *
 * Received bytes are copied into the reports. If the main thread does not keep up, they must not
 * pile up there: the thread queues a mark after every MARK_SIZE bytes, which the main thread sends
 * back. While MARKS_MAX marks are outstanding, each stream that receives something is paused. The
 * bytes of a send are not copied, since they stay in place until the main thread has the report.
 *
 * The proxy must buffer the bytes that are in flight when the owner pauses. To limit them, a frugal
 * stream (io_receive) also stops after each WINDOW_SIZE bytes, until the proxy has seen them.
 */
#include "io/threads/thread_stream.h"

#include "io/tls_stream.h"

enum { MARK_SIZE = 256 * 1024, MARKS_MAX = 4, WINDOW_SIZE = 64 * 1024 };

/* Tells the proxy first what has changed about TLS, since its owner may ask in `on_done`. */
static void report(struct thread_stream *stream, call_fn function, int64_t number,
                   struct slice bytes)
{
    struct call_queue *reports = &stream->thread->reports;
    const struct tls_facts *facts = stream->below == NULL ? NULL : stream->below->tls_facts;
    if (facts != NULL && (facts->is_ready != stream->told_ready ||
                          (facts->error[0] != '\0') != stream->told_error)) {
        stream->told_ready = facts->is_ready;
        stream->told_error = facts->error[0] != '\0';
        call_queue_put(reports, proxy_on_tls_facts, stream->proxy, 0,
                       slice_of(facts, sizeof *facts));
    }
    call_queue_put(reports, function, stream->proxy, number, bytes);
}

/* ---- receiving ---- */

static void update_receiving(struct thread_stream *stream)
{
    const bool is_wanted =
        stream->is_wanted && list_empty(&stream->starved) && stream->window_used < WINDOW_SIZE;
    if (stream->has_ended || is_wanted == stream->is_receiving) {
        return;
    }
    stream->is_receiving = is_wanted;
    if (is_wanted) {
        io_receive_start(stream->thread->io, stream->below, &stream->receive);
    } else {
        io_receive_pause(stream->thread->io, stream->below);
    }
}

static void on_mark_returned(void *subject, int64_t, struct slice)
{
    struct network_thread *thread = subject;
    thread->mark_count--;
    while (thread->mark_count < MARKS_MAX && !list_empty(&thread->starved)) {
        update_receiving(CONTAINER_OF(list_pop(&thread->starved), struct thread_stream, starved));
    }
}

static void on_mark_reached(void *subject, int64_t unused, struct slice nothing)
{
    struct network_thread *thread = subject;
    call_queue_put(&thread->orders, on_mark_returned, thread, unused, nothing);
}

static void on_received(struct io_receive *receive, struct slice bytes, int64_t result)
{
    struct thread_stream *stream = CONTAINER_OF(receive, struct thread_stream, receive);
    struct network_thread *thread = stream->thread;
    report(stream, proxy_on_received, result, bytes);
    if (bytes.size == 0) {
        stream->has_ended = true;
        stream->end_result = result;
        return;
    }
    if (stream->receive.is_frugal && stream->window_used < WINDOW_SIZE) {
        stream->window_used += bytes.size;
        if (stream->window_used >= WINDOW_SIZE) {
            report(stream, proxy_on_window_used, 0, slice_of(NULL, 0));
            update_receiving(stream);
        }
    }
    thread->received_count++;
    thread->unmarked_size += bytes.size;
    if (thread->unmarked_size >= MARK_SIZE) {
        thread->unmarked_size = 0;
        thread->mark_count++;
        call_queue_put(&thread->reports, on_mark_reached, thread, 0, slice_of(NULL, 0));
    }
    if (thread->mark_count >= MARKS_MAX && list_empty(&stream->starved)) {
        list_push(&thread->starved, &stream->starved);
        update_receiving(stream);
    }
}

void thread_stream_want_bytes(void *subject, int64_t wish, struct slice)
{
    struct thread_stream *stream = subject;
    stream->is_wanted = wish != WANTS_NOTHING;
    stream->receive.is_frugal =
        stream->is_wanted ? wish == WANTS_LITTLE : stream->receive.is_frugal;
    update_receiving(stream);
}

void thread_stream_open_window(void *subject, int64_t, struct slice)
{
    struct thread_stream *stream = subject;
    stream->window_used = 0;
    update_receiving(stream);
}

/* ---- sending ---- */

static void on_sent(struct io_send *send, int64_t result)
{
    report(CONTAINER_OF(send, struct thread_stream, send), proxy_on_sent, result,
           slice_of(NULL, 0));
}

void thread_stream_send(void *subject, int64_t, struct slice parts)
{
    struct thread_stream *stream = subject;
    if (stream->below == NULL) {
        on_sent(&stream->send, stream->end_result);
        return;
    }
    memcpy(stream->send.parts, parts.data, parts.size);
    stream->send.part_count = parts.size / sizeof(struct iovec);
    io_send_start(stream->thread->io, stream->below, &stream->send);
}

/* ---- the change to TLS ---- */

void thread_stream_stop(void *subject, int64_t unused, struct slice nothing)
{
    thread_stream_want_bytes(subject, WANTS_NOTHING, nothing);
    report(subject, proxy_on_stopped, unused, nothing);
}

void thread_stream_start_tls(void *subject, int64_t tls, struct slice received)
{
    struct thread_stream *stream = subject;
    struct tls_stream *own = (struct tls_stream *)(intptr_t)tls;
    if (stream->below == NULL) {
        tls_stream_free(own);
        report(stream, proxy_on_received, stream->end_result, slice_of(NULL, 0));
        return;
    }
    tls_stream_start(own, stream->thread->io, stream->below, received);
    if (stream->has_ended) {
        stream->has_ended = false; /* TLS has an end of its own. */
        stream->is_receiving = false;
        tls_stream_end_below(own, stream->end_result);
    }
}

/* ---- life ---- */

static void on_closed(struct io_close *close)
{
    struct thread_stream *stream = CONTAINER_OF(close, struct thread_stream, close);
    call_queue_put(&stream->thread->reports, proxy_on_closed, stream->proxy, 0, slice_of(NULL, 0));
}

void thread_stream_close(void *subject, int64_t, struct slice)
{
    struct thread_stream *stream = subject;
    struct io_stream *below = stream->below;
    stream->below = NULL; /* It may be freed before the last send is reported. */
    list_remove(&stream->starved);
    if (below == NULL) {
        on_closed(&stream->close);
    } else {
        io_stream_close(stream->thread->io, below, &stream->close);
    }
}

void thread_stream_open(void *subject, int64_t fd, struct slice nothing)
{
    struct thread_stream *stream = subject;
    struct io *io = stream->thread->io;
    stream->receive.on_done = on_received;
    stream->send.on_done = on_sent;
    stream->close.on_done = on_closed;
    list_init(&stream->starved);
    const int err = stream->below != NULL ? 0 : io->calls->adopt(io, (int)fd, &stream->below);
    if (err != 0) {
        on_received(&stream->receive, nothing, err);
    }
}
