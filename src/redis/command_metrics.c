/* What Redis clients do, for the metrics, `top` and the web page. */
#include "redis/connection.h"

#include "base/amounts.h"
#include "base/json.h"
#include "redis/replicas/replication.h"
#include "server/connections/front.h"
#include "server/metrics/statistics.h"
#include "wire/native_frames/activity.h"

#include <stdlib.h>

enum { SLOW_REQUESTS_SHOWN = 5 };

static void merge(struct histogram *histogram, const struct histogram *other)
{
    if (other != NULL) {
        histogram_merge(histogram, other);
    }
}

void redis_write_metrics(struct front *front, const char *metric, struct buf *out)
{
    const struct command_stats_table *table = &front->redis->command_stats;
    struct histogram *durations = histogram_new(HISTOGRAM_COARSE);
    for (size_t i = 0; i <= table->row_count; i++) {
        const struct command_stats *stats = &table->stats[i];
        const struct command_row *row = redis_row(table->index, i);
        const char *name = row == NULL ? "unknown" : row->name;
        if (command_stats_count(stats->executed) > command_stats_count(stats->failed)) {
            histogram_clear(durations);
            merge(durations, stats->executed);
            if (stats->failed != NULL) {
                histogram_subtract(durations, stats->failed);
            }
            statistics_write_requests(out, metric, "redis", name, false, durations);
        }
        if (stats->failed != NULL || stats->rejected != NULL) {
            histogram_clear(durations);
            merge(durations, stats->failed);
            merge(durations, stats->rejected);
            statistics_write_requests(out, metric, "redis", name, true, durations);
        }
    }
    free(durations);
}

void redis_put_panels(struct front *front, struct buf *out)
{
    const struct slowlog *slowlog = &front->redis->slowlog;
    json_put_number(out, "blocked_clients", redis_blocked_count(front));
    replication_put_panel(front, out);
    if (slowlog->count == 0) {
        json_put_null(out, "slow");
        return;
    }
    json_begin_object(out, "slow");
    json_put_number(out, "total", slowlog->next_id);
    json_put_name(out, "newest");
    slowlog_put_json(slowlog, SLOW_REQUESTS_SHOWN, io_wall_ms(front->io) / 1000, out);
    buf_put_u8(out, '}');
}

uint32_t redis_put_commands(const struct front *front, struct buf *out)
{
    const struct command_stats_table *table = &front->redis->command_stats;
    uint32_t count = 0;
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(table->index, i)) != NULL; i++) {
        const struct histogram *executed = table->stats[i].executed;
        if (command_stats_count(executed) > 0) {
            const struct activity_entry entry = {
                .kind = ACTIVITY_REDIS_COMMAND,
                .numbers = {executed->count, executed->sum},
                .name = slice_of_string(row->name),
            };
            activity_entry_encode(&entry, out);
            count++;
        }
    }
    return count;
}

static void count_commands(const struct command_stats_table *table, struct command_counts *counts)
{
    for (size_t i = 0; i < table->row_count; i++) {
        const struct command_stats *stats = &table->stats[i];
        if (stats->executed == NULL) {
            continue;
        }
        const struct command_row *row = redis_row(table->index, i);
        const uint64_t count =
            command_stats_count(stats->executed) - command_stats_count(stats->failed);
        if ((row->flags & ROW_WRITES) != 0) {
            counts->writes += count;
        } else if ((row->flags & ROW_READS) != 0) {
            counts->reads += count;
        }
    }
}

/* A relayed request counts only at the server that has executed it. */
void redis_count_commands(const struct front *front, struct command_counts *counts)
{
    count_commands(&front->redis->command_stats, counts);
    counts->reads = minus(counts->reads, front->redis->stats.relayed_reads);
    counts->writes = minus(counts->writes, front->redis->stats.relayed_writes);
    count_commands(&front->redis->stats.scripts, counts);
}
