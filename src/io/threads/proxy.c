/*
 * The owner's side of a stream that a network thread serves. Everything here runs on the main
 * thread.
 *
 * Orders are asynchronous, so bytes may be reported after the owner has paused. The proxy keeps
 * them, and the end of the stream, for the next io_receive_start.
 *
 * For the same reason, the first bytes of a TLS handshake may be on their way to the proxy when the
 * owner starts TLS. So the change has two steps, and other orders wait in between:
 *
 *     proxy_start_tls ─► stop ─► (the last plain bytes) ─► on_stopped ─► start_tls(all these bytes)
 */
#include "io/threads/thread_stream.h"

#include "base/memory.h"
#include "io/tls_stream.h"

#include <stdlib.h>

enum { KEPT_PIECE_SIZE = 64 * 1024 };

struct proxy {
    struct io_stream base;
    struct network_thread *thread;
    struct io_receive *receive;  /* NULL: paused */
    struct io_send *send;        /* NULL: none in flight */
    struct tls_stream *next_tls; /* not NULL: the thread has yet to stop for the change to TLS */
    struct buf kept;
    uint64_t period; /* io_threads.period when it last received */
    bool is_closing;

    size_t given_size; /* bytes at the start of `kept` that the owner has got */
    struct buf hello;  /* with next_tls: what the owner has passed as received */
    bool wants_bytes;  /* what the thread was told last */
    bool has_ended;
    bool end_told;
    int64_t end_result;
    struct io_ready kept_ready;
    struct io_close *close;
    struct tls_facts *tls_facts; /* a copy of the thread's */

    uint8_t gap[CACHE_GAP_SIZE];
    struct thread_stream other_half;
};

static struct proxy *proxy_of(struct io_stream *stream)
{
    return CONTAINER_OF(stream, struct proxy, base);
}

static void order(struct proxy *proxy, call_fn function, int64_t number, struct slice bytes)
{
    call_queue_put(&proxy->thread->orders, function, &proxy->other_half, number, bytes);
}

/* ---- receiving ---- */

static void on_kept_ready(struct io_ready *ready);

/* Asks for more bytes only when the kept ones are delivered. Otherwise each pause could add some.
 */
static void update_receiving(struct proxy *proxy)
{
    if (proxy->is_closing || proxy->next_tls != NULL) {
        return;
    }
    const bool has_kept = proxy->kept.size > 0 || proxy->has_ended;
    if (proxy->receive != NULL && has_kept && list_empty(&proxy->kept_ready.node)) {
        io_ready_push(proxy->thread->all->io, &proxy->kept_ready, on_kept_ready);
    }
    const bool wants_bytes = proxy->receive != NULL && !has_kept;
    if (wants_bytes != proxy->wants_bytes && !proxy->has_ended) {
        proxy->wants_bytes = wants_bytes;
        const int wish = !wants_bytes                ? WANTS_NOTHING
                         : proxy->receive->is_frugal ? WANTS_LITTLE
                                                     : WANTS_BYTES;
        order(proxy, thread_stream_want_bytes, wish, slice_of(NULL, 0));
    }
}

static bool may_deliver(const struct proxy *proxy)
{
    return proxy->receive != NULL && proxy->next_tls == NULL;
}

static struct slice not_given(const struct proxy *proxy)
{
    const size_t size = proxy->kept.size - proxy->given_size;
    return slice_of(size == 0 ? NULL : proxy->kept.data + proxy->given_size, size);
}

static void drop_kept(struct proxy *proxy)
{
    buf_done(&proxy->kept);
    proxy->given_size = 0;
}

static void on_kept_ready(struct io_ready *ready)
{
    struct proxy *proxy = CONTAINER_OF(ready, struct proxy, kept_ready);
    while (may_deliver(proxy) && proxy->given_size < proxy->kept.size) {
        struct slice piece = not_given(proxy);
        piece.size = piece.size < KEPT_PIECE_SIZE ? piece.size : KEPT_PIECE_SIZE;
        proxy->given_size += piece.size;
        proxy->receive->on_done(proxy->receive, piece, 0);
    }
    if (proxy->given_size == proxy->kept.size) {
        drop_kept(proxy);
    }
    if (may_deliver(proxy) && proxy->has_ended) {
        struct io_receive *receive = proxy->receive;
        proxy->end_told = true;
        proxy->receive = NULL;
        receive->on_done(receive, slice_of(NULL, 0), proxy->end_result);
    }
    update_receiving(proxy);
}

void proxy_on_received(void *subject, int64_t result, struct slice bytes)
{
    struct proxy *proxy = subject;
    struct io_threads *all = proxy->thread->all;
    all->busy_count += proxy->period + 1 == all->period;
    proxy->period = all->period;
    if (bytes.size > 0 && may_deliver(proxy) && proxy->kept.size == 0) {
        proxy->receive->on_done(proxy->receive, bytes, 0);
        return;
    }
    if (bytes.size == 0) {
        proxy->has_ended = true;
        proxy->end_result = result;
    } else if (!proxy->is_closing) {
        buf_append_slice(&proxy->kept, bytes);
    }
    update_receiving(proxy);
}

void proxy_on_window_used(void *subject, int64_t unused, struct slice nothing)
{
    struct proxy *proxy = subject;
    if (!proxy->is_closing) {
        order(proxy, thread_stream_open_window, unused, nothing);
    }
}

static void proxy_receive_start(struct io_stream *stream, struct io_receive *receive)
{
    struct proxy *proxy = proxy_of(stream);
    CHECK(!proxy->is_closing);
    if (!proxy->end_told) {
        proxy->receive = receive;
        update_receiving(proxy);
    }
}

static void proxy_receive_pause(struct io_stream *stream)
{
    struct proxy *proxy = proxy_of(stream);
    CHECK(!proxy->is_closing);
    proxy->receive = NULL;
    update_receiving(proxy);
}

/* ---- sending ---- */

static void order_send(struct proxy *proxy)
{
    const struct io_send *send = proxy->send;
    order(proxy, thread_stream_send, 0,
          slice_of(send->parts, send->part_count * sizeof send->parts[0]));
}

static void proxy_send_start(struct io_stream *stream, struct io_send *send)
{
    struct proxy *proxy = proxy_of(stream);
    CHECK(!proxy->is_closing);
    CHECK(proxy->send == NULL);
    proxy->send = send;
    if (proxy->next_tls == NULL) {
        order_send(proxy);
    }
}

void proxy_on_sent(void *subject, int64_t result, struct slice)
{
    struct proxy *proxy = subject;
    struct io_send *send = proxy->send;
    proxy->send = NULL;
    send->on_done(send, result);
}

/* ---- the change to TLS ---- */

void proxy_start_tls(struct io_stream *stream, struct tls_stream *tls, struct slice received)
{
    struct proxy *proxy = proxy_of(stream);
    CHECK(!proxy->is_closing);
    CHECK(proxy->send == NULL);
    buf_append_slice(&proxy->hello, received);
    proxy->receive = NULL;
    proxy->wants_bytes = false;
    proxy->next_tls = tls;
    proxy->tls_facts = memory_new(1, sizeof *proxy->tls_facts);
    stream->tls_facts = proxy->tls_facts;
    order(proxy, thread_stream_stop, 0, slice_of(NULL, 0));
}

void proxy_on_stopped(void *subject, int64_t, struct slice nothing)
{
    struct proxy *proxy = subject;
    buf_append_slice(&proxy->hello, not_given(proxy));
    order(proxy, thread_stream_start_tls, (intptr_t)proxy->next_tls, buf_slice(&proxy->hello));
    buf_done(&proxy->hello);
    drop_kept(proxy);
    proxy->next_tls = NULL;
    proxy->has_ended = false; /* The thread passes the end on to TLS. */
    if (proxy->send != NULL) {
        order_send(proxy);
    }
    if (proxy->is_closing) {
        order(proxy, thread_stream_close, 0, nothing);
    }
    update_receiving(proxy);
}

void proxy_on_tls_facts(void *subject, int64_t, struct slice facts)
{
    memcpy(((struct proxy *)subject)->tls_facts, facts.data, facts.size);
}

/* ---- life ---- */

static void proxy_close(struct io_stream *stream, struct io_close *close)
{
    struct proxy *proxy = proxy_of(stream);
    CHECK(!proxy->is_closing);
    proxy->is_closing = true;
    proxy->close = close;
    proxy->receive = NULL;
    list_remove(&proxy->kept_ready.node);
    proxy->thread->all->open_count--;
    proxy->thread->all->closing_count++;
    if (proxy->next_tls == NULL) {
        order(proxy, thread_stream_close, 0, slice_of(NULL, 0));
    }
}

static const struct io_stream_calls proxy_calls = {
    .receive_start = proxy_receive_start,
    .receive_pause = proxy_receive_pause,
    .send_start = proxy_send_start,
    .close = proxy_close,
};

struct io_stream *proxy_new(struct io_threads *all, int fd, struct io_stream *below,
                            const struct io_address *peer)
{
    struct network_thread *thread = &all->threads[0];
    for (size_t i = 1; i < all->count; i++) {
        thread = all->threads[i].stream_count < thread->stream_count ? &all->threads[i] : thread;
    }
    thread->stream_count++;
    all->open_count++;
    struct proxy *proxy = memory_new(1, sizeof *proxy);
    proxy->base =
        (struct io_stream){.calls = &proxy_calls, .fd = fd, .peer = *peer, .is_proxy = true};
    proxy->thread = thread;
    list_init(&proxy->kept_ready.node);
    proxy->other_half = (struct thread_stream){.thread = thread, .proxy = proxy, .below = below};
    order(proxy, thread_stream_open, fd, slice_of(NULL, 0));
    return &proxy->base;
}

void proxy_on_closed(void *subject, int64_t, struct slice)
{
    struct proxy *proxy = subject;
    struct io_close *close = proxy->close;
    CHECK(proxy->send == NULL);
    proxy->thread->stream_count--;
    proxy->thread->all->closing_count--;
    buf_done(&proxy->kept);
    free(proxy->tls_facts);
    free(proxy);
    if (close != NULL) {
        close->on_done(close);
    }
}
