#include "io/background_thread.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/pause.h"
#include "io/process.h"

#include <signal.h>

enum { RETRY_US = 1000, RETRIES_MAX = 5000, SMALL_STACK_SIZE = 256 * 1024 };

struct memory_wait {
    struct pauser pauser;
    int64_t allocations; /* pausing.allocations at the last failure; each attempt subtracts 1 */
    unsigned retries;
};

static void never_pause(struct pauser *pauser)
{
    pausing.budget = pauser->budget;
}

static void wait_for_memory(struct pauser *pauser, size_t)
{
    struct memory_wait *wait = CONTAINER_OF(pauser, struct memory_wait, pauser);
    const bool is_retry = wait->allocations - pausing.allocations <= 1;
    wait->allocations = pausing.allocations;
    wait->retries = is_retry ? wait->retries + 1 : 0;
    if (wait->retries == RETRIES_MAX) {
        memory_exhausted("memory for a background thread");
    }
    io_block_us(RETRY_US);
}

static void *run_thread(void *context)
{
    const struct background_thread *thread = context;
    struct memory_wait wait = {.pauser = {.pause = never_pause,
                                          .wait_for_memory = wait_for_memory,
                                          .budget = INT64_MAX,
                                          .allocations = INT64_MAX}};
    pause_begin(&wait.pauser);
    void *result = thread->run(thread->context);
    pause_end();
    return result;
}

static int create(pthread_t *ret_id, enum thread_stack stack, void *(*run)(void *context),
                  void *context)
{
    pthread_attr_t attributes;
    (void)pthread_attr_init(&attributes);
    if (stack == THREAD_STACK_SMALL) {
        (void)pthread_attr_setstacksize(&attributes, SMALL_STACK_SIZE);
    }
    sigset_t all;
    sigset_t before;
    (void)sigfillset(&all);
    int err = pthread_sigmask(SIG_SETMASK, &all, &before);
    CHECK(err == 0);
    const int failed = pthread_create(ret_id, &attributes, run, context);
    err = pthread_sigmask(SIG_SETMASK, &before, NULL);
    CHECK(err == 0);
    (void)pthread_attr_destroy(&attributes);
    return -failed;
}

int background_thread_start(struct background_thread *thread, enum thread_stack stack,
                            void *(*run)(void *context), void *context)
{
    *thread = (struct background_thread){.run = run, .context = context};
    return create(&thread->id, stack, run_thread, thread);
}

int background_thread_detach(enum thread_stack stack, void *(*run)(void *context), void *context)
{
    pthread_t id;
    const int err = create(&id, stack, run, context);
    return err != 0 ? err : -pthread_detach(id);
}
