/*
 * Counts the requests of Redis clients, for each row of the command table: for INFO commandstats
 * and the page /metrics. Nothing else depends on these numbers, and they begin at zero with the
 * process.
 */
#ifndef REDIS_STATE_COMMAND_STATS_H
#define REDIS_STATE_COMMAND_STATS_H

#include "base/histogram.h"
#include "redis/state/handlers.h"

enum command_outcome {
    COMMAND_OK,
    COMMAND_FAILED,   /* executed, but the reply is an error */
    COMMAND_REJECTED, /* not executed: unknown, a wrong number of arguments, or not allowed now */
};

/* The durations of a command's requests in microseconds, each with the precision
 * HISTOGRAM_COARSE. A histogram is NULL until it has a value. */
struct command_stats {
    struct histogram *executed; /* all executed requests, also those that failed */
    struct histogram *failed;   /* those of them that failed */
    struct histogram *rejected;
};

/* The stats of all rows, in the order of redis_row, and after them those of unknown commands. */
struct command_stats_table {
    struct command_stats *stats;
    size_t row_count;
    const struct redis_index *index;
};

void command_stats_init(struct command_stats_table *table, const struct redis_index *index);
void command_stats_done(struct command_stats_table *table);
/* Resets all statistics. */
void command_stats_clear(struct command_stats_table *table);
/* Frees the histograms. */
void command_stats_free(struct command_stats *stats);

/* Returns the stats of a row. NULL stands for all unknown commands. */
struct command_stats *command_stats_of(const struct command_stats_table *table,
                                       const struct command_row *row);

/* Counts `count` requests with the same outcome. */
void command_stats_add(struct command_stats *stats, enum command_outcome outcome,
                       uint64_t duration_us, uint64_t count);

/* Returns the number of values, 0 for NULL. */
static inline uint64_t command_stats_count(const struct histogram *histogram)
{
    return histogram == NULL ? 0 : histogram->count;
}

#endif
