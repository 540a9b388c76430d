/* The group's part of the page /metrics. A number that is not known yet is left out. */
#include "base/metrics_text.h"
#include "node/health.h"
#include "node/interface/migration.h"
#include "node/node.h"

#include <inttypes.h>
#include <stdio.h>

enum { FIRST_REPLY_MS = 2000 };

/* ---- consensus ---- */

static void write_raft(const struct kvapp_node *node, struct buf *out)
{
    metric_gauge(out, "kvapp_raft_is_leader", "Whether this server is the leader.",
                 node->core.role == RAFT_LEADER);
    metric_gauge(out, "kvapp_raft_has_leader", "Whether this server knows of a leader.",
                 node->core.leader != 0);
    metric_gauge(out, "kvapp_raft_term", "The current term.", raft_term(node->core.raft));
    metric_gauge(out, "kvapp_raft_commit_index", "Index of the last entry known to be committed.",
                 node->core.commit_index);
    metric_gauge(out, "kvapp_raft_applied_index", "Index of the last applied entry.",
                 kv_applied_index(node->machine.kv));
    metric_gauge(out, "kvapp_raft_last_index", "Index of the last log entry.",
                 raft_last_index(node->core.raft));
    metric_counter(out, "kvapp_raft_elections_total", "Elections that this server has started.",
                   raft_election_count(node->core.raft));
    metric_counter(out, "kvapp_raft_leader_changes_total",
                   "Leader changes seen by this server: new terms with a leader.",
                   node->core.leader_change_count);
}

/* A leader learns from a member's first reply how much it has stored. A connected member that has
 * not said so after a while has nothing yet. */
static bool is_lag_known(const struct kvapp_node *node, uint64_t member)
{
    return raft_match_index(node->core.raft, member) > 0 ||
           (health_takes_part(&node->shared, member) &&
            shared_now_ms(&node->shared) >= node->membership.led_since_ms + FIRST_REPLY_MS);
}

static void write_members(const struct kvapp_node *node, struct buf *out)
{
    const struct raft_membership *membership = &raft_membership(node->core.raft)->membership;
    char id[24];
    const struct metric_label labels[] = {{"member", id}, {0}};
    metric_head(out, "kvapp_member_connected", "gauge",
                "Leader: whether the member is connected to it.");
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        (void)snprintf(id, sizeof id, "%" PRIu64, member->id);
        if (member->id != node->config.id) {
            metric_value(out, "kvapp_member_connected", labels,
                         health_takes_part(&node->shared, member->id));
        }
    }
    metric_head(out, "kvapp_member_lag_entries", "gauge",
                "Leader: committed entries that the member has not stored.");
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        const uint64_t match = raft_match_index(node->core.raft, member->id);
        (void)snprintf(id, sizeof id, "%" PRIu64, member->id);
        if (member->id != node->config.id && is_lag_known(node, member->id)) {
            metric_value(out, "kvapp_member_lag_entries", labels,
                         node->core.commit_index > match ? node->core.commit_index - match : 0);
        }
    }
}

/* ---- writes ---- */

static void write_phases(const struct write_phases *phases, struct buf *out)
{
    static const char name[] = "kvapp_write_phase_duration_seconds";
    if (phases->entries == NULL) {
        return; /* This server has not written anything as a leader. */
    }
    metric_head(out, name, "histogram",
                "Leader: how long each phase of a write batch took. The disk and replication "
                "phases start together.");
    for (int i = 0; i < WRITE_PHASES; i++) {
        const struct metric_label labels[] = {{"phase", write_phase_name((enum write_phase)i)},
                                              {0}};
        if (phases->durations[i] != NULL) {
            metric_durations(out, name, labels, phases->durations[i]);
        }
    }
    metric_head(out, "kvapp_write_batch_entries", "histogram",
                "Leader: log entries in a write batch.");
    metric_sizes(out, "kvapp_write_batch_entries", NULL, phases->entries);
}

/* ---- the log and snapshots ---- */

static void write_storage(const struct kvapp_node *node, struct buf *out)
{
    struct storage_stats stats;
    storage_stats(node->core.storage, &stats);
    metric_counter(out, "kvapp_log_syncs_total", "Durable writes to the log and to the vote.",
                   stats.syncs);
    metric_counter(out, "kvapp_log_entries_total", "Entries written to the log.", stats.entries);
    metric_counter(out, "kvapp_log_written_bytes_total",
                   "Bytes written to the log, including headers and padding.", stats.bytes);
}

static void write_snapshots(const struct kvapp_node *node, struct buf *out)
{
    static const struct metric_label taken[] = {{"event", "taken"}, {0}};
    static const struct metric_label sent[] = {{"event", "sent"}, {0}};
    static const struct metric_label received[] = {{"event", "received"}, {0}};
    metric_head(out, "kvapp_snapshots_total", "counter",
                "Snapshots that this server has taken, sent to members and received.");
    metric_value(out, "kvapp_snapshots_total", taken, node->snapshot.taken_count);
    metric_value(out, "kvapp_snapshots_total", sent, node->snapshot.sent_count);
    metric_value(out, "kvapp_snapshots_total", received, node->snapshot.received_count);
}

static void write_quarantine(const struct quarantine *quarantine, struct buf *out)
{
    metric_gauge(out, "kvapp_quarantine_held_index",
                 "Index of the log entry that this server does not apply because it crashes "
                 "servers; 0: none.",
                 quarantine->held.index);
    metric_counter(out, "kvapp_quarantine_crashes_total",
                   "Crashes of this server that a request caused, since the machine booted.",
                   quarantine->record->crash_count);
    metric_counter(out, "kvapp_quarantine_voided_total", "Logged writes that were skipped as void.",
                   quarantine->voided_count);
    metric_counter(out, "kvapp_quarantine_refused_total",
                   "Requests that were refused because they have crashed a server.",
                   quarantine->refused_count);
}

/* ---- keys ---- */

static void write_state(const struct kvapp_node *node, struct buf *out)
{
    metric_gauge(out, "kvapp_state_memory_bytes", "Memory used by keys and values.",
                 kv_memory(node->machine.kv));
    const struct memory_usage usage = memory_usage_now(node);
    metric_gauge(out, "kvapp_etcd_history_memory_bytes",
                 "State memory used by etcd history. Deleting keys does not free it.",
                 usage.bytes[MEMORY_ETCD_HISTORY]);
    metric_gauge(out, "kvapp_change_stream_memory_bytes",
                 "State memory used by the change stream. Deleting keys does not free it.",
                 usage.bytes[MEMORY_CHANGE_STREAM]);
    metric_gauge(out, "kvapp_client_memory_bytes",
                 "Memory used by client connections, including their requests and unread replies.",
                 usage.bytes[MEMORY_CLIENTS]);
    metric_counter(out, "kvapp_reads_out_of_memory_total",
                   "Reads that were refused because there was no memory for their reply.",
                   node->reads.starved.refused);
    metric_counter(out, "kvapp_work_units_total",
                   "Estimated CPU time of commands, as --command-time-limit counts it. A second is "
                   "two billion units.",
                   kv_total_work(node->machine.kv));
    metric_gauge(out, "kvapp_keys", "Stored keys.", kv_key_count(node->machine.kv));
    metric_gauge(out, "kvapp_etcd_keys", "Keys in the etcd keyspace, which kvapp_keys omits.",
                 kv_database_counts(node->machine.kv, ETCD_KEYS_DATABASE).stored);
    metric_gauge(out, "kvapp_expiring_keys", "Stored keys with an expiry.",
                 kv_expiring_count(node->machine.kv));
}

static void write_cache(const struct kvapp_node *node, struct buf *out)
{
    const struct metric_label labels[] = {
        {"policy", kv_setting(node->machine.kv, SETTING_MAXMEMORY_POLICY)->text}, {0}};
    metric_head(out, "kvapp_eviction_policy_info", "gauge", "The setting maxmemory-policy.");
    metric_value(out, "kvapp_eviction_policy_info", labels, 1);
    if (memory_configured_max(&node->memory) != 0) {
        metric_gauge(out, "kvapp_memory_limit_bytes",
                     "The setting maxmemory, or else --memory-max.",
                     memory_configured_max(&node->memory));
    }
}

static void write_keys(const struct kvapp_node *node, struct buf *out)
{
    const struct key_counts *keys = &node->apply.keys;
    if (node->memory.own.available != UINT64_MAX) {
        metric_gauge(out, "kvapp_memory_available_bytes",
                     "Memory still available to this server under its tightest limit.",
                     node->memory.own.available);
    }
    metric_counter(out, "kvapp_key_hits_total", "Key reads that found the key.", keys->hits);
    metric_counter(out, "kvapp_key_misses_total", "Key reads that did not find the key.",
                   keys->misses);
    metric_counter(out, "kvapp_expired_keys_total",
                   "Keys removed because they expired. Every server removes and counts them.",
                   keys->expired);
    metric_counter(out, "kvapp_evicted_keys_total",
                   "Keys evicted to free memory. Every server removes and counts them.",
                   keys->evicted);
}

static void write_migration(struct kvapp_node *node, struct buf *out)
{
    struct migration migration;
    if (!view_migration(node, &migration)) {
        return;
    }
    metric_gauge(out, "kvapp_migration_links", "Sources that the cluster follows in a migration.",
                 migration.links);
    metric_gauge(out, "kvapp_migration_broken_links",
                 "Sources whose copy is incomplete because a write has failed.", migration.broken);
    metric_gauge(out, "kvapp_migration_partial_links",
                 "Sources whose copy is incomplete because a full sync has not finished.",
                 migration.partial);
    metric_gauge(out, "kvapp_migration_lag",
                 "The largest reported lag behind a source: bytes for Redis, revisions for etcd.",
                 migration.lag);
    metric_gauge(out, "kvapp_migration_silence_seconds",
                 "The longest time since kvapp migrate has reported contact with a source.",
                 migration.silent_ms / 1000);
    metric_gauge(out, "kvapp_migration_fenced_seconds",
                 "How long an unfinished cut-over has been fencing its source.",
                 migration.fenced_ms / 1000);
    static const char *const phases[] = {LINK_PHASE_CONNECTING, LINK_PHASE_COPYING,
                                         LINK_PHASE_FOLLOWING,  LINK_PHASE_FENCED,
                                         LINK_PHASE_DIVERGED,   LINK_PHASE_FAILED};
    metric_head(out, "kvapp_migration_phase", "gauge", "Sources by the phase of their migration.");
    for (size_t i = 0; i < sizeof phases / sizeof phases[0]; i++) {
        uint64_t count = 0;
        for (struct source_link link = {0}; view_next_link(node, &link);) {
            count += strcmp(link.phase, phases[i]) == 0;
        }
        metric_value(out, "kvapp_migration_phase",
                     (const struct metric_label[]){{"phase", phases[i]}, {0}}, count);
    }
}

void view_write_metrics(struct kvapp_node *node, struct buf *out)
{
    write_phases(&node->write_phases, out);
    write_snapshots(node, out);
    write_quarantine(&node->quarantine, out);
    write_keys(node, out);
    if (node->core.storage != NULL) {
        write_storage(node, out);
    }
    if (node->core.raft == NULL) {
        return; /* The server still loads its data. */
    }
    write_raft(node, out);
    if (node->core.role == RAFT_LEADER) {
        write_members(node, out);
    }
    if (!node->load.has_dropped_state) {
        write_state(node, out);
        write_cache(node, out);
        write_migration(node, out);
    }
}
