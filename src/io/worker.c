/* A semaphore wakes the thread, and an eventfd wakes the io. Neither side ever holds a lock. */
#include "io/worker.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "io/backend.h"
#include "io/background_thread.h"
#include "io/posix.h"

#include <sched.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { INLINE_DELAY_US = 10 * 1000, FULL_SPEED_MILLICORES = 2000 };

struct io_worker {
    struct io *io;
    struct io_job *job;
    struct io_timer delay;
    uint64_t millicores;
    uint64_t rested_us; /* when the next job may begin */

    int done_fd; /* -1: there is no thread */
    struct io_watch watch;
    struct background_thread thread;
    sem_t wake;
    struct io_job *_Atomic order; /* NULL when the thread wakes: it exits */
    _Atomic uint64_t busy_us;     /* the CPU time of the last job */
};

static void *run_thread(void *context)
{
    struct io_worker *worker = context;
    /* With this policy, a new job does not preempt the thread that has started it. */
    (void)sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0});
    for (;;) {
        while (sem_wait(&worker->wake) != 0) {
        }
        struct io_job *job = atomic_exchange(&worker->order, NULL);
        if (job == NULL) {
            return NULL;
        }
        const uint64_t begin_us = io_busy_us();
        job->run(job);
        atomic_store(&worker->busy_us, io_busy_us() - begin_us);
        (void)eventfd_write(worker->done_fd, 1);
    }
}

static void complete(struct io_worker *worker)
{
    struct io_job *job = worker->job;
    worker->job = NULL;
    job->on_done(job);
}

static void on_readable(struct io_watch *watch)
{
    struct io_worker *worker = CONTAINER_OF(watch, struct io_worker, watch);
    eventfd_t count;
    if (eventfd_read(worker->done_fd, &count) == 0) {
        const uint64_t busy_us = atomic_load(&worker->busy_us);
        const uint64_t period_us = busy_us * FULL_SPEED_MILLICORES / worker->millicores;
        worker->rested_us = io_now_us(worker->io) + minus(period_us, busy_us);
        complete(worker);
    }
}

static void wake_thread(struct io_worker *worker, struct io_job *job)
{
    atomic_store(&worker->order, job);
    (void)sem_post(&worker->wake);
}

static void on_delay(struct io_timer *timer)
{
    struct io_worker *worker = CONTAINER_OF(timer, struct io_worker, delay);
    if (worker->done_fd >= 0) {
        wake_thread(worker, worker->job);
    } else {
        worker->job->run(worker->job);
        complete(worker);
    }
}

struct io_worker *io_worker_new(struct io *io)
{
    struct io_worker *worker = memory_new(1, sizeof *worker);
    worker->io = io;
    worker->watch.on_readable = on_readable;
    io_timer_init(&worker->delay, on_delay);
    (void)sem_init(&worker->wake, 0, 0);
    worker->done_fd = io->calls->watch_start == NULL ? -1 : eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (worker->done_fd < 0) {
        return worker;
    }
    if (background_thread_start(&worker->thread, THREAD_STACK_SMALL, run_thread, worker) != 0) {
        (void)close(worker->done_fd);
        worker->done_fd = -1;
        return worker;
    }
    (void)pthread_setname_np(worker->thread.id, "kvapp-worker");
    worker->millicores = larger(posix_millicores(), 1);
    io->calls->watch_start(io, &worker->watch, worker->done_fd);
    return worker;
}

void io_worker_start(struct io_worker *worker, struct io_job *job)
{
    CHECK(worker->job == NULL);
    worker->job = job;
    const uint64_t now_us = io_now_us(worker->io);
    const uint64_t begin_us = worker->done_fd < 0 ? now_us + INLINE_DELAY_US : worker->rested_us;
    if (begin_us > now_us) {
        io_timer_set(worker->io, &worker->delay, begin_us);
    } else {
        wake_thread(worker, job);
    }
}

void io_worker_free(struct io_worker *worker)
{
    if (worker == NULL) {
        return;
    }
    io_timer_cancel(worker->io, &worker->delay);
    if (worker->done_fd >= 0) {
        wake_thread(worker, NULL);
        const int err = pthread_join(worker->thread.id, NULL);
        CHECK(err == 0);
        worker->io->calls->watch_stop(worker->io, &worker->watch);
        (void)close(worker->done_fd);
    }
    (void)sem_destroy(&worker->wake);
    free(worker);
}
