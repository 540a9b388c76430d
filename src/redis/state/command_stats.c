#include "redis/state/command_stats.h"

#include "base/memory.h"

#include <stdlib.h>

void command_stats_init(struct command_stats_table *table, const struct redis_index *index)
{
    table->index = index;
    table->row_count = index->count;
    table->stats = memory_new(table->row_count + 1, sizeof *table->stats);
}

void command_stats_free(struct command_stats *stats)
{
    free(stats->executed);
    free(stats->failed);
    free(stats->rejected);
    *stats = (struct command_stats){0};
}

void command_stats_clear(struct command_stats_table *table)
{
    for (size_t i = 0; i <= table->row_count; i++) {
        command_stats_free(&table->stats[i]);
    }
}

void command_stats_done(struct command_stats_table *table)
{
    command_stats_clear(table);
    free(table->stats);
    table->stats = NULL;
}

struct command_stats *command_stats_of(const struct command_stats_table *table,
                                       const struct command_row *row)
{
    return &table->stats[row == NULL ? table->row_count : redis_row_index(table->index, row)];
}

static void add(struct histogram **histogram, uint64_t duration_us, uint64_t count)
{
    if (*histogram == NULL) {
        *histogram = histogram_new(HISTOGRAM_COARSE);
    }
    histogram_add_several(*histogram, duration_us, count);
}

void command_stats_add(struct command_stats *stats, enum command_outcome outcome,
                       uint64_t duration_us, uint64_t count)
{
    if (outcome == COMMAND_REJECTED) {
        add(&stats->rejected, duration_us, count);
        return;
    }
    add(&stats->executed, duration_us, count);
    if (outcome == COMMAND_FAILED) {
        add(&stats->failed, duration_us, count);
    }
}
