/*
 * What a script has called, for INFO commandstats and errorstats. A script may run again, so its
 * calls only count when it is logged.
 */
#ifndef SCRIPTS_STATE_SCRIPT_CALLS_H
#define SCRIPTS_STATE_SCRIPT_CALLS_H

#include "redis/state/command_stats.h"

enum { SCRIPT_ERROR_SIZE = 32 /* bytes of an error that tell its kind: "-WRONGTYPE Opera..." */ };

/* Calls with the same command and outcome. */
struct script_call {
    const struct command_row *row; /* NULL: unknown commands */
    enum command_outcome outcome;
    uint64_t count;
    uint64_t duration_us; /* of all of them */
    uint64_t error_count; /* how many of their errors count */
    char error[SCRIPT_ERROR_SIZE];
};

struct script_calls {
    struct buf records; /* struct script_call */
    size_t begin;       /* where those of the present script begin */
};

/* Begins the calls of another script. */
void script_calls_next(struct script_calls *calls);

/* Adds a call. `reply` is what the script gets. */
void script_calls_add(struct script_calls *calls, const struct command_row *row, bool is_rejected,
                      struct slice reply, uint64_t duration_us);

/* Call this when the script returns a call's error, so that the error is counted only once, for the
 * script. */
void script_calls_return_error(struct script_calls *calls, const char *error);

#endif
