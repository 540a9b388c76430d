/*
 * The two halves of a stream that a network thread serves. The main thread has the proxy (proxy.c),
 * and the network thread has the thread_stream (thread_stream.c). Each half only knows the address
 * of the other, and calls the functions below on it through a queue.
 */
#ifndef IO_THREADS_THREAD_STREAM_H
#define IO_THREADS_THREAD_STREAM_H

#include "io/threads/threads.h"

struct proxy;

struct thread_stream {
    struct network_thread *thread;
    struct proxy *proxy;
    struct io_stream *below; /* in the thread's io; NULL: creation failed with end_result */

    struct io_receive receive;
    bool is_wanted;      /* The proxy wants bytes. */
    bool is_receiving;   /* `below` receives. */
    struct list starved; /* in network_thread.starved */
    size_t window_used;  /* of a frugal stream: bytes that the proxy may not have seen yet */
    bool has_ended;
    int64_t end_result;

    bool told_ready; /* what the proxy knows of TLS */
    bool told_error;

    struct io_send send;
    struct io_close close;
};

/* ---- orders; the subject is the thread_stream ---- */

/* `fd` is the socket, unless `below` is set. */
void thread_stream_open(void *subject, int64_t fd, struct slice nothing);
enum { WANTS_NOTHING, WANTS_BYTES, WANTS_LITTLE /* io_receive.is_frugal */ };
void thread_stream_want_bytes(void *subject, int64_t wish, struct slice nothing);
/* The reply to proxy_on_window_used. */
void thread_stream_open_window(void *subject, int64_t unused, struct slice nothing);
/* `parts` is an array of struct iovec. */
void thread_stream_send(void *subject, int64_t unused, struct slice parts);
/* Pauses, and reports that with proxy_on_stopped. */
void thread_stream_stop(void *subject, int64_t unused, struct slice nothing);
/* `tls` is the address of a struct tls_stream. */
void thread_stream_start_tls(void *subject, int64_t tls, struct slice received);
void thread_stream_close(void *subject, int64_t unused, struct slice nothing);

/* ---- reports; the subject is the proxy ---- */

/* The arguments are those of io_receive's `on_done`. */
void proxy_on_received(void *subject, int64_t result, struct slice bytes);
void proxy_on_window_used(void *subject, int64_t unused, struct slice nothing);
void proxy_on_sent(void *subject, int64_t result, struct slice nothing);
void proxy_on_stopped(void *subject, int64_t unused, struct slice nothing);
/* `facts` is a struct tls_facts. */
void proxy_on_tls_facts(void *subject, int64_t unused, struct slice facts);
/* The last report: the network thread does not touch the thread_stream any more. */
void proxy_on_closed(void *subject, int64_t unused, struct slice nothing);

#endif
