/*
 * Runs the tests of the io contract: each case once for each backend. Every case gets its own io
 * and an empty directory, and must close all descriptors.
 */
#ifndef TEST_IO_WORLD_H
#define TEST_IO_WORLD_H

#include "io/io.h"
#include "sim/world/sim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

struct world {
    enum io_backend backend; /* of the kernel; not used in a simulated world */
    struct io *io;
    struct sim_world *sim; /* NULL: a backend of the kernel */
    struct sim_host *host; /* in a simulated world: the host of `io` */
    bool swaps_ends;       /* The client of a pair gets the accepted stream. */
    char directory[64];
    size_t descriptors; /* descriptors that were open before the io was made */
};

/*
 * A case only for the backends of the kernel, because it tests effects on the process or uses its
 * own sockets, limits or clocks.
 */
#define kernel_unit_test(case) cmocka_unit_test_prestate(case, (void *)"kernel")

/*
 * Runs every case with all backends and appends the name of the backend to the name of the case.
 * KVAPP_TEST_THREADS=server or =client gives each io network threads, which serve that end of a
 * pair.
 */
int run_on_backends(const char *suite, const struct CMUnitTest *cases, size_t count);

/* Sends the signal to this process. */
void send_signal(struct world *world, int number);

/* Runs the io until *flag is set, for at most ten seconds. */
void turn_until(struct world *world, const bool *flag);
/* Runs the io for `ms` milliseconds. */
void turn_for(struct world *world, uint64_t ms);

/* Writes the path of `name` in the directory of the world to `text`, and returns it. */
const char *path_in(const struct world *world, const char *name, char text[128]);

/* Returns how many descriptors the process has open. */
size_t descriptors_open(void);

/* A file operation and its result. */
struct file_wait {
    struct io_file_op op;
    int64_t result;
    bool done;
};

/* Returns the operation to start. Call it before each start. */
struct io_file_op *file_op(struct file_wait *wait);
/* Checks that the operation did not complete in the call that started it, waits for it and returns
 * its result. */
int64_t file_result(struct world *world, struct file_wait *wait);

/* Opens `name` in the directory of the world. Fails the test on an error. */
struct io_file *open_file(struct world *world, const char *name, unsigned flags);

#endif
