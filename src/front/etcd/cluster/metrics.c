/* Figures under the names that dashboards and alerts for etcd look for. */
#include "base/json.h"
#include "base/metrics_text.h"
#include "front/etcd/cluster/cluster.h"
#include "front/etcd/etcd_front.h"
#include "front/etcd/services.h"
#include "front/etcd/submit.h"
#include "front/etcd/watch/stream.h"
#include "front/front.h"
#include "state/etcd/keyspace.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static void write_raft(const struct front *front, struct buf *out)
{
    const uint64_t last = view_of(front->node).last_index;
    const uint64_t committed = view_of(front->node).commit_index;
    metric_gauge(out, "etcd_server_has_leader", "Whether this server knows of a leader.",
                 view_leader(front->node) != 0);
    metric_gauge(out, "etcd_server_is_leader", "Whether this server is the leader.",
                 view_is_leader(front->node));
    metric_counter(out, "etcd_server_leader_changes_seen_total",
                   "Leader changes seen by this server: new terms with a leader.",
                   view_of(front->node).leader_changes);
    metric_counter(out, "etcd_server_proposals_committed_total",
                   "Index of the last entry known to be committed.", committed);
    metric_counter(out, "etcd_server_proposals_applied_total", "Index of the last applied entry.",
                   kv_applied_index(view_keys(front->node)));
    metric_gauge(out, "etcd_server_proposals_pending", "Entries that are not committed yet.",
                 last > committed ? last - committed : 0);
    metric_counter(out, "etcd_server_proposals_failed_total",
                   "etcd writes that failed, or whose outcome is unknown.",
                   front->etcd->stats.failed_writes);
}

/* Alerts need the series before it has a value. `durations` may be NULL. */
static void write_durations(struct buf *out, const char *name, const struct metric_label *labels,
                            const struct histogram *durations)
{
    struct histogram *empty = durations == NULL ? histogram_new(HISTOGRAM_COARSE) : NULL;
    metric_durations(out, name, labels, durations == NULL ? empty : durations);
    free(empty);
}

static void write_disk(const struct front *front, struct buf *out)
{
    static const char syncs[] = "etcd_disk_wal_fsync_duration_seconds";
    static const char commits[] = "etcd_disk_backend_commit_duration_seconds";
    const struct storage_stats stats = view_stats(front->node).log;
    metric_head(out, syncs, "histogram", "Latency of durable writes to the log.");
    write_durations(out, syncs, NULL, stats.write_durations);
    metric_head(out, commits, "histogram", "Leader: how long it took to apply a write batch.");
    write_durations(out, commits, NULL,
                    view_stats(front->node).write_phases->durations[WRITE_PHASE_APPLY]);
}

/* Writes one metric for each other member. As in etcd, ids are hexadecimal. */
static void write_per_peer(const struct front *front, struct buf *out, const char *name,
                           bool is_histogram)
{
    const struct raft_membership *members = view_members(front->node);
    for (size_t i = 0; i < members->count; i++) {
        const struct peer_view peer = view_of_member(front->node, members->members[i].id).peer;
        char id[24];
        const struct metric_label labels[] = {{"To", id}, {0}};
        if (members->members[i].id == front->config->id) {
            continue;
        }
        (void)snprintf(id, sizeof id, "%" PRIx64, members->members[i].id);
        if (is_histogram) {
            write_durations(out, name, labels, peer.round_trips);
        } else {
            metric_value(out, name, labels, peer.failures);
        }
    }
}

static void write_network(const struct front *front, struct buf *out)
{
    static const char failures[] = "etcd_network_peer_sent_failures_total";
    static const char round_trips[] = "etcd_network_peer_round_trip_time_seconds";
    const struct call_stats *stats = &front->etcd->stats;
    metric_head(out, failures, "counter", "Failed connections and dropped messages to a member.");
    write_per_peer(front, out, failures, false);
    metric_head(
        out, round_trips, "histogram",
        "Leader: how long a member took to acknowledge new entries, including its disk write.");
    write_per_peer(front, out, round_trips, true);
    metric_counter(out, "etcd_network_client_grpc_received_bytes_total",
                   "Uncompressed message bytes received from etcd clients.", stats->received_bytes);
    metric_counter(out, "etcd_network_client_grpc_sent_bytes_total",
                   "Uncompressed message bytes sent to etcd clients.", stats->sent_bytes);
}

static uint64_t count_watchers(const struct front *front)
{
    const struct list *streams = &front->etcd->services->watches.streams;
    uint64_t count = 0;
    for (struct list *at = streams->next; at != streams; at = at->next) {
        count += CONTAINER_OF(at, struct watch_stream, link)->by_id.count;
    }
    return count;
}

static uint64_t compacted_revision(const struct map *map)
{
    return etcd_compacted(map) < 0 ? 0 : (uint64_t)etcd_compacted(map);
}

static void write_state(const struct front *front, const struct map *map, struct buf *out)
{
    metric_gauge(out, "etcd_mvcc_db_total_size_in_bytes",
                 "Memory used by the whole state, including the keys of Redis clients.",
                 etcd_database_size(front));
    metric_gauge(
        out, "etcd_mvcc_db_total_size_in_use_in_bytes",
        "Equal to etcd_mvcc_db_total_size_in_bytes, since the state needs no defragmentation.",
        etcd_database_size(front));
    if (etcd_database_quota(front) != 0) {
        metric_gauge(out, "etcd_server_quota_backend_bytes",
                     "The size of the state at which puts are refused.",
                     etcd_database_quota(front));
    }
    /* These are gauges, but promtool takes none with such names. */
    metric_head(out, "etcd_debugging_mvcc_watcher_total", "untyped", "Watches at this server.");
    metric_value(out, "etcd_debugging_mvcc_watcher_total", NULL, count_watchers(front));
    metric_head(out, "etcd_debugging_mvcc_keys_total", "untyped", "Keys in the etcd keyspace.");
    metric_value(out, "etcd_debugging_mvcc_keys_total", NULL, etcd_sizes(map).keys);
    metric_gauge(out, "etcd_debugging_mvcc_current_revision",
                 "The current revision of the etcd keyspace.", (uint64_t)etcd_revision(map));
    metric_gauge(out, "etcd_debugging_mvcc_compact_revision",
                 "The revision of the last compaction.", compacted_revision(map));
    metric_gauge(out, "kvapp_etcd_leases", "Leases in the etcd keyspace.", etcd_leases_count(map));
}

void etcd_write_metrics(struct front *front, struct buf *out)
{
    const struct call_stats *stats = &front->etcd->stats;
    if (stats->first == NULL && front->options->etcd_port == 0) {
        return; /* Nobody uses this server as etcd. */
    }
    call_stats_write(front, out);
    call_stats_write_counters(stats, out);
    call_stats_write_durations(stats, out);
    if (view_of(front->node).is_recovered) {
        write_raft(front, out);
        write_disk(front, out);
        write_network(front, out);
    }
    if (view_of(front->node).is_recovered && view_map(front->node) != NULL) {
        write_state(front, view_map(front->node), out);
    }
}

void etcd_write_info(struct front *front, struct buf *out)
{
    const struct map *map = view_of(front->node).is_recovered ? view_map(front->node) : NULL;
    if (map == NULL) {
        return;
    }
    buf_print(out,
              "etcd_keys:%" PRIu64 "\r\netcd_revision:%" PRId64
              "\r\netcd_compacted_revision:%" PRIu64 "\r\netcd_leases:%" PRIu64
              "\r\netcd_watchers:%" PRIu64 "\r\n",
              etcd_sizes(map).keys, etcd_revision(map), compacted_revision(map),
              etcd_leases_count(map), count_watchers(front));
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
    json_put_name(out, "etcd");
    buf_put_u8(out, '{');
    json_put_number(out, "keys", etcd_sizes(map).keys);
    json_put_number(out, "revision", (uint64_t)etcd_revision(map));
    json_put_number(out, "compacted_revision", compacted_revision(map));
    json_put_number(out, "leases", leases);
    json_put_number(out, "watchers", watchers);
    buf_put_u8(out, '}');
}
