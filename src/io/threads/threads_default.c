/* Chooses the default number of network threads from the cores and the limits of this process. */
#include "io/posix.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "io/posix_groups.h"

#include <sched.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    CORES_MIN = 3,
    THREADS_MAX = 8,
    DESCRIPTORS_PER_THREAD = 128, /* so that the threads take a small share of a low `ulimit -n` */
};

/* A group may use `quota` microseconds in each `period`. Version 2 has both in one file. */
static void limit_by_group(void *context, int version, const char *directory)
{
    uint64_t *millicores = context;
    char text[FILE_TEXT_MAX];
    const uint64_t quota =
        posix_read_number(directory, version == 2 ? "cpu.max" : "cpu.cfs_quota_us");
    uint64_t period = UINT64_MAX;
    if (version == 1) {
        period = posix_read_number(directory, "cpu.cfs_period_us");
    } else if (posix_read_text(directory, "cpu.max", text)) {
        period = strtoull(text + strcspn(text, " "), NULL, 10);
    }
    if (quota != UINT64_MAX && period != UINT64_MAX && period > 0) {
        *millicores = least(*millicores, quota * 1000 / period);
    }
}

static uint64_t millicores_for(const char *root, uint64_t cores)
{
    uint64_t millicores = cores * 1000;
    posix_groups_visit(root, "cpu", limit_by_group, &millicores);
    return millicores;
}

static uint64_t allowed_cores(void)
{
    cpu_set_t allowed; /* It is too small for a machine with more than 1024 cores. */
    const long cores = sched_getaffinity(0, sizeof allowed, &allowed) == 0
                           ? CPU_COUNT(&allowed)
                           : sysconf(_SC_NPROCESSORS_ONLN);
    return cores < 1 ? 1 : (uint64_t)cores;
}

uint64_t posix_millicores(void)
{
    return millicores_for("", allowed_cores());
}

size_t posix_threads_for(const char *root, uint64_t cores)
{
    cores = millicores_for(root, cores) / 1000;
    return cores < CORES_MIN ? 0 : least(cores / 2, THREADS_MAX);
}

size_t io_threads_default(void)
{
    /* Under `ulimit -v` or -d an allocation can fail, and only the main thread has a reserve. The C
     * library also takes 72 MiB of addresses for each thread. */
    if (memory_has_ulimit()) {
        return 0;
    }
    return least(posix_threads_for("", allowed_cores()),
                 io_descriptors_max() / DESCRIPTORS_PER_THREAD);
}
