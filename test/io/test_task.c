/* Slices, cancellation, and who may wait for whom. */
#include "io/task.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { STEP = 1000, STACK_SIZE = 256 * 1024 };

struct counter {
    struct task task;
    uint64_t steps;
    uint64_t steps_max;
    bool can_stop;
    struct counter *awaited;
};

static void count(struct task *task)
{
    struct counter *counter = CONTAINER_OF(task, struct counter, task);
    while (counter->awaited != NULL && counter->awaited->task.is_running) {
        if (!task->pauser.wait_for(&task->pauser, &counter->awaited->task.pauser)) {
            return;
        }
    }
    for (counter->steps = 0; counter->steps < counter->steps_max; counter->steps++) {
        if (counter->can_stop && pausing.is_cancelled) {
            return;
        }
        pause_point(STEP);
    }
}

static const struct task_kind reader = {.stack_size = STACK_SIZE, .run = count};
static const struct task_kind writer = {.stack_size = STACK_SIZE, .holds_log = true, .run = count};

static void a_cancelled_task_ends_in_its_next_slice_and_can_start_again(void **state)
{
    (void)state;
    struct scheduler scheduler;
    struct counter counter = {.steps_max = 100, .can_stop = true};
    scheduler_init(&scheduler);
    task_init(&counter.task, &scheduler, &reader);
    assert_false(task_run(&counter.task, 10 * STEP));
    task_cancel(&counter.task);
    assert_true(task_run(&counter.task, 0));
    assert_true(task_is_cancelled(&counter.task));
    assert_int_equal(counter.steps, 11);

    task_cancel(&counter.task); /* It is not running, so this has no effect. */
    assert_true(task_run(&counter.task, 100 * STEP));
    assert_int_equal(counter.steps, 100);
    task_done(&counter.task);
}

static void a_cancelled_task_that_cannot_stop_keeps_pausing(void **state)
{
    (void)state;
    struct scheduler scheduler;
    struct counter counter = {.steps_max = 100 * 1000};
    scheduler_init(&scheduler);
    task_init(&counter.task, &scheduler, &reader);
    assert_false(task_run(&counter.task, STEP));
    task_cancel(&counter.task);
    assert_false(task_run(&counter.task, STEP));
    assert_true(counter.task.is_overdue);
    while (!task_run(&counter.task, STEP)) {
    }
    assert_int_equal(counter.steps, counter.steps_max);
    task_done(&counter.task);
}

/* Returns whether a task of the first kind waits for one of the second, instead of giving way. */
static bool waits(const struct task_kind *kind, const struct task_kind *awaited_kind)
{
    struct scheduler scheduler;
    struct counter awaited = {.steps_max = 2};
    struct counter waiter = {.steps_max = 1, .awaited = &awaited};
    scheduler_init(&scheduler);
    task_init(&awaited.task, &scheduler, awaited_kind);
    task_init(&waiter.task, &scheduler, kind);
    assert_false(task_run(&awaited.task, 0));
    const bool is_waiting = !task_run(&waiter.task, 100 * STEP);
    assert_int_equal(waiter.task.has_given_way, !is_waiting);
    assert_int_equal(waiter.steps, 0);
    assert_true(task_run(&awaited.task, 100 * STEP));
    assert_true(task_run(&waiter.task, 100 * STEP));
    assert_int_equal(waiter.steps, 1);
    task_done(&awaited.task);
    task_done(&waiter.task);
    return is_waiting;
}

static void a_task_that_holds_up_the_log_waits_only_for_its_like(void **state)
{
    (void)state;
    assert_false(waits(&writer, &reader));
    assert_true(waits(&writer, &writer));
    assert_true(waits(&reader, &writer));
    assert_true(waits(&reader, &reader));
}

static void only_the_first_task_of_a_kind_needs_no_room(void **state)
{
    (void)state;
    struct scheduler scheduler;
    struct task task;
    scheduler_init(&scheduler);
    task_init(&task, &scheduler, &reader);
    assert_true(scheduler_admits(&scheduler, &writer, 0));
    assert_false(scheduler_admits(&scheduler, &reader, STACK_SIZE - 1));
    assert_true(scheduler_admits(&scheduler, &reader, STACK_SIZE));
    task_done(&task);
    assert_true(scheduler_admits(&scheduler, &reader, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cancelled_task_ends_in_its_next_slice_and_can_start_again),
        cmocka_unit_test(a_cancelled_task_that_cannot_stop_keeps_pausing),
        cmocka_unit_test(a_task_that_holds_up_the_log_waits_only_for_its_like),
        cmocka_unit_test(only_the_first_task_of_a_kind_needs_no_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
