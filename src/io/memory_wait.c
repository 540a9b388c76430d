#include "io/memory_wait.h"

#include "base/assert.h"
#include "base/memory.h"
#include "io/process.h"

enum { RETRY_US = 1000, RETRIES_MAX = 5000 };

static void never_pause(struct pauser *pauser)
{
    pausing.budget = pauser->budget;
}

static void wait_for_memory(struct pauser *pauser, size_t size)
{
    struct memory_wait *wait = CONTAINER_OF(pauser, struct memory_wait, pauser);
    (void)size;
    const bool is_retry = wait->allocations - pausing.allocations <= 1;
    wait->allocations = pausing.allocations;
    wait->retries = is_retry ? wait->retries + 1 : 0;
    if (wait->retries == RETRIES_MAX) {
        memory_exhausted("memory for a background thread");
    }
    io_block_us(RETRY_US);
}

void memory_wait_begin(struct memory_wait *wait)
{
    *wait = (struct memory_wait){.pauser = {.pause = never_pause,
                                            .wait_for_memory = wait_for_memory,
                                            .budget = INT64_MAX,
                                            .allocations = INT64_MAX}};
    pause_begin(&wait->pauser);
}
