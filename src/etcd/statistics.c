/* The console's etcd panel, and the metrics that dashboards and alerts for etcd look for.
 * server/metrics/table.c explains the rows. */
#include "server/metrics/statistics.h"
#include "base/amounts.h"
#include "base/json.h"
#include "etcd/etcd_front.h"
#include "etcd/maintenance/cluster.h"
#include "etcd/state/keyspace.h"
#include "etcd/watch/stream.h"
#include "server/connections/front.h"
#include "server/metrics/series.h"

static uint64_t count_watchers(const struct front *front)
{
    const struct list *streams = &front->etcd->services->watches.streams;
    uint64_t count = 0;
    LIST_EACH (struct watch_stream, stream, streams, link) {
        count += stream->by_id.count;
    }
    return count;
}

/* Returns 0 if nothing was compacted. */
static uint64_t compacted_revision(const struct map *map)
{
    return etcd_compacted(map) < 0 ? 0 : (uint64_t)etcd_compacted(map);
}

void etcd_put_panels(struct front *front, struct buf *out)
{
    const struct map *map = view_map(front->node);
    if (map == NULL) {
        return;
    }
    const uint64_t leases = etcd_leases_count(map);
    const uint64_t watchers = count_watchers(front);
    if (etcd_revision(map) <= 1 && leases + watchers == 0) {
        json_put_null(out, "etcd");
        return;
    }
    json_begin_object(out, "etcd");
    json_put_number(out, "keys", etcd_sizes(map).keys);
    json_put_number(out, "revision", (uint64_t)etcd_revision(map));
    json_put_number(out, "compacted_revision", compacted_revision(map));
    json_put_number(out, "leases", leases);
    json_put_number(out, "watchers", watchers);
    buf_put_u8(out, '}');
}

static void etcd_server_rows(struct front *front, struct renderer *renderer)
{
    const struct group_view view = view_of(front->node);
    const struct view_stats stats = view_stats(front->node);
    const struct call_stats *calls = &front->etcd->stats;
    const struct statistic rows[] = {
        {NULL, "etcd_server_has_leader", GAUGE, "Whether this server knows of a leader.",
         .value = view_leader(front->node) != 0},
        {NULL, "etcd_server_is_leader", GAUGE, "Whether this server is the leader.",
         .value = view_is_leader(front->node)},
        {NULL, "etcd_server_leader_changes_seen_total", COUNTER,
         "Leader changes seen by this server: new terms with a leader.",
         .value = view.leader_changes},
        {NULL, "etcd_server_proposals_committed_total", COUNTER,
         "Index of the last entry known to be committed.", .value = view.commit_index},
        {NULL, "etcd_server_proposals_applied_total", COUNTER, "Index of the last applied entry.",
         .value = view.applied_index},
        {NULL, "etcd_server_proposals_pending", GAUGE, "Entries that are not committed yet.",
         .value = minus(view.last_index, view.commit_index)},
        {NULL, "etcd_server_proposals_failed_total", COUNTER,
         "etcd writes that failed, or whose outcome is unknown.", .value = calls->failed_writes},
        {NULL, "etcd_disk_wal_fsync_duration_seconds", DURATIONS,
         "Latency of durable writes to the log.", .histogram = stats.log.write_durations},
        {NULL, "etcd_disk_backend_commit_duration_seconds", DURATIONS,
         "Leader: how long it took to apply a write batch.",
         .histogram = stats.phase_durations[WRITE_PHASE_APPLY]},
        {NULL, "etcd_network_peer_sent_failures_total", COUNTER,
         "Failed connections and dropped messages to a member.", .series = series_of_failures},
        {NULL, "etcd_network_peer_round_trip_time_seconds", DURATIONS,
         "Leader: how long a member took to acknowledge new entries, including its disk write.",
         .series = series_of_round_trips},
        {NULL, "etcd_network_client_grpc_received_bytes_total", COUNTER,
         "Uncompressed message bytes received from etcd clients.", .value = calls->received_bytes},
        {NULL, "etcd_network_client_grpc_sent_bytes_total", COUNTER,
         "Uncompressed message bytes sent to etcd clients.", .value = calls->sent_bytes},
    };
    RENDER(renderer, rows);
}

static void etcd_state_rows(struct front *front, struct renderer *renderer)
{
    const struct map *map = view_map(front->node);
    if (map == NULL) {
        return;
    }
    const uint64_t quota = etcd_database_quota(front);
    /* The UNTYPED metrics are gauges, but promtool rejects gauges with such names. */
    const struct statistic rows[] = {
        {NULL, "etcd_mvcc_db_total_size_in_bytes", GAUGE,
         "Memory used by the whole state, including the keys of Redis clients.",
         .value = etcd_database_size(front)},
        {NULL, "etcd_mvcc_db_total_size_in_use_in_bytes", GAUGE,
         "Equal to etcd_mvcc_db_total_size_in_bytes, since the state needs no defragmentation.",
         .value = etcd_database_size(front)},
        {NULL, "etcd_server_quota_backend_bytes", GAUGE,
         "The size of the state at which puts are rejected.", .value = quota,
         .no_metric = quota == 0},
        {"etcd_keys", "etcd_debugging_mvcc_keys_total", UNTYPED, "Keys in the etcd keyspace.",
         .value = etcd_sizes(map).keys},
        {"etcd_revision", "etcd_debugging_mvcc_current_revision", GAUGE,
         "The current revision of the etcd keyspace.", .value = (uint64_t)etcd_revision(map)},
        {"etcd_compacted_revision", "etcd_debugging_mvcc_compact_revision", GAUGE,
         "The revision of the last compaction.", .value = compacted_revision(map)},
        {"etcd_leases", "kvapp_etcd_leases", GAUGE, "Leases in the etcd keyspace.",
         .value = etcd_leases_count(map)},
        {"etcd_watchers", "etcd_debugging_mvcc_watcher_total", UNTYPED,
         "Open watches on this server.", .value = count_watchers(front)},
    };
    RENDER(renderer, rows);
}

static void etcd_rows(struct front *front, struct renderer *renderer)
{
    const bool is_used = front->etcd->stats.first != NULL || front->options->etcd_port != 0;
    if (renderer->output == OUTPUT_METRICS && !is_used) {
        return;
    }
    const struct statistic rows[] = {
        {NULL, "grpc_server_started_total", COUNTER,
         "etcd calls started, including those through the JSON gateway.",
         .series = call_stats_write_started},
        {NULL, "grpc_server_handled_total", COUNTER, "etcd calls completed.",
         .series = call_stats_write_handled},
        {NULL, "grpc_server_handling_seconds", DURATIONS,
         "Latency of etcd calls, excluding streams.", .series = call_stats_write_durations},
    };
    RENDER(renderer, rows);
    if (view_of(front->node).is_recovered) {
        etcd_server_rows(front, renderer);
        etcd_state_rows(front, renderer);
    }
}

statistics_rows_fn *const etcd_statistics[SECTION_COUNT] = {
    [SECTION_ETCD] = etcd_rows,
};
