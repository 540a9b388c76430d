#include "io/task.h"

#include "base/assert.h"
#include "base/mutation.h"
#include "io/fiber.h"

/* The slice of a cancelled task takes up to 5 ms, however little work its owner allows. */
enum { LAST_SLICE = 3 * 1000 * 1000 };

static struct task *task_of(const struct pauser *pauser)
{
    return CONTAINER_OF(pauser, struct task, pauser);
}

void scheduler_init(struct scheduler *scheduler)
{
    list_init(&scheduler->tasks);
}

bool scheduler_admits(const struct scheduler *scheduler, const struct task_kind *kind, size_t room)
{
    if (room >= kind->stack_size) {
        return true;
    }
    LIST_EACH (struct task, task, &scheduler->tasks, link) {
        if (task->kind == kind) {
            return false;
        }
    }
    return true;
}

/* ---- within the task ---- */

void task_pause(struct task *task)
{
    if (task->kind->has_own_time_limit) {
        task->pauser.busy_ms = 0;
    }
    fiber_pause(task->fiber);
}

bool task_wait(struct task *task)
{
    if (!task_is_cancelled(task)) {
        task_pause(task);
    }
    return !task_is_cancelled(task);
}

static void on_pause_point(struct pauser *pauser)
{
    struct task *task = task_of(pauser);
    (task->kind->on_pause_point != NULL ? task->kind->on_pause_point : task_pause)(task);
}

static bool wait_for(struct pauser *pauser, const struct pauser *other)
{
    struct task *task = task_of(pauser);
    const struct task *awaited = task_of(other);
    if (task->kind->holds_log && !awaited->kind->holds_log && !MUTATION(log_waits_for_task)) {
        task->has_given_way = true;
        task_cancel(task);
        return false;
    }
    task->awaited = awaited;
    const bool may_continue = task_wait(task);
    task->awaited = NULL;
    return may_continue;
}

static void run(void *context)
{
    struct task *task = context;
    task->kind->run(task);
}

/* ---- for the owner ---- */

void task_init(struct task *task, struct scheduler *scheduler, const struct task_kind *kind)
{
    *task = (struct task){
        .pauser = {.pause = on_pause_point, .wait_for = wait_for, .allocations = INT64_MAX},
        .kind = kind,
        .fiber = kind->stack_size == 0 ? fiber_new() : fiber_new_sized(kind->stack_size),
    };
    list_push_new(&scheduler->tasks, &task->link);
}

void task_done(struct task *task)
{
    if (task->fiber != NULL) {
        list_remove(&task->link);
        fiber_free(task->fiber);
    }
}

static bool start(struct task *task, int64_t budget)
{
    task->pauser.budget = budget;
    task->pauser.busy_ms = 0;
    task->pauser.is_cancelled = false;
    task->has_given_way = false;
    task->is_running = true;
    pause_begin(&task->pauser);
    const bool has_ended = fiber_start(task->fiber, run, task);
    pause_end();
    return has_ended;
}

static bool resume(struct task *task, int64_t budget)
{
    const bool is_cancelled = task_is_cancelled(task);
    const bool is_last = is_cancelled && !MUTATION(ignore_cancellation);
    const int64_t extra = is_last && budget < LAST_SLICE ? LAST_SLICE - budget : 0;
    task->pauser.budget = budget + extra;
    task->pauser.is_cancelled = is_last;
    pause_begin(&task->pauser);
    const bool has_ended = fiber_resume(task->fiber);
    pause_end();
    task->pauser.budget -= extra;
    task->is_overdue = is_cancelled && !has_ended;
    return has_ended;
}

bool task_run(struct task *task, int64_t budget)
{
    task->is_running = !(task->is_running ? resume(task, budget) : start(task, budget));
    return !task->is_running;
}

void task_cancel(struct task *task)
{
    task->pauser.is_cancelled |= task->is_running;
    pausing.is_cancelled |= pausing.pauser == &task->pauser;
}
