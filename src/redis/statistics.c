/* The statistics of Redis clients and replicas: server/metrics/table.c explains the rows. */
#include "server/metrics/statistics.h"
#include "redis/execute.h"
#include "redis/info.h"
#include "redis/members.h"
#include "redis/replicas/replica.h"

static void server_rows(struct front *front, struct renderer *renderer)
{
    const bool is_cluster = members_mode(front, front->redis->info_client) == KVAPP_REDIS_CLUSTER;
    char id[MEMBER_ID_SIZE];
    members_redis_id(front, front->config->id, id);
    const struct statistic rows[] = {
        {"redis_mode", .text = is_cluster ? "cluster" : "standalone"},
        {"run_id", .text = id},
    };
    RENDER(renderer, rows);
}

static void clients_rows(struct front *front, struct renderer *renderer)
{
    const struct statistic rows[] = {
        {"blocked_clients", "kvapp_blocked_clients", GAUGE,
         "Redis clients waiting in a blocking command, such as BLPOP.",
         .value = redis_blocked_count(front)},
        {"tracking_clients", .value = front->redis->tracking.count},
    };
    RENDER(renderer, rows);
}

static void persistence_rows(struct front *front, struct renderer *renderer)
{
    const struct statistic rows[] = {
        {"rdb_last_save_time", .value = last_save_s(front)},
    };
    RENDER(renderer, rows);
}

static void stats_rows(struct front *front, struct renderer *renderer)
{
    const struct redis_server *redis = front->redis;
    const size_t *channels = redis->pubsub.subscriptions.active_count;
    const struct statistic rows[] = {
        {"total_commands_processed", .value = redis->request_count, .is_reset = true},
        {"instantaneous_ops_per_sec", .value = server_stats_rate(front, RATE_REQUESTS)},
        {"kvapp_commands_per_sec", .value = server_stats_rate(front, RATE_COMMANDS)},
        {"kvapp_main_thread_cpu_percent", .value = server_stats_rate(front, RATE_CPU) / 10000},
        {"instantaneous_input_kbps", .value = server_stats_rate(front, RATE_RECEIVED),
         .divisor = 1024},
        {"instantaneous_output_kbps", .value = server_stats_rate(front, RATE_SENT),
         .divisor = 1024},
        {"latest_fork_usec", .value = 0}, /* kvapp never forks. */
        {"total_forks", .value = 0},
        {"total_error_replies", .value = redis->stats.error_count},
        {"sync_full", "kvapp_redis_full_syncs_total", COUNTER,
         "Full syncs started for Redis replicas.", .value = redis->replication->full_syncs},
        {"sync_partial_ok", "kvapp_redis_partial_syncs_total", COUNTER,
         "Redis replicas that resumed from the backlog.",
         .value = redis->replication->partial_syncs},
        {"sync_partial_err", .value = redis->replication->refused_partial_syncs},
        {"pubsub_channels", .value = channels[CHANNEL_PLAIN]},
        {"pubsub_patterns", .value = channels[CHANNEL_PATTERN]},
        {"pubsubshard_channels", .value = channels[CHANNEL_SHARD]},
        {"tracking_total_keys", .value = redis->tracking.keys.table.count},
        {"tracking_total_items", .value = redis->tracking.keys.item_count},
        {"tracking_total_prefixes", .value = redis->tracking.prefixes.table.count},
        {"kvapp_slow_requests", "kvapp_slow_requests_total", COUNTER,
         "Redis requests that were added to SLOWLOG.", .value = redis->slowlog.next_id},
    };
    RENDER(renderer, rows);
}

static void replica_rows(struct front *front, struct renderer *renderer)
{
    const struct replication *replication = front->redis->replication;
    const struct statistic rows[] = {
        {"migration_replicas", "kvapp_redis_replicas", GAUGE,
         "Redis replicas that are connected to this server.", .value = replication_count(front)},
        {"migration_replica_lag", "kvapp_redis_replica_lag_bytes", GAUGE,
         "Bytes of the replication stream that the slowest replica has not acknowledged.",
         .value = replication_lag(front)},
        {NULL, "kvapp_redis_backlog_bytes", GAUGE,
         "Bytes of the replication stream that this server keeps in memory.",
         .value = replication->stream.backlog.end - replication->stream.backlog.begin},
        {NULL, "kvapp_redis_replicas_dropped_total", COUNTER,
         "Redis replicas that this server disconnected. Its log says why.",
         .value = replication->dropped},
    };
    RENDER(renderer, rows);
}

static void cluster_rows(struct front *front, struct renderer *renderer)
{
    const struct statistic rows[] = {
        {"cluster_enabled",
         .value = members_mode(front, front->redis->info_client) != KVAPP_REDIS_STANDALONE},
    };
    RENDER(renderer, rows);
}

/* These sections have lines whose names or number vary, so only INFO shows them: redis/info.h. */
static void info_lines(struct front *front, struct renderer *renderer)
{
    void (*const writers[SECTION_COUNT])(struct front *front, struct buf *out) = {
        [SECTION_REPLICATION] = info_replication,   [SECTION_MODULES] = info_modules,
        [SECTION_COMMANDSTATS] = info_commandstats, [SECTION_ERRORSTATS] = info_errorstats,
        [SECTION_LATENCYSTATS] = info_latencystats, [SECTION_KEYSPACE] = info_keyspace,
    };
    if (renderer->output == OUTPUT_INFO) {
        writers[renderer->section](front, renderer->out);
    }
}

statistics_rows_fn *const redis_statistics[SECTION_COUNT] = {
    [SECTION_SERVER] = server_rows,           [SECTION_CLIENTS] = clients_rows,
    [SECTION_PERSISTENCE] = persistence_rows, [SECTION_STATS] = stats_rows,
    [SECTION_MIGRATION] = replica_rows,       [SECTION_CLUSTER] = cluster_rows,
    [SECTION_REPLICATION] = info_lines,       [SECTION_MODULES] = info_lines,
    [SECTION_COMMANDSTATS] = info_lines,      [SECTION_ERRORSTATS] = info_lines,
    [SECTION_LATENCYSTATS] = info_lines,      [SECTION_KEYSPACE] = info_lines,
};
