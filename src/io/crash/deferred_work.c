/*
 * A helper thread that runs code which is not async-signal-safe for a signal handler (io/crash.h).
 */
#include "io/crash.h"

#include "base/memory.h"
#include "io/background_thread.h"

#include <poll.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>

struct runner {
    struct background_thread thread;
    sem_t wake;
    atomic_bool is_running;
};

static void *run_thread(void *context)
{
    struct io_deferred_work *work = context;
    struct runner *runner = work->backend;
    for (;;) {
        while (sem_wait(&runner->wake) != 0) {
        }
        if (!runner->is_running) {
            return NULL; /* io_deferred_work_done has asked the thread to exit. */
        }
        work->run(work);
        runner->is_running = false;
    }
}

static void runner_free(struct io_deferred_work *work)
{
    struct runner *runner = work->backend;
    (void)sem_destroy(&runner->wake);
    free(runner);
    work->backend = NULL;
}

int io_deferred_work_init(struct io_deferred_work *work, void (*run)(struct io_deferred_work *work))
{
    struct runner *runner = memory_new(1, sizeof *runner);
    *work = (struct io_deferred_work){.run = run, .backend = runner};
    (void)sem_init(&runner->wake, 0, 0);
    const int err = background_thread_start(&runner->thread, THREAD_STACK_SMALL, run_thread, work);
    if (err != 0) {
        runner_free(work);
    }
    return err;
}

void io_deferred_work_done(struct io_deferred_work *work)
{
    struct runner *runner = work->backend;
    if (runner != NULL) {
        io_deferred_work_wait(work, UINT32_MAX);
        (void)sem_post(&runner->wake);
        (void)pthread_join(runner->thread.id, NULL);
        runner_free(work);
    }
}

void io_deferred_work_start(const struct io_deferred_work *work)
{
    struct runner *runner = work->backend;
    if (runner != NULL) {
        runner->is_running = true;
        (void)sem_post(&runner->wake);
    }
}

/* Polls, because a signal handler cannot wait for a semaphore. */
void io_deferred_work_wait(const struct io_deferred_work *work, uint32_t wait_ms)
{
    const struct runner *runner = work->backend;
    for (uint32_t ms = 0; runner != NULL && ms < wait_ms && runner->is_running; ms++) {
        (void)poll(NULL, 0, 1);
    }
}
