/* The worker thread with every backend. */
#include "io_world.h"

#include "io/worker.h"

#include <sched.h>
#include <stdatomic.h>
#include <unistd.h>

struct task {
    struct io_job job;
    atomic_bool is_blocked;
    uint64_t busy_us;
    int runs;
    bool is_done;
};

static void run(struct io_job *job)
{
    struct task *task = CONTAINER_OF(job, struct task, job);
    while (atomic_load(&task->is_blocked)) {
        usleep(1000);
    }
    for (const uint64_t end_us = io_busy_us() + task->busy_us; io_busy_us() < end_us;) {
    }
    task->runs++;
}

static void on_done(struct io_job *job)
{
    CONTAINER_OF(job, struct task, job)->is_done = true;
}

static void run_tasks(struct world *world, struct io_worker *worker, int count, uint64_t busy_us)
{
    struct task task = {.job = {run, on_done}, .busy_us = busy_us};
    for (int i = 1; i <= count; i++) {
        task.is_done = false;
        io_worker_start(worker, &task.job);
        assert_false(task.is_done);
        turn_until(world, &task.is_done);
        assert_int_equal(task.runs, i);
    }
}

static void each_job_runs_once_and_completes_in_a_turn(void **state)
{
    struct world *world = *state;
    struct io_worker *worker = io_worker_new(world->io);
    run_tasks(world, worker, 50, 0);
    io_worker_free(worker);
}

static void turns_continue_while_a_job_runs(void **state)
{
    struct world *world = *state;
    struct io_worker *worker = io_worker_new(world->io);
    struct task task = {.job = {run, on_done}, .is_blocked = true};
    io_worker_start(worker, &task.job);
    turn_for(world, 30);
    assert_false(task.is_done);
    atomic_store(&task.is_blocked, false);
    turn_until(world, &task.is_done);
    io_worker_free(worker);
}

static void a_freed_worker_does_not_complete_its_job(void **state)
{
    struct world *world = *state;
    struct io_worker *worker = io_worker_new(world->io);
    struct task task = {.job = {run, on_done}, .busy_us = 5000};
    io_worker_start(worker, &task.job);
    usleep(1000);
    io_worker_free(worker);
    const int runs = task.runs;
    turn_for(world, 30);
    assert_false(task.is_done);
    assert_int_equal(task.runs, runs);
}

static void the_worker_leaves_half_of_a_single_core(void **state)
{
    struct world *world = *state;
    cpu_set_t all;
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    assert_int_equal(sched_getaffinity(0, sizeof all, &all), 0);
    assert_int_equal(sched_setaffinity(0, sizeof one, &one), 0);
    struct io_worker *worker = io_worker_new(world->io);
    assert_int_equal(sched_setaffinity(0, sizeof all, &all), 0);
    const uint64_t begin_us = io_clock_us(world->io);
    run_tasks(world, worker, 11, 5000);
    assert_true(io_clock_us(world->io) - begin_us >= UINT64_C(2) * 10 * 5000);
    io_worker_free(worker);
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        cmocka_unit_test(each_job_runs_once_and_completes_in_a_turn),
        kernel_unit_test(turns_continue_while_a_job_runs),
        cmocka_unit_test(a_freed_worker_does_not_complete_its_job),
        kernel_unit_test(the_worker_leaves_half_of_a_single_core),
    };
    return run_on_backends("io_worker", cases, sizeof cases / sizeof cases[0]);
}
