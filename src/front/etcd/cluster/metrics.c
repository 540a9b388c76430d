/* Figures under the names that dashboards and alerts for etcd look for. */
#include "etcd/keyspace.h"
#include "front/etcd/cluster/cluster.h"
#include "front/etcd/etcd_front.h"
#include "front/etcd/submit.h"
#include "front/front.h"
#include "front/http/metrics_text.h"
#include "node/node.h"

static void write_raft(const struct kvapp_node *node, struct buf *out)
{
    static const char syncs[] = "etcd_disk_wal_fsync_duration_seconds";
    const uint64_t last = raft_last_index(node->core.raft);
    const uint64_t committed = node->core.commit_index;
    metric_gauge(out, "etcd_server_has_leader", "Whether this server knows a leader.",
                 node->core.leader != 0);
    metric_gauge(out, "etcd_server_is_leader", "Whether this server leads.",
                 node->core.role == RAFT_LEADER);
    metric_counter(out, "etcd_server_leader_changes_seen_total",
                   "Terms with a leader that this server has seen begin.",
                   node->core.leader_change_count);
    metric_counter(out, "etcd_server_proposals_committed_total",
                   "The last entry that is known to be committed.", committed);
    metric_counter(out, "etcd_server_proposals_applied_total", "The last entry that was applied.",
                   kv_applied_index(node->machine.kv));
    metric_gauge(out, "etcd_server_proposals_pending", "Entries that are not committed yet.",
                 last > committed ? last - committed : 0);
    if (node->write_phases.durations[WRITE_PHASE_DISK] != NULL) {
        metric_head(out, syncs, "histogram", "Leader: how long its disk took for a write batch.");
        metric_durations(out, syncs, NULL, node->write_phases.durations[WRITE_PHASE_DISK]);
    }
}

static void write_state(const struct kvapp_node *node, const struct map *map, struct buf *out)
{
    metric_gauge(out, "etcd_mvcc_db_total_size_in_bytes", "Memory of the whole state.",
                 etcd_database_size(node));
    metric_gauge(out, "etcd_mvcc_db_total_size_in_use_in_bytes", "The same, since it has no holes.",
                 etcd_database_size(node));
    if (etcd_database_quota(node) != 0) {
        metric_gauge(out, "etcd_server_quota_backend_bytes",
                     "The size of the state at which puts are refused.", etcd_database_quota(node));
    }
    /* It is a gauge, but promtool takes none with such a name. */
    metric_head(out, "etcd_debugging_mvcc_keys_total", "untyped", "Keys of etcd's keyspace.");
    metric_value(out, "etcd_debugging_mvcc_keys_total", NULL, etcd_sizes(map).keys);
    metric_gauge(out, "etcd_debugging_mvcc_current_revision", "Its newest revision.",
                 (uint64_t)etcd_revision(map));
    metric_gauge(out, "etcd_debugging_mvcc_compact_revision", "The revision of its last Compact.",
                 etcd_compacted(map) < 0 ? 0 : (uint64_t)etcd_compacted(map));
}

void etcd_write_metrics(struct kvapp_node *node, struct buf *out)
{
    const struct call_stats *stats = &node->front->etcd->stats;
    if (stats->first == NULL && node->options.etcd_port == 0) {
        return; /* Nobody uses this server as etcd. */
    }
    call_stats_write(node, out);
    call_stats_write_counters(stats, out);
    if (node->core.raft != NULL) {
        write_raft(node, out);
    }
    if (node->core.raft != NULL && etcd_map(node) != NULL) {
        write_state(node, etcd_map(node), out);
    }
}
