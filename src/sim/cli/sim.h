/*
 * The subcommand `kvapp sim`: decides which seeds to run, distributes them over processes and
 * reports the results. The simulator itself is in src/sim.
 */
#ifndef SIM_CLI_SIM_H
#define SIM_CLI_SIM_H

#include "config/options.h"
#include "sim/sim.h"

enum { SIM_WELL = 0, SIM_BROKEN = 1, SIM_USAGE = 2 }; /* exit statuses */

/*
 * What to run: the seeds from `first` to `last`, or from `first` until the time is over; or the
 * crash points from `first` to `last` of one seed.
 */
struct sim_plan {
    struct simulation_options options; /* for every run, without the seed or the crash point */
    bool crash_points;
    uint64_t first;
    uint64_t last;
    uint64_t seconds; /* real time; 0: no limit */
    unsigned jobs;
};

/* Shows the plan's first run, or a scene. Returns the program's exit status. */
typedef int sim_watch_fn(const struct options *options, const struct sim_plan *plan);

/* Returns the program's exit status. `watch` implements --watch, which needs the console. */
int sim_main(const struct options *options, sim_watch_fn *watch);

struct sim_totals {
    struct simulation_result sum; /* each number is the sum over all runs */
    uint64_t seeds;
    uint64_t pressure_runs;
    uint64_t near_ceiling;
    uint64_t witness_runs_of_three; /* by the number of initial voters */
    uint64_t witness_runs_of_five;
    uint64_t virtual_us;
    double seconds;
};

/*
 * Runs the plan in worker processes (sim_jobs.c). Returns true if no run failed. Otherwise returns
 * the options and the result of the failed run with the lowest number so far.
 */
bool sim_run_all(const struct sim_plan *plan, struct sim_totals *ret_totals,
                 struct simulation_options *ret_options, struct simulation_result *ret_failure);

/* Executes one run in a child process, so that a failed assertion is reported as a failed run. */
void sim_run_apart(const struct simulation_options *options, struct simulation_result *ret_result);

/* sim_report.c */
double sim_clock(void);
/* Rewrites one line of a terminal. A file gets a line if a minute has begun since the last call. */
void sim_print_progress(const struct sim_totals *totals, double previous_seconds);
void sim_print_totals(const struct sim_totals *totals);
void sim_print_failure(const struct simulation_options *options,
                       const struct simulation_result *result);
void sim_print_faults(uint32_t faults);
void sim_add(struct sim_totals *totals, const struct simulation_result *result);

#endif
