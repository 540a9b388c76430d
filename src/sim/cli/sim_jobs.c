/*
 * Worker processes. Each worker executes every n-th run and sends a message before and after each
 * one. If a worker dies, the parent therefore knows which run it was executing.
 */
#include "sim/cli/sim.h"

#include "config/program/destination.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

enum { JOBS_MAX = 64, POLL_MS = 200 };

struct message {
    uint64_t run;
    bool finished;
    struct simulation_result result;
};

STATIC_CHECK(sizeof(struct message) <= PIPE_BUF, "a pipe takes and gives a message as a whole");

struct worker {
    pid_t process; /* 0: not running */
    int pipe;
    uint64_t run; /* the current run */
    bool working;
};

/* ---- the worker ---- */

static bool send_message(int pipe, const struct message *message)
{
    return destination_write(pipe, slice_of(message, sizeof *message));
}

/* Returns the options for run `number` of a plan. */
static struct simulation_options options_of_run(const struct sim_plan *plan, uint64_t number)
{
    struct simulation_options options = plan->options;
    *(plan->crash_points ? &options.crash_point : &options.seed) = number;
    return options;
}

static void work(const struct sim_plan *plan, unsigned number, int pipe)
{
    bool goes_on = true;
    for (uint64_t run = plan->first + number; run <= plan->last && goes_on; run += plan->jobs) {
        struct message message = {.run = run};
        struct simulation_options options = options_of_run(plan, run);
        goes_on = send_message(pipe, &message);
        simulation_run(&options, &message.result);
        message.finished = true;
        goes_on = goes_on && send_message(pipe, &message) && !message.result.failed;
    }
}

/* ---- the parent ---- */

static bool start_worker(const struct sim_plan *plan, unsigned number, struct worker *worker)
{
    int ends[2];
    if (pipe(ends) != 0) {
        return false;
    }
    pid_t process = fork();
    if (process == 0) {
        (void)close(ends[0]);
        work(plan, number, ends[1]);
        _exit(0);
    }
    (void)close(ends[1]);
    if (process < 0) {
        (void)close(ends[0]);
        return false;
    }
    *worker = (struct worker){.process = process, .pipe = ends[0]};
    return true;
}

/* Returns false if the worker has ended. */
static bool receive_message(int pipe, struct message *message)
{
    ssize_t size = -1;
    do {
        size = read(pipe, message, sizeof *message);
    } while (size < 0 && errno == EINTR);
    return size == sizeof *message;
}

static void end_worker(struct worker *worker)
{
    (void)close(worker->pipe);
    (void)kill(worker->process, SIGKILL);
    (void)waitpid(worker->process, NULL, 0);
    worker->process = 0;
}

/* Returns the result of a run whose worker process has ended, because an assertion failed. The
 * assertion's message is on standard error. */
static struct simulation_result process_died(void)
{
    return (struct simulation_result){
        .failed = true,
        .property = "assertion",
        .sentence = "the process crashed; its last message is above",
    };
}

struct results {
    struct sim_totals *totals;
    bool failed;
    uint64_t run; /* the failed run with the lowest number */
    struct simulation_result failure;
};

static void note_failure(struct results *results, uint64_t run,
                         const struct simulation_result *result)
{
    if (!results->failed || run < results->run) {
        results->failed = true;
        results->run = run;
        results->failure = *result;
    }
}

static void receive_from(struct results *results, struct worker *worker)
{
    struct message message;
    if (!receive_message(worker->pipe, &message)) {
        if (worker->working) {
            const struct simulation_result result = process_died();
            note_failure(results, worker->run, &result);
        }
        end_worker(worker);
        return;
    }
    worker->run = message.run;
    worker->working = !message.finished;
    if (!message.finished) {
        return;
    }
    sim_add(results->totals, &message.result);
    if (message.result.failed) {
        note_failure(results, message.run, &message.result);
    }
}

/* Waits for messages. Returns false if no worker is left. */
static bool receive_from_all(struct results *results, struct worker *workers, unsigned count)
{
    struct pollfd polled[JOBS_MAX];
    unsigned alive = 0;
    for (unsigned i = 0; i < count; i++) {
        polled[i] =
            (struct pollfd){.fd = workers[i].process == 0 ? -1 : workers[i].pipe, .events = POLLIN};
        alive += workers[i].process != 0;
    }
    if (alive == 0) {
        return false;
    }
    (void)poll(polled, count, POLL_MS);
    for (unsigned i = 0; i < count; i++) {
        if (polled[i].fd >= 0 && polled[i].revents != 0) {
            receive_from(results, &workers[i]);
        }
    }
    return true;
}

bool sim_run_all(const struct sim_plan *plan, struct sim_totals *ret_totals,
                 struct simulation_options *ret_options, struct simulation_result *ret_failure)
{
    struct worker workers[JOBS_MAX] = {{0}};
    *ret_totals = (struct sim_totals){0};
    struct results results = {.totals = ret_totals};
    double began = sim_clock();
    for (unsigned i = 0; i < plan->jobs; i++) {
        if (!start_worker(plan, i, &workers[i])) {
            break;
        }
    }
    do {
        const double previous_seconds = ret_totals->seconds;
        ret_totals->seconds = sim_clock() - began;
        sim_print_progress(ret_totals, previous_seconds);
    } while (!results.failed &&
             (plan->seconds == 0 || ret_totals->seconds < (double)plan->seconds) &&
             receive_from_all(&results, workers, plan->jobs));
    for (unsigned i = 0; i < plan->jobs; i++) {
        if (workers[i].process != 0) {
            end_worker(&workers[i]);
        }
    }
    *ret_options = options_of_run(plan, results.run);
    *ret_failure = results.failure;
    return !results.failed;
}

void sim_run_apart(const struct simulation_options *options, struct simulation_result *ret_result)
{
    const struct sim_plan plan = {
        .options = *options, .first = options->seed, .last = options->seed, .jobs = 1};
    struct worker worker;
    struct message message = {0};
    *ret_result = process_died();
    if (!start_worker(&plan, 0, &worker)) {
        return;
    }
    while (receive_message(worker.pipe, &message)) {
        if (message.finished) {
            *ret_result = message.result;
        }
    }
    end_worker(&worker);
}
