/*
 * A task is work that may take longer than a turn: a log entry, a script, a search, a large reply.
 * It has its own stack, and runs in slices between which the server does everything else. The owner
 * of a task decides when it gets a slice, and how much work that is.
 *
 *     owner    task_run ──┐            ┌─► false ... task_run ──┐          ┌─► true
 *     task                └► pause_point or task_wait           └► return ─┘
 *
 * Two rules hold for all tasks, and the simulator checks them:
 *
 * 1. A cancelled task ends in its next slice, since it no longer waits, and each command fails at
 *    its next spend_work. Only a single pass over a huge value cannot stop halfway. Such a task
 *    keeps pausing, so its owner must not wait for it.
 * 2. A task that holds up the log never waits for one that does not. It is cancelled instead, and
 *    its owner starts it again when the other task is out of the way.
 */
#ifndef IO_TASK_H
#define IO_TASK_H

#include "base/list.h"
#include "base/pause.h"

struct task;

struct task_kind {
    const char *name;
    size_t stack_size;       /* 0: as large as that of a main thread */
    bool holds_log;          /* No write is acknowledged while the task is paused. */
    bool has_own_time_limit; /* The watchdog limits only its slices, not their sum. */
    void (*run)(struct task *task);
    /* Replaces task_pause at the pause points of the work; or NULL. */
    void (*on_pause_point)(struct task *task);
};

/* The tasks of a server. */
struct scheduler {
    struct list tasks;
};

struct task {
    struct pauser pauser; /* The owner may add functions that limit memory. */
    const struct task_kind *kind;
    struct list link;
    struct fiber *fiber; /* NULL before task_init */
    bool is_running;     /* It has started, and has not ended. */
    bool has_given_way;  /* Rule 2 has cancelled it. */
    bool is_overdue;     /* It has outlasted the slice after its cancellation. */
    const struct task *awaited;
};

void scheduler_init(struct scheduler *scheduler);

/* Whether another task of this kind may be created when `room` bytes are free. Under `ulimit`, a
 * stack counts with its whole size. The first task of each kind is always admitted. */
bool scheduler_admits(const struct scheduler *scheduler, const struct task_kind *kind, size_t room);

/* ---- for the owner ---- */

void task_init(struct task *task, struct scheduler *scheduler, const struct task_kind *kind);

/* A running task is abandoned, and its allocations leak. Also takes a zeroed task. */
void task_done(struct task *task);

/* Starts or resumes the task, with `budget` units of work (base/pause.h). Returns true if it has
 * ended; the next call starts it again. What is left of the budget is in `task->pauser`. */
bool task_run(struct task *task, int64_t budget);

/* Tells a running task to end. It still needs task_run, to free what it has allocated. */
void task_cancel(struct task *task);

/* Also describes the last run of a task that has ended. */
static inline bool task_is_cancelled(const struct task *task)
{
    return task->pauser.is_cancelled;
}

/* ---- within the task ---- */

/* Ends the slice. */
void task_pause(struct task *task);

/* Ends the slice because something is not ready, such as memory or a client. Returns false if the
 * task is cancelled, in which case it may not have paused. */
bool task_wait(struct task *task);

#endif
