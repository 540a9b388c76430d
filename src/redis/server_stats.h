/*
 * Statistics of Redis connections for INFO and LATENCY HISTOGRAM, which CONFIG RESETSTAT resets.
 * The underlying counters never decrease, because the metrics use them too. A reset saves their
 * values instead, and the commands show the difference.
 */
#ifndef REDIS_SERVER_STATS_H
#define REDIS_SERVER_STATS_H

#include "redis/state/command_stats.h"

struct front;

enum server_rate {
    RATE_REQUESTS,
    RATE_RECEIVED, /* bytes */
    RATE_SENT,     /* bytes */
    RATE_COMMANDS, /* reads and writes, in all protocols */
    RATE_CPU,      /* microseconds of the main thread */
    RATE_COUNT,
};

enum {
    RATE_SAMPLES = 16, /* one each 100 ms */
    ERROR_KINDS_MAX = 64,
    ERROR_KIND_SIZE_MAX = 32,
};

/* Replies that begin with the same word, such as WRONGTYPE. */
struct error_count {
    char kind[ERROR_KIND_SIZE_MAX];
    uint64_t count;
};

struct server_stats {
    struct command_stats_table commands_at_reset;
    struct error_count errors[ERROR_KINDS_MAX]; /* since the reset; the last one is for the rest */
    size_t error_kinds;
    uint64_t error_count;               /* of all kinds */
    struct command_stats_table scripts; /* what scripts have called since the reset */
    uint64_t relayed_reads;             /* successful requests that a guest has executed */
    uint64_t relayed_writes;            /* likewise */
    /* Each counter's increase per second, measured each 100 ms: a ring. */
    uint64_t sampled_us;
    uint64_t sampled[RATE_COUNT];
    uint64_t rates[RATE_COUNT][RATE_SAMPLES];
    size_t next_rate;
};

/* Measures the rates. Call it once a turn, and before server_stats_rate. */
void server_stats_step(struct front *front);

/* Counts errors that begin with the same word, as in "WRONGTYPE ...". */
void server_stats_add_errors(struct server_stats *stats, struct slice error, uint64_t count);

/* Returns a counter's increase per second, over the last 1.6 seconds. */
uint64_t server_stats_rate(const struct front *front, enum server_rate rate);

/* Returns the stats of a row since the last reset. The caller frees them with command_stats_free.
 */
struct command_stats server_stats_command(const struct front *front, const struct command_row *row);

/* CONFIG RESETSTAT */
void server_stats_reset(struct front *front);

#endif
