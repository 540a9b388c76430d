/*
 * Network threads, as the rest of src/io sees them. README.md in this directory explains how they
 * work. "The main thread" is the one that runs the io for which they were started.
 */
#ifndef IO_THREADS_THREADS_H
#define IO_THREADS_THREADS_H

#include "io/backend.h"
#include "io/background_thread.h"
#include "io/threads/call_queue.h"

/* Wakes a thread that waits in its io for calls. */
struct bell {
    int fd; /* an eventfd */
    struct io_watch watch;
    _Atomic int64_t missing; /* weight of the calls still needed to wake it; <= 0: it is awake */
    uint8_t gap[CACHE_GAP_SIZE];
};

struct network_thread {
    struct io_threads *all;
    struct io *io; /* Only this thread uses it. */
    struct background_thread background;
    struct bell bell;
    struct call_queue orders;  /* from the main thread */
    struct call_queue reports; /* to the main thread */

    /* of the network thread */
    size_t received_count; /* reports with received bytes that are not published yet */
    size_t unmarked_size;  /* received bytes in `reports` after its last mark */
    size_t mark_count;     /* marks that the main thread has not returned yet */
    struct list starved;   /* of thread_stream.starved: paused until a mark returns */
    bool has_ended;
    uint8_t gap[CACHE_GAP_SIZE];

    size_t stream_count; /* of the main thread */
};

struct io_threads {
    struct io *io;
    struct network_thread *threads;
    size_t count;
    /* In a simulated world, the threads are parts of `io`, and the world runs their queues. */
    bool is_simulated;
    /* Waits until closing_count is 0, stops the threads and frees the struct. */
    void (*stop)(struct io_threads *all);
    struct bell bell;
    size_t open_count;    /* streams and listeners */
    size_t closing_count; /* those that their owners have closed, but their threads have not */
    uint64_t period;      /* number of the current period for counting busy streams */
    size_t busy_count;    /* streams that received in both this period and the previous one */
    size_t busy_before;   /* busy_count at the end of the previous period */
};

/* ---- threads.c: on the main thread ---- */

void network_thread_init(struct network_thread *thread, struct io_threads *all, struct io *io);
void network_thread_done(struct network_thread *thread);

/* Publishes the threads' orders, and wakes them. */
void threads_submit(struct io_threads *all);
/* Wraps the backend's `run`. Also wakes up when reports arrive, and runs them. */
int threads_run(struct io_threads *all, uint64_t until_us);

/* ---- thread_listener.c: on the main thread; follows the contract of io_listen ---- */

int thread_listen(struct io_threads *all, const struct io_address *address,
                  struct io_accept *accept, struct io_listener **ret_listener);

/* ---- proxy.c: on the main thread ---- */

/*
 * Assigns a connection to the thread with the fewest connections, and returns its proxy stream. The
 * connection is the socket `fd`; in a simulated world it is `below`, and `fd` is -1.
 */
struct io_stream *proxy_new(struct io_threads *all, int fd, struct io_stream *below,
                            const struct io_address *peer);
/* Makes the network thread call tls_stream_start, with `received` and all that has arrived
 * since. */
void proxy_start_tls(struct io_stream *stream, struct tls_stream *tls, struct slice received);

#endif
