/*
 * Counts the requests of native clients and their durations, for each operation of the store.
 *
 * All replies of a turn are sent at its end. So the clock is read only once, and that time counts
 * as the end of every request that completed in the turn.
 */
#ifndef NATIVE_NATIVE_STATS_H
#define NATIVE_NATIVE_STATS_H

#include "base/histogram.h"
#include "store/encoding/command.h"

struct command_counts;
struct front;

enum {
    NATIVE_OPERATIONS = 64, /* more than exist; the last slot counts unknown operations */
    ANSWERED_MAX = 128,
};

/* A run of consecutive completed requests with the same start time, operation and result. */
struct native_answered {
    uint64_t request; /* when they started, the operation and the result: native_stats.c */
    uint64_t count;
};

struct native_stats {
    /* Durations in microseconds: of requests that succeeded, and of those that failed. NULL: there
     * were none. */
    struct histogram *durations[NATIVE_OPERATIONS][2];
    struct native_answered answered[ANSWERED_MAX]; /* in this turn */
    size_t answered_count;
};

void native_stats_done(struct native_stats *stats);

/* Counts a request whose reply is written. `operation` may be any number. */
void native_stats_add(struct front *front, uint64_t operation, uint64_t started_us,
                      bool has_failed);

/* Call it at the end of a turn, when all replies are written. */
void native_stats_end_turn(struct front *front);

/* Appends the durations to the page /metrics. */
void native_stats_write(struct front *front, const char *metric, struct buf *out);

/* See put_commands and count_commands in server/connections/connections.h. */
uint32_t native_stats_put(const struct front *front, struct buf *out);
void native_stats_count(const struct front *front, struct command_counts *counts);

#endif
