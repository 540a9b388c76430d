/*
 * The state that all parts of a run share. A run has two clocks: the simulated time, and `step`,
 * which counts the turns of all processes. The first failed check ends the run.
 */
#ifndef SIM_RUN_H
#define SIM_RUN_H

#include "base/arena.h"
#include "base/prng.h"
#include "sim/sim.h"

struct archive_client;
struct ceiling;
struct client_group;
struct clocks;
struct cluster;
struct crash_faults;
struct faults;
struct kvapp_client;
struct kvapp_client_options;
struct reference_log;
struct memory_faults;
struct operators;
struct service;
struct workload;

enum { SECOND_US = 1000 * 1000 };

struct simulation {
    const struct simulation_options *options;
    struct simulation_result *result;
    struct arena arena; /* for what lasts as long as the run */
    struct prng chance; /* the random numbers of the run */
    struct sim_world *world;
    struct cluster *cluster;
    struct reference_log *reference_log;
    struct workload *workload;
    struct client_group *clients; /* one for each kind of client_kinds.h */
    struct operators *operators;
    struct archive_client *archiver; /* NULL if the run has none */
    struct clocks *clocks;
    struct faults *faults;
    struct memory_faults *memory;
    struct ceiling *ceiling;
    struct crash_faults *crashes;
    struct service *service;
    uint64_t step;
    bool healed; /* all faults have ended */
    bool quiet;  /* no faults at the moment, see unmounted.c */
};

/* Reports a violated property. Only the first report counts. */
__attribute__((format(printf, 3, 4))) void
simulation_fail(struct simulation *simulation, const char *property, const char *format, ...);

static inline bool simulation_failed(const struct simulation *simulation)
{
    return simulation->result->failed;
}

static inline void simulation_reached(struct simulation *simulation, enum reached_branch branch)
{
    simulation->result->reached[branch]++;
}

/* Every kind of run begins by creating its world from the seed, and ends by recording the hash, the
 * time and the injected faults in its result, before it frees its processes. */
void simulation_create_world(struct simulation *simulation);
void simulation_record_result(struct simulation *simulation);

/* Frees the world and the arena. No event runs after the result is recorded, so the parts in the
 * arena need not cancel theirs. */
void simulation_free_world(struct simulation *simulation);

/* A process that uses the client library. */
struct client_process {
    struct sim_host *host;
    struct io *io;
    struct kvapp_client *client; /* NULL: the process is down */
};

void client_process_start(struct client_process *process,
                          const struct kvapp_client_options *options);
/* These two take a struct client_process. Killing one that is down does nothing. */
void client_process_turn(void *context);
void client_process_kill(void *context);

/* The setup and teardown steps of simulation_run. Between the two calls, `simulation` holds the
 * complete state of the run. */
void simulation_begin(struct simulation *simulation);
void simulation_end(struct simulation *simulation);

/* Runs the simulation until `until_us`, or until a check fails. */
void simulation_advance(struct simulation *simulation, uint64_t until_us);
void simulation_advance_by(struct simulation *simulation, uint64_t us);

/* Prints a line of the trace. */
__attribute__((format(printf, 3, 4))) void
simulation_trace(struct simulation *simulation, const char *who, const char *format, ...);
#define SIMULATION_TRACE(simulation, who, ...)                                                     \
    (trace_wanted((simulation)->options->trace, TRACE_DEBUG)                                       \
         ? simulation_trace((simulation), (who), __VA_ARGS__)                                      \
         : (void)0)

/* Returns a random number in [low, high]. With `_wide`, all magnitudes are equally likely. */
uint64_t simulation_draw(struct simulation *simulation, uint64_t low, uint64_t high);
uint64_t simulation_draw_wide(struct simulation *simulation, uint64_t low, uint64_t high);
bool simulation_chance(struct simulation *simulation, uint32_t percent);

/* ---- accidents.c ---- */

void accidents_simulate(const struct simulation_options *options,
                        struct simulation_result *ret_result);

#endif
