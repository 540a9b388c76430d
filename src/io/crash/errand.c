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

static void *run_errands(void *context)
{
    struct io_errand *errand = context;
    struct runner *runner = errand->backend;
    for (;;) {
        while (sem_wait(&runner->wake) != 0) {
        }
        if (!runner->is_running) {
            return NULL; /* io_errand_done has asked the thread to exit. */
        }
        errand->run(errand);
        runner->is_running = false;
    }
}

static void runner_free(struct io_errand *errand)
{
    struct runner *runner = errand->backend;
    (void)sem_destroy(&runner->wake);
    free(runner);
    errand->backend = NULL;
}

int io_errand_init(struct io_errand *errand, void (*run)(struct io_errand *errand))
{
    struct runner *runner = memory_new(1, sizeof *runner);
    *errand = (struct io_errand){.run = run, .backend = runner};
    (void)sem_init(&runner->wake, 0, 0);
    const int err =
        background_thread_start(&runner->thread, THREAD_STACK_SMALL, run_errands, errand);
    if (err != 0) {
        runner_free(errand);
    }
    return err;
}

void io_errand_done(struct io_errand *errand)
{
    struct runner *runner = errand->backend;
    if (runner != NULL) {
        io_errand_wait(errand, UINT32_MAX);
        (void)sem_post(&runner->wake);
        (void)pthread_join(runner->thread.id, NULL);
        runner_free(errand);
    }
}

void io_errand_start(const struct io_errand *errand)
{
    struct runner *runner = errand->backend;
    if (runner != NULL) {
        runner->is_running = true;
        (void)sem_post(&runner->wake);
    }
}

/* Polls, because a signal handler cannot wait for a semaphore. */
void io_errand_wait(const struct io_errand *errand, uint32_t wait_ms)
{
    const struct runner *runner = errand->backend;
    for (uint32_t ms = 0; runner != NULL && ms < wait_ms && runner->is_running; ms++) {
        (void)poll(NULL, 0, 1);
    }
}
