#include "front/redis/info.h"

#include "front/front.h"
#include "front/redis/connection.h"
#include "front/redis/replication/replication.h"

#include <inttypes.h>

static const char *const counter_names[COUNTER_COUNT] = {
    [COUNTER_CONNECTIONS] = "total_connections_received",
    [COUNTER_REJECTED] = "rejected_connections",
    [COUNTER_REQUESTS] = "total_commands_processed",
    [COUNTER_RECEIVED] = "total_net_input_bytes",
    [COUNTER_SENT] = "total_net_output_bytes",
    [COUNTER_HITS] = "keyspace_hits",
    [COUNTER_MISSES] = "keyspace_misses",
    [COUNTER_EXPIRED] = "expired_keys",
    [COUNTER_EXPIRED_FIELDS] = "expired_subkeys",
    [COUNTER_EVICTED] = "evicted_keys",
};

void info_stats(struct front *front, struct buf *out)
{
    const struct server_stats *stats = &front->redis->stats;
    uint64_t errors = 0;
    server_stats_step(front);
    for (size_t i = 0; i < stats->error_kinds; i++) {
        errors += stats->errors[i].count;
    }
    for (size_t i = 0; i < COUNTER_COUNT; i++) {
        buf_print(out, "%s:%" PRIu64 "\r\n", counter_names[i],
                  server_stats_value(front, (enum server_counter)i));
    }
    buf_print(out,
              "instantaneous_ops_per_sec:%" PRIu64
              "\r\ninstantaneous_input_kbps:%.2f\r\ninstantaneous_output_kbps:%.2f\r\n",
              server_stats_rate(front, COUNTER_REQUESTS),
              (double)server_stats_rate(front, COUNTER_RECEIVED) / 1024,
              (double)server_stats_rate(front, COUNTER_SENT) / 1024);
    /* kvapp never forks. */
    buf_print(out, "latest_fork_usec:0\r\ntotal_forks:0\r\ntotal_error_replies:%" PRIu64 "\r\n",
              errors);
    replication_put_stats(front, out);
    const size_t *channels = front->redis->pubsub.subscriptions.active_count;
    buf_print(out, "pubsub_channels:%zu\r\npubsub_patterns:%zu\r\npubsubshard_channels:%zu\r\n",
              channels[CHANNEL_PLAIN], channels[CHANNEL_PATTERN], channels[CHANNEL_SHARD]);
    const struct tracking *tracking = &front->redis->tracking;
    buf_print(out,
              "tracking_total_keys:%zu\r\ntracking_total_items:%" PRIu64
              "\r\ntracking_total_prefixes:%zu\r\n",
              tracking->keys.table.count, tracking->keys.item_count,
              tracking->prefixes.table.count);
    buf_print(out, "kvapp_slow_requests:%" PRIu64 "\r\n", front->redis->slowlog.next_id);
}

/* Appends one line for each command that was sent, by the function `put`. */
static void put_commands(const struct front *front, struct buf *out,
                         void (*put)(const struct front *front, const char *name,
                                     const struct command_stats *stats, struct buf *out))
{
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(redis_index_of(front), i)) != NULL; i++) {
        struct command_stats stats = server_stats_command(front, row);
        if (stats.executed != NULL || stats.rejected != NULL) {
            put(front, row->name, &stats, out);
        }
        command_stats_free(&stats);
    }
}

static void put_calls(const struct front *front, const char *name,
                      const struct command_stats *stats, struct buf *out)
{
    (void)front;
    const uint64_t calls = command_stats_count(stats->executed);
    const uint64_t us = calls == 0 ? 0 : stats->executed->sum;
    buf_print(out,
              "cmdstat_%s:calls=%" PRIu64 ",usec=%" PRIu64
              ",usec_per_call=%.2f,rejected_calls=%" PRIu64 ",failed_calls=%" PRIu64 "\r\n",
              name, calls, us, calls == 0 ? 0 : (double)us / (double)calls,
              command_stats_count(stats->rejected), command_stats_count(stats->failed));
}

void info_commandstats(struct front *front, struct buf *out)
{
    put_commands(front, out, put_calls);
}

static void put_percentiles(const struct front *front, const char *name,
                            const struct command_stats *stats, struct buf *out)
{
    const struct kept_parameters *kept = &front->redis->kept;
    if (stats->executed == NULL || !kept->tracks_latency || kept->percentile_count == 0) {
        return;
    }
    buf_print(out, "latency_percentiles_usec_%s:", name);
    for (size_t i = 0; i < kept->percentile_count; i++) {
        buf_print(out, "%sp%g=%" PRIu64 ".000", i == 0 ? "" : ",", kept->percentiles[i] / 10.0,
                  histogram_percentile(stats->executed, kept->percentiles[i]));
    }
    buf_print(out, "\r\n");
}

void info_latencystats(struct front *front, struct buf *out)
{
    put_commands(front, out, put_percentiles);
}

void info_errorstats(struct front *front, struct buf *out)
{
    const struct server_stats *stats = &front->redis->stats;
    for (size_t i = 0; i < stats->error_kinds; i++) {
        buf_print(out, "errorstat_%s:count=%" PRIu64 "\r\n", stats->errors[i].kind,
                  stats->errors[i].count);
    }
}
