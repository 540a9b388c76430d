/*
 * Starts, wakes and stops network threads.
 *
 * No wake-up gets lost: a reader sets its bell and then looks into its queues; a writer publishes
 * and then looks at the bell. These four accesses are sequentially consistent, so at least one side
 * sees what the other has written. Writers make no system call while the reader is awake.
 *
 * Connections between servers stay on the main thread. They carry one message per batch, so threads
 * would save less than 1% of the leader's main thread, and would raise a single client's write
 * latency by almost a quarter. An embedded server gets threads only on request, since the
 * application may have its own plans for the cores.
 */
#include "io/threads/threads.h"

#include "base/memory.h"
#include "io/process.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

enum {
    RECEIVED_WEIGHT = 1024, /* what a bell counts for received bytes; any other call counts 1 */
    PERIOD_US = 2000,       /* A stream is busy if it receives in two such periods in a row. */
    BUSY_MIN = 16,          /* With fewer busy streams, each report wakes the main thread. */
    GATHER_US = 250,        /* With more, it waits at most this long for half of them. */
    STOP_POLL_US = 100,
};

/* ---- bells ---- */

static void on_rung(struct io_watch *watch)
{
    eventfd_t rings;
    (void)eventfd_read(CONTAINER_OF(watch, struct bell, watch)->fd, &rings);
}

static int bell_open(struct bell *bell, struct io *io)
{
    bell->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (bell->fd < 0) {
        return -errno;
    }
    bell->watch.on_readable = on_rung;
    io->calls->watch_start(io, &bell->watch, bell->fd);
    return 0;
}

static void publish(struct call_queue *queue, size_t received_count, struct bell *bell)
{
    const int64_t count = (int64_t)(call_queue_publish(queue) + received_count * RECEIVED_WEIGHT);
    if (count > 0 && atomic_load(&bell->missing) > 0) {
        const int64_t missing = atomic_fetch_sub(&bell->missing, count);
        if (missing > 0 && missing <= count) {
            (void)eventfd_write(bell->fd, 1);
        }
    }
}

/* ---- a network thread ---- */

/* After orders it runs a turn without a wait, which sends while the bell is off. */
static void *run_thread(void *context)
{
    struct network_thread *thread = context;
    struct io *io = thread->io;
    while (!thread->has_ended) {
        bool may_wait = call_queue_run(&thread->orders) == 0;
        if (may_wait) {
            atomic_store(&thread->bell.missing, 1);
            may_wait = !call_queue_has_calls(&thread->orders);
        }
        const int err = io_run(io, may_wait ? UINT64_MAX : 0);
        CHECK(err == 0);
        atomic_store_explicit(&thread->bell.missing, 0, memory_order_relaxed);
        publish(&thread->reports, thread->received_count, &thread->all->bell);
        thread->received_count = 0;
    }
    io->calls->watch_stop(io, &thread->bell.watch);
    io_free(io);
    return NULL;
}

static void on_end_ordered(void *subject, int64_t, struct slice)
{
    ((struct network_thread *)subject)->has_ended = true;
}

/* ---- the turn of the main thread ---- */

void threads_submit(struct io_threads *all)
{
    for (size_t i = 0; i < all->count; i++) {
        publish(&all->threads[i].orders, 0, &all->threads[i].bell);
    }
}

static void run_reports(struct io_threads *all)
{
    for (size_t i = 0; i < all->count; i++) {
        (void)call_queue_run(&all->threads[i].reports);
    }
}

static void begin_period(struct io_threads *all)
{
    const uint64_t period = all->io->now_us / PERIOD_US;
    if (period != all->period) {
        all->busy_before = period == all->period + 1 ? all->busy_count : 0;
        all->busy_count = 0;
        all->period = period;
    }
}

/*
 * Sets the bell, and returns until when to wait. To sleep and wake costs several times as much as a
 * request. So the bell rings only for many requests if they are about to come: if io_expect says
 * so, or if many streams are busy.
 */
static uint64_t set_bell(struct io_threads *all, uint64_t until_us)
{
    struct io *io = all->io;
    size_t count = io->expected > 1 && io->expected_us > io->now_us ? io->expected : 0;
    uint64_t limit_us = io->expected_us;
    if (all->busy_before >= BUSY_MIN) {
        count = count > 0 ? count : all->busy_before / 2;
        limit_us = io->now_us + GATHER_US;
    }
    io->expected = 0; /* To the backend, all reports are one completion. */
    const bool gathers = count > 0 && io->calls->has_exact_waits;
    until_us = gathers && limit_us < until_us ? limit_us : until_us;
    atomic_store(&all->bell.missing, gathers ? (int64_t)count * RECEIVED_WEIGHT : 1);
    for (size_t i = 0; i < all->count; i++) {
        if (call_queue_has_calls(&all->threads[i].reports)) {
            return 0;
        }
    }
    return until_us;
}

int threads_run(struct io_threads *all, uint64_t until_us)
{
    threads_submit(all);
    const int err = all->io->calls->run(all->io, until_us == 0 ? 0 : set_bell(all, until_us));
    atomic_store_explicit(&all->bell.missing, 0, memory_order_relaxed);
    if (err == 0) {
        begin_period(all);
        run_reports(all);
    }
    return err;
}

/* ---- life ---- */

void network_thread_init(struct network_thread *thread, struct io_threads *all, struct io *io)
{
    thread->all = all;
    thread->io = io;
    call_queue_init(&thread->orders);
    call_queue_init(&thread->reports);
    list_init(&thread->starved);
}

void network_thread_done(struct network_thread *thread)
{
    call_queue_done(&thread->orders);
    call_queue_done(&thread->reports);
}

static void stop_threads(struct io_threads *all)
{
    while (all->closing_count > 0) {
        threads_submit(all);
        io_block_us(STOP_POLL_US);
        run_reports(all);
    }
    for (size_t i = 0; i < all->count; i++) {
        call_queue_put(&all->threads[i].orders, on_end_ordered, &all->threads[i], 0,
                       slice_of(NULL, 0));
    }
    threads_submit(all);
    for (size_t i = 0; i < all->count; i++) {
        const int err = pthread_join(all->threads[i].background.id, NULL);
        CHECK(err == 0);
        (void)close(all->threads[i].bell.fd);
        network_thread_done(&all->threads[i]);
    }
    all->io->calls->watch_stop(all->io, &all->bell.watch);
    (void)close(all->bell.fd);
    free(all->threads);
    free(all);
}

/* Starts the next thread. Returns false with a line in `reason`. */
static bool start_thread(struct io_threads *all, char *reason, size_t reason_size)
{
    struct network_thread *thread = &all->threads[all->count];
    struct io *io = NULL;
    if (all->io->calls->make(reason, reason_size, &io) != 0) {
        return false;
    }
    network_thread_init(thread, all, io);
    const char *failed = "eventfd";
    int err = bell_open(&thread->bell, io);
    if (err == 0) {
        failed = "pthread_create";
        err = background_thread_start(&thread->background, THREAD_STACK_NORMAL, run_thread, thread);
    }
    if (err == 0) {
        (void)pthread_setname_np(thread->background.id, "kvapp-network");
        all->count++;
        return true;
    }
    (void)snprintf(reason, reason_size, "%s: %s", failed, io_error_sentence(err));
    if (thread->bell.fd >= 0) {
        io->calls->watch_stop(io, &thread->bell.watch);
        (void)close(thread->bell.fd);
    }
    io_free(io);
    network_thread_done(thread);
    return false;
}

size_t io_threads_start(struct io *io, size_t count, char *reason, size_t reason_size)
{
    CHECK(io->threads == NULL);
    CHECK(count > 0);
    struct io_threads *all = memory_new(1, sizeof *all);
    const int err = bell_open(&all->bell, io);
    if (err != 0) {
        (void)snprintf(reason, reason_size, "eventfd: %s", io_error_sentence(err));
        free(all);
        return 0;
    }
    all->io = io;
    all->stop = stop_threads;
    all->threads = memory_new(count, sizeof *all->threads);
    while (all->count < count && start_thread(all, reason, reason_size)) {
    }
    if (all->count == 0) {
        stop_threads(all);
        return 0;
    }
    io->threads = all;
    return all->count;
}

size_t io_threads_count(const struct io *io)
{
    return io->threads == NULL ? 0 : io->threads->count;
}

uint64_t io_threads_busy_us(const struct io *io)
{
    uint64_t busy_us = 0;
    for (size_t i = 0; i < io_threads_count(io) && !io->threads->is_simulated; i++) {
        clockid_t clock;
        struct timespec time;
        if (pthread_getcpuclockid(io->threads->threads[i].background.id, &clock) == 0 &&
            clock_gettime(clock, &time) == 0) {
            busy_us += (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_nsec / 1000;
        }
    }
    return busy_us;
}
