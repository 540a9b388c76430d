/*
 * When a script pauses, and when it has run for too long.
 *
 * Scripts count their work in steps, which are the same in every run. A step is an estimated tenth
 * of a microsecond. Steps decide when to pause, and how many requests share a log entry. The time
 * limit is measured as CPU time between the pauses, so a short script never reads that clock. Only
 * where there is no such clock, as in the simulator, is the number of steps limited instead.
 *
 * The limit is not Redis's busy-reply-threshold, which only decides when other clients get BUSY. A
 * low value that is harmless in Redis would stop working scripts here.
 */
#ifndef SCRIPTS_STATE_SCRIPT_TIME_H
#define SCRIPTS_STATE_SCRIPT_TIME_H

#include <stdint.h>

struct script_state;

enum { STEPS_PER_US = 10 };

struct script_time {
    uint64_t (*busy_us)(void); /* the thread's CPU time; may be NULL */
    uint32_t limit_ms;         /* --script-time-limit; 0: none */
    uint64_t steps_end;        /* the value of state->steps at which the request is stopped */
    uint64_t used_us;          /* CPU time of the request, */
    uint64_t measured_us;      /* up to this value of busy_us; 0: it was not read yet */
    uint64_t paused_steps;     /* state->steps at the last pause, */
    uint64_t paused_us;        /* and state->clock_us; 0: it was not read yet */
};

/* Begins a request. `steps_max` applies if `busy_us` is NULL; 0: the default. */
void script_time_begin(struct script_state *state, uint64_t (*busy_us)(void), uint64_t steps_max);

/* Pauses if a pause is due. `steps` are those of the running script, which state->steps does not
 * contain yet. Returns false if the script must end. */
bool script_time_check(struct script_state *state, uint64_t steps);

/* Call these around any other pause, whose time is not the script's. */
void script_time_suspend(struct script_state *state);
void script_time_resume(struct script_state *state);

/* Returns the CPU time that the request has used. `busy_us` must not be NULL. */
uint64_t script_time_used_us(struct script_time *time);

#endif
