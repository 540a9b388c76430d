/*
 * Every statistic, as a row (server/metrics/statistics.h):
 *
 *     {"field of INFO", "metric", type, "Help text.", .value = expression}
 *
 * There is one function for each section, because the rows contain the current values. INFO shows
 * its fields in this order. They have Redis's names where they mean the same, and a field that
 * would not be true is left out. /metrics and the JSON pages also run these functions while the
 * server loads its data.
 */
#include "server/metrics/table.h"

#include "base/amounts.h"
#include "base/version.h"
#include "cluster/interface/migration.h"
#include "cluster/peers/reports.h"
#include "etcd/etcd_front.h"
#include "etcd/maintenance/cluster.h"
#include "etcd/state/keyspace.h"
#include "io/process.h"
#include "redis/execute.h"
#include "redis/info.h"
#include "redis/members.h"
#include "redis/replicas/replica.h"
#include "scripts/front.h"
#include "search/indexer/index_status.h"
#include "server/connections/front.h"
#include "server/metrics/series.h"
#include "shards/shard_rows.h"
#include "shards/shards.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define RENDER(renderer, rows) statistics_render(renderer, rows, sizeof(rows) / sizeof((rows)[0]))

/* Returns NULL on a witness, and while the server loads its data. If it has dropped its keys to
 * load a snapshot, the metrics omit them. */
static const struct kv *keys_for(const struct renderer *renderer)
{
    const struct group_view view = view_of(renderer->front->node);
    const bool is_omitted =
        view.is_witness || (renderer->output == OUTPUT_METRICS && !view.has_keys);
    return view.is_recovered && !is_omitted ? view_keys(renderer->front->node) : NULL;
}

/* ---- the process ---- */

/* Copies the path of the configuration file, if the embedding program has an option for it. */
static void copy_config_file(void *path, const struct kvapp_setting *setting)
{
    if (strcmp(setting->name, "config") == 0) {
        (void)snprintf(path, PATH_MAX, "%s", setting->value);
    }
}

static void server_rows(struct front *front, struct renderer *renderer)
{
    /* Only INFO shows the fields that need system calls or the list of settings. */
    const bool is_info = renderer->output == OUTPUT_INFO;
    const struct io_process process = is_info ? front_process(front) : (struct io_process){0};
    const char *colon = strrchr(front->config->client_address, ':');
    const uint64_t uptime_ms = view_of(front->node).uptime_ms;
    const uint32_t turns_per_second = 1000 / front->config->timing.event_loop_ms;
    const bool is_both = members_mode(front) == KVAPP_REDIS_BOTH;
    char id[MEMBER_ID_SIZE];
    char config_file[PATH_MAX] = "";
    members_redis_id(front, front->config->id, id);
    if (is_info && front->options->settings != NULL) {
        front->options->settings->list(front->options->settings->context, copy_config_file,
                                       config_file);
    }
#ifndef __clang__
    char gcc[40];
    (void)snprintf(gcc, sizeof gcc, "%d.%d.%d", __GNUC__, __GNUC_MINOR__, __GNUC_PATCHLEVEL__);
#endif
    const struct statistic rows[] = {
        {"redis_version", .text = view_redis_version(front->node)},
        {"redis_mode", .text = is_both ? "standalone" : members_redis_mode(front)},
        {"kvapp_version", "kvapp_build_info", GAUGE, "The version of this server.",
         .json = "version", .text = KVAPP_VERSION, .value = 1, .label = {"version", KVAPP_VERSION}},
        {"os", .text = process.system},
        {"arch_bits", .value = 8 * sizeof(void *)},
        {"multiplexing_api", .json = "io", .text = io_backend_name(front->io)},
#ifndef __clang__
        {"gcc_version", .text = gcc},
#endif
        {"process_id", .value = is_info ? (uint64_t)getpid() : 0},
        {"run_id", .text = id},
        {"tcp_port", .text = colon == NULL ? "" : colon + 1},
        {"server_time_usec", .value = 1000 * io_wall_ms(front->io)},
        {"uptime_in_seconds", .value = uptime_ms / 1000},
        {"uptime_in_days", .value = uptime_ms / 1000 / 86400},
        {.json = "uptime_ms", .value = uptime_ms},
        {"hz", .value = turns_per_second},
        {"configured_hz", .value = turns_per_second},
        {"executable", .text = process.program},
        {"config_file", .text = config_file},
        {"io_threads_active", .value = io_threads_count(front->io) > 0},
        {"kvapp_network_threads", "kvapp_network_threads", GAUGE,
         "Threads that serve client connections.", .value = io_threads_count(front->io),
         .no_metric = front->process == NULL},
    };
    RENDER(renderer, rows);
}

static void cpu_rows(struct front *front, struct renderer *renderer)
{
    const struct io_process process = front_process(front);
    const struct statistic rows[] = {
        {"used_cpu_sys", .value = process.system_us, .format = FORMAT_SECONDS},
        {"used_cpu_user", .value = process.user_us, .format = FORMAT_SECONDS},
        {"used_cpu_sys_children", .value = 0, .format = FORMAT_SECONDS},
        {"used_cpu_user_children", .value = 0, .format = FORMAT_SECONDS},
    };
    RENDER(renderer, rows);
    if (front->process == NULL) {
        return;
    }
    /* Counting the descriptors can take milliseconds, which INFO should not pay. */
    const uint64_t files = renderer->output == OUTPUT_METRICS ? io_process_files() : 0;
    const struct statistic of_process[] = {
        {NULL, "process_start_time_seconds", GAUGE,
         "When the process started, as a Unix time in seconds.",
         .value = front->process_start_ms * 1000, .format = FORMAT_SECONDS},
        {NULL, "process_cpu_seconds_total", COUNTER, "User and system CPU time of the process.",
         .value = process.user_us + process.system_us, .format = FORMAT_SECONDS},
        {NULL, "process_resident_memory_bytes", GAUGE, "Resident memory of the process.",
         .value = process.memory},
        {NULL, "process_open_fds", GAUGE, "Open file descriptors.", .value = files},
        {NULL, "process_max_fds", GAUGE, "Limit on open file descriptors.",
         .value = process.files_max},
        {NULL, "kvapp_network_threads_cpu_seconds_total", COUNTER,
         "CPU time of all network threads. If each uses almost a core, raise --network-threads.",
         .value = io_threads_busy_us(front->io), .format = FORMAT_SECONDS},
    };
    RENDER(renderer, of_process);
}

/* ---- clients ---- */

static void clients_rows(struct front *front, struct renderer *renderer)
{
    const struct command_counts commands = front_count_commands(front);
    const struct statistic rows[] = {
        {"connected_clients", "kvapp_connections", GAUGE, "Connected clients.", .json = "clients",
         .value = port_client_count(front->clients)},
        {"maxclients", .value = front->clients->count_max},
        {"blocked_clients", "kvapp_blocked_clients", GAUGE,
         "Redis clients waiting in a blocking command, such as BLPOP.",
         .value = redis_blocked_count(front)},
        {"tracking_clients", .value = front->redis->tracking.count},
        {NULL, "kvapp_evicted_clients_total", COUNTER,
         "Clients disconnected because memory was low.", .value = front->buffers.evicted},
        {NULL, "kvapp_request_duration_seconds", DURATIONS,
         "Time from the arrival of a client's request to its reply.", .series = series_of_requests},
        {.json = "client_reads", .value = commands.reads},
        {.json = "client_writes", .value = commands.writes},
    };
    RENDER(renderer, rows);
}

static void stats_rows(struct front *front, struct renderer *renderer)
{
    const struct front_counts *counts = &front->clients->counts;
    const struct key_counts keys = view_stats(front->node).keys;
    const struct redis_server *redis = front->redis;
    const size_t *channels = redis->pubsub.subscriptions.active_count;
    const struct statistic rows[] = {
        {"total_connections_received", "kvapp_connections_accepted_total", COUNTER,
         "Client connections accepted.", .value = counts->accepted, .is_reset = true},
        {"rejected_connections", "kvapp_connections_rejected_total", COUNTER,
         "Client connections rejected because of --clients-max or the available memory.",
         .value = counts->rejected, .is_reset = true},
        {"total_commands_processed", .value = redis->request_count, .is_reset = true},
        {"total_net_input_bytes", "kvapp_client_received_bytes_total", COUNTER,
         "Bytes received from clients.", .value = counts->received_bytes, .is_reset = true},
        {"total_net_output_bytes", "kvapp_client_sent_bytes_total", COUNTER,
         "Bytes sent to clients.", .value = counts->sent_bytes, .is_reset = true},
        {"keyspace_hits", "kvapp_key_hits_total", COUNTER, "Key reads that found the key.",
         .json = "hits", .value = keys.hits, .is_reset = true},
        {"keyspace_misses", "kvapp_key_misses_total", COUNTER,
         "Key reads that did not find the key.", .json = "misses", .value = keys.misses,
         .is_reset = true},
        {"expired_keys", "kvapp_expired_keys_total", COUNTER,
         "Keys removed because they expired. Every server removes and counts them.",
         .value = keys.expired, .is_reset = true},
        {"expired_subkeys", .value = keys.expired_fields, .is_reset = true},
        {"evicted_keys", "kvapp_evicted_keys_total", COUNTER,
         "Keys evicted to free memory. Every server removes and counts them.", .json = "evictions",
         .value = keys.evicted, .is_reset = true},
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

/* ---- data ---- */

static void memory_rows(struct front *front, struct renderer *renderer)
{
    const struct kv *kv = keys_for(renderer);
    if (kv == NULL) {
        return;
    }
    struct memory_use use;
    memory_use(front, &use);
    const struct memory_usage usage = view_memory_usage(front->node);
    const uint64_t limit = view_memory(front->node).max;
    const char *policy = kv_setting(kv, SETTING_MAXMEMORY_POLICY)->text;
    const bool has_ratio = use.resident >= use.used && use.used > 0;
    const struct statistic rows[] = {
        {"used_memory", .value = use.used, .format = FORMAT_SIZE},
        {"used_memory_rss", .value = use.resident, .format = FORMAT_SIZE},
        {"used_memory_peak", .value = use.peak, .format = FORMAT_SIZE},
        {"used_memory_overhead", .value = use.used - use.dataset},
        {"used_memory_dataset", "kvapp_state_memory_bytes", GAUGE,
         "Memory used by keys and values.", .value = use.dataset},
        {"used_memory_keys", .value = usage.bytes[MEMORY_KEYS]},
        {"used_memory_etcd_history", "kvapp_etcd_history_memory_bytes", GAUGE,
         "State memory used by etcd history. Deleting keys does not free it.",
         .value = usage.bytes[MEMORY_ETCD_HISTORY]},
        {"used_memory_change_stream", "kvapp_change_stream_memory_bytes", GAUGE,
         "State memory used by the change stream. Deleting keys does not free it.",
         .value = usage.bytes[MEMORY_CHANGE_STREAM]},
        {"used_memory_indexes", "kvapp_search_memory_bytes", GAUGE,
         "Memory used by search indexes, in addition to the state.",
         .value = usage.bytes[MEMORY_INDEXES]},
        {"mem_clients_normal", "kvapp_client_memory_bytes", GAUGE,
         "Memory used by client connections, including their requests and unread replies.",
         .value = usage.bytes[MEMORY_CLIENTS]},
        {"total_system_memory", .value = use.machine, .format = FORMAT_SIZE,
         .no_info = use.machine == 0},
        {"maxmemory", "kvapp_memory_limit_bytes", GAUGE,
         "The memory limit: maxmemory if it is set, otherwise --memory-max.", .value = limit,
         .format = FORMAT_SIZE, .no_metric = limit == 0},
        {"maxmemory_policy", "kvapp_eviction_policy_info", GAUGE,
         "The eviction policy (maxmemory-policy).", .text = policy, .value = 1,
         .label = {"policy", policy}},
        {"mem_fragmentation_ratio", .value = use.resident, .divisor = use.used,
         .no_info = !has_ratio},
        {"mem_fragmentation_bytes", .value = minus(use.resident, use.used), .no_info = !has_ratio},
        {"number_of_cached_scripts", .value = script_front_of(front)->cache.texts.table.count},
        {"number_of_functions", .value = kv_database_counts(kv, FUNCTIONS_DATABASE).stored},
        {"number_of_libraries", .value = kv_database_counts(kv, LIBRARIES_DATABASE).stored},
        {"mem_allocator", .text = "libc"},
        {NULL, "kvapp_reads_out_of_memory_total", COUNTER,
         "Reads that were refused because there was no memory for their reply.",
         .value = view_stats(front->node).reads_out_of_memory},
    };
    RENDER(renderer, rows);
}

static void keys_rows(struct front *front, struct renderer *renderer)
{
    const struct kv *kv = keys_for(renderer);
    if (kv == NULL) {
        return;
    }
    const struct statistic rows[] = {
        {NULL, "kvapp_keys", GAUGE, "Stored keys.", .json = "keys", .value = kv_key_count(kv)},
        {NULL, "kvapp_etcd_keys", GAUGE, "Keys in the etcd keyspace, which kvapp_keys omits.",
         .json = "etcd_keys", .value = kv_database_counts(kv, ETCD_KEYS_DATABASE).stored},
        {NULL, "kvapp_expiring_keys", GAUGE, "Stored keys with an expiry.",
         .value = kv_expiring_count(kv)},
        {NULL, "kvapp_work_units_total", COUNTER,
         "Estimated CPU time of commands, as --command-time-limit counts it. A second is "
         "two billion units.",
         .value = kv_total_work(kv)},
        {.json = "state_bytes", .value = kv_memory(kv), .no_json = !view_of(front->node).has_keys},
        {.json = "digest", .value = kv_digest(kv), .format = FORMAT_HASH},
    };
    RENDER(renderer, rows);
}

/* Totals only: applications choose the names of indexes, and may create hundreds of them. */
static void search_index_rows(struct front *front, struct renderer *renderer)
{
    if (keys_for(renderer) == NULL) {
        return;
    }
    const struct search_view search = view_search(front->node);
    const struct index_counts *counts = &search.counts;
    const struct statistic rows[] = {
        {"search_number_of_indexes", "kvapp_search_indexes", GAUGE, "Search indexes.",
         .value = search.indexes},
        {"search_building_indexes", "kvapp_search_building_indexes", GAUGE,
         "Indexes that are scanning existing keys or linking vectors.", .value = search.building},
        {"search_out_of_memory_indexes", "kvapp_search_out_of_memory_indexes", GAUGE,
         "Indexes that do not fit on this server, so that their queries fail.",
         .value = search.out_of_memory},
        {"search_documents", "kvapp_search_documents", GAUGE,
         "Indexed keys. A key counts once for each of its indexes.", .value = counts->documents},
        {"search_used_memory_indexes", .value = counts->memory, .format = FORMAT_SIZE},
        {"search_used_memory_vector_index", "kvapp_search_vector_memory_bytes", GAUGE,
         "The part of the indexes' memory that vector fields use.", .value = counts->vector_memory},
        {"search_progress_percent", "kvapp_search_progress_percent", GAUGE,
         "Progress of the least complete index. It is 100 if all are complete.",
         .value = counts->percent},
        {"search_unscanned_keys", "kvapp_search_unscanned_keys", GAUGE,
         "Existing keys that indexes must scan before they can serve queries.",
         .value = counts->unscanned_keys},
        {"search_unlinked_vectors", "kvapp_search_unlinked_vectors", GAUGE,
         "Vectors that are not in their HNSW graph yet. Queries find them by a slower scan.",
         .value = counts->unlinked_vectors},
        {"search_invalid_keys", "kvapp_search_invalid_keys", GAUGE,
         "Keys that an index omits now, because a value does not fit its schema.",
         .value = counts->invalid_keys},
        {"search_errors_indexing_failures", "kvapp_search_indexing_failures_total", COUNTER,
         "Times that a key could not be indexed. Every server counts them.",
         .value = counts->failures, .is_reset = true},
        {"search_waiting_queries", "kvapp_search_waiting_queries", GAUGE,
         "Queries that are waiting for an index to be built, or for a slow query to finish.",
         .value = search.waiting_searches},
        {"search_cursors", "kvapp_search_cursors", GAUGE, "Open FT.AGGREGATE cursors.",
         .value = search.cursors},
        {"search_used_memory_cursors", "kvapp_search_cursor_memory_bytes", GAUGE,
         "Memory used by the unread rows of cursors.", .value = search.cursor_memory},
    };
    RENDER(renderer, rows);
}

/* The most recent log archive. Its range is missing until its first base backup is stored. */
static void archive_rows(struct front *front, struct renderer *renderer)
{
    struct archive_view archive;
    view_archive(front->node, &archive);
    const struct archive_note *note = &archive.note;
    const bool is_unused = note->chain == 0;
    const bool is_empty = note->last_index == 0;
    const struct statistic rows[] = {
        {"archive_place", .text = note->place, .no_info = is_unused},
        {"archive_position", .value = note->position, .no_info = is_unused},
        {"archive_first_revision", .value = note->first_index, .no_info = is_empty},
        {"archive_first_time_ms", .value = note->first_ms, .no_info = is_empty},
        {"archive_last_revision", .value = note->last_index, .no_info = is_empty},
        {"archive_last_time_ms", .value = note->last_ms, .no_info = is_empty},
        {"archive_lag_ms", .value = archive.lag_ms, .no_info = is_unused},
        {NULL, "kvapp_archive_first_timestamp_seconds", GAUGE,
         "The earliest time that `kvapp rewind` can restore from the log archive.",
         .value = note->first_ms / 1000, .no_metric = is_empty},
        {NULL, "kvapp_archive_last_timestamp_seconds", GAUGE,
         "The latest time that is known to be restorable from the log archive.",
         .value = note->last_ms / 1000, .no_metric = is_empty},
        {NULL, "kvapp_archive_lag_seconds", GAUGE,
         "Time since the log archive was last reported to contain every acknowledged write.",
         .value = archive.lag_ms / 1000, .no_metric = is_unused},
        {"archive_pending_bytes", "kvapp_archive_pending_bytes", GAUGE,
         "Bytes of this server's log that are not known to be archived. --archive-retention limits "
         "them.",
         .value = archive.pending_bytes, .no_info = is_unused, .no_metric = is_unused},
        {"archive_retention_drops", "kvapp_archive_retention_drops_total", COUNTER,
         "Times that this server removed log entries which an archive still needed.",
         .value = archive.dropped_count, .no_info = is_unused},
    };
    RENDER(renderer, rows);
}

static void persistence_rows(struct front *front, struct renderer *renderer)
{
    const struct view_stats stats = view_stats(front->node);
    const uint64_t applied_index = view_of(front->node).applied_index;
    uint64_t disk_free = 0;
    uint64_t disk_size = 0;
    const bool knows_disk = renderer->output == OUTPUT_INFO && front->process != NULL &&
                            io_disk_space(front->config->data_dir, &disk_free, &disk_size);
    const struct statistic rows[] = {
        {"loading", .value = 0},
        {"async_loading", .value = 0},
        {"rdb_changes_since_last_save", .value = applied_index - stats.snapshot_index},
        {"rdb_bgsave_in_progress", .value = stats.is_taking_snapshot},
        {"rdb_last_save_time", .value = last_save_s(front)},
        {"rdb_last_bgsave_status", .text = stats.has_snapshot_failed ? "err" : "ok"},
        {"aof_enabled", .value = 1},
        {"aof_rewrite_in_progress", .value = 0},
        {"aof_last_write_status", .text = stats.is_disk_full ? "err" : "ok"},
        {"kvapp_disk_free", .value = disk_free, .no_info = !knows_disk},
        {"kvapp_disk_needed", .value = stats.disk_needed},
        {"log_entries", "kvapp_log_entries_total", COUNTER, "Entries written to the log.",
         .json = "log_entries", .value = stats.log.entries, .no_metric = !stats.has_log},
        {"log_bytes", "kvapp_log_written_bytes_total", COUNTER,
         "Bytes written to the log, including headers and padding.", .json = "log_bytes",
         .value = stats.log.bytes, .no_metric = !stats.has_log},
        {"log_syncs", "kvapp_log_syncs_total", COUNTER,
         "Durable writes to the log and to the vote.", .json = "log_syncs",
         .value = stats.log.syncs, .no_metric = !stats.has_log},
        {.json = "log_writes", .value = stats.log.writes},
        {NULL, "kvapp_snapshots_total", COUNTER,
         "Snapshots that this server has taken, sent to members and received.",
         .label = {"event", "taken"}, .value = stats.snapshots_taken},
        {NULL, "kvapp_snapshots_total", .label = {"event", "sent"}, .value = stats.snapshots_sent},
        {NULL, "kvapp_snapshots_total", .label = {"event", "received"},
         .value = stats.snapshots_received},
    };
    RENDER(renderer, rows);
    archive_rows(front, renderer);
}

/* ---- the cluster ---- */

/* The histograms are NULL until this server has written something as the leader. */
static void write_rows(struct front *front, struct renderer *renderer)
{
    static const char *const names[WRITE_PHASES] = {
        [WRITE_PHASE_QUEUE] = "queue",
        [WRITE_PHASE_DISK] = "disk",
        [WRITE_PHASE_REPLICATION] = "replication",
        [WRITE_PHASE_APPLY] = "apply",
    };
    const struct view_stats stats = view_stats(front->node);
    for (size_t i = 0; i < WRITE_PHASES; i++) {
        const struct statistic row = {
            NULL,
            "kvapp_write_phase_duration_seconds",
            DURATIONS,
            "Leader: how long each phase of a write batch took. The disk and replication "
            "phases start together.",
            .label = {"phase", names[i]},
            .histogram = stats.phase_durations[i],
            .no_metric = stats.phase_durations[i] == NULL};
        statistics_render(renderer, &row, 1);
    }
    const struct statistic rows[] = {
        {NULL, "kvapp_write_batch_entries", SIZES, "Leader: log entries in a write batch.",
         .histogram = stats.batch_entries, .no_metric = stats.batch_entries == NULL},
    };
    RENDER(renderer, rows);
}

/* A witness cannot authenticate a scraper, so the data members export its metrics. */
static void witness_rows(struct front *front, struct renderer *renderer)
{
    if (front->witness_metrics->count == 0) {
        return;
    }
    const struct statistic rows[] = {
        {NULL, "kvapp_witness_build_info", GAUGE, "The version of a witness.",
         .series = series_of_witnesses},
        {NULL, "kvapp_witness_problem", GAUGE, "Whether a witness has or detects the problem.",
         .series = series_of_witnesses},
        {NULL, "kvapp_witness_raft_commit_index", GAUGE,
         "Index of the last entry that a witness knows to be committed.",
         .series = series_of_witnesses},
        {NULL, "kvapp_witness_log_written_bytes_total", COUNTER,
         "Bytes that a witness has written to its log.", .series = series_of_witnesses},
        {NULL, "kvapp_witness_snapshots_total", COUNTER,
         "Snapshots that a witness has received and sent.", .series = series_of_witnesses},
        {NULL, "kvapp_witness_certificate_remaining_seconds", GAUGE,
         "Time until a witness's certificate, or a CA certificate in its chain, expires.",
         .series = series_of_witnesses},
        {NULL, "kvapp_witness_start_time_seconds", GAUGE,
         "When a witness started, as a Unix time in seconds.", .series = series_of_witnesses},
        {NULL, "kvapp_witness_cpu_seconds_total", COUNTER, "User and system CPU time of a witness.",
         .series = series_of_witnesses},
        {NULL, "kvapp_witness_resident_memory_bytes", GAUGE, "Resident memory of a witness.",
         .series = series_of_witnesses},
    };
    RENDER(renderer, rows);
}

static void raft_rows(struct front *front, struct renderer *renderer)
{
    const struct group_view view = view_of(front->node);
    const struct statistic identity[] = {
        {"raft_id", .json = "id", .value = front->config->id},
        {.json = "address", .text = front->config->address},
        {.json = "reachable", .value = true, .format = FORMAT_BOOLEAN},
        {.json = "cluster_id", .value = view.cluster_id, .format = FORMAT_HASH},
    };
    RENDER(renderer, identity);
    if (!view.is_recovered) {
        return;
    }
    const uint64_t leader = view_leader(front->node);
    const bool is_leader = view_is_leader(front->node);
    const struct statistic rows[] = {
        {.json = "role", .text = view.role},
        {NULL, "kvapp_raft_is_leader", GAUGE, "Whether this server is the leader.",
         .value = is_leader},
        {NULL, "kvapp_raft_has_leader", GAUGE, "Whether this server knows of a leader.",
         .value = leader != 0},
        {"raft_term", "kvapp_raft_term", GAUGE, "The current term.", .json = "term",
         .value = view.term},
        {"raft_leader", .json = "leader", .value = leader, .no_json = leader == 0},
        {"raft_commit_index", "kvapp_raft_commit_index", GAUGE,
         "Index of the last entry known to be committed.", .json = "commit",
         .value = view.commit_index},
        {"raft_applied_index", "kvapp_raft_applied_index", GAUGE,
         "Index of the last applied entry.", .json = "applied", .value = view.applied_index,
         .no_json = view.is_witness},
        {NULL, "kvapp_raft_last_index", GAUGE, "Index of the last log entry.", .json = "last_index",
         .value = view.last_index},
        {NULL, "kvapp_raft_elections_total", COUNTER, "Elections that this server has started.",
         .value = view_stats(front->node).elections},
        {NULL, "kvapp_raft_leader_changes_total", COUNTER,
         "Leader changes seen by this server: new terms with a leader.", .json = "leader_changes",
         .value = view.leader_changes},
        {NULL, "kvapp_member_connected", GAUGE,
         "Leader: whether the member is connected to this server.", .series = series_of_connected,
         .no_metric = !is_leader},
        {NULL, "kvapp_member_lag_entries", GAUGE,
         "Leader: committed entries that the member has not stored.", .series = series_of_lag,
         .no_metric = !is_leader},
    };
    RENDER(renderer, rows);
    write_rows(front, renderer);
    witness_rows(front, renderer);
}

static void cluster_rows(struct front *front, struct renderer *renderer)
{
    const struct statistic rows[] = {
        {"cluster_enabled", .value = members_mode(front) != KVAPP_REDIS_STANDALONE},
        {"kvapp_slot_violations", "kvapp_slot_violations_total", COUNTER,
         "Requests that break the slot rules. They are counted unless check-slots is off.",
         .value = front->slot_check.failure_count, .is_reset = true},
    };
    RENDER(renderer, rows);
    shard_statistics_rows(front, renderer);
}

/* ---- health ---- */

/* Figures that warn before a problem occurs, or explain one. */
static void warning_rows(struct front *front, const struct health *health,
                         struct renderer *renderer)
{
    const struct quarantine_counts quarantine = view_stats(front->node).quarantine;
    const uint64_t available = front->memory->own.available;
    const struct last_backup backup = health->backup;
    const struct statistic rows[] = {
        {NULL, "kvapp_memory_available_bytes", GAUGE,
         "Memory still available to this server under its tightest limit.", .value = available,
         .no_metric = available == UINT64_MAX},
        {NULL, "kvapp_lines_missing_total", COUNTER,
         "Audit log or server log lines that could not be written.", .label = {"of", "audit"},
         .value = health->audit_missing},
        {NULL, "kvapp_lines_missing_total", .label = {"of", "log"}, .value = health->log_missing},
        {"certificate_remaining_seconds", "kvapp_certificate_remaining_seconds", GAUGE,
         "Time until this server's certificate, or a CA certificate in its chain, expires.",
         .value = health->certificate_s, .no_info = health->certificate_s == UINT64_MAX,
         .no_metric = health->certificate_s == UINT64_MAX},
        {NULL, "kvapp_backup_age_seconds", GAUGE,
         "Time since the start of the cluster's last successful backup.",
         .value = backup.age_ms * 1000, .format = FORMAT_SECONDS,
         .no_metric = backup.by[0] == '\0'},
        {NULL, "kvapp_backup_interval_seconds", GAUGE,
         "The interval of `kvapp client backup --every`.", .value = backup.every_ms * 1000,
         .format = FORMAT_SECONDS, .no_metric = backup.every_ms == 0},
        {NULL, "kvapp_quarantine_held_index", GAUGE,
         "Index of the log entry that this server does not apply because it crashes "
         "servers; 0: none.",
         .value = quarantine.held_index},
        {NULL, "kvapp_quarantine_crashes_total", COUNTER,
         "Crashes of this server that a request caused, since the machine booted.",
         .value = quarantine.crashes},
        {NULL, "kvapp_quarantine_voided_total", COUNTER,
         "Logged writes that were voided and therefore skipped.", .value = quarantine.voided},
        {NULL, "kvapp_quarantine_refused_total", COUNTER,
         "Requests that were refused because they have crashed a server.",
         .value = quarantine.refused},
    };
    RENDER(renderer, rows);
}

/* Has a 0 or 1 for every problem, so that a program can watch it, and then a sentence for each
 * problem that there is. */
static void health_rows(struct front *front, struct renderer *renderer)
{
    struct health health;
    char field[64];
    view_health(front->node, HEALTH_WITH_KEYS, &health);
    const struct statistic rows[] = {
        {"serves_reads", "kvapp_serves_reads", GAUGE, "Whether this server can serve reads now.",
         .value = health.serves_reads},
        {"serves_writes", "kvapp_serves_writes", GAUGE, "Whether this server can serve writes now.",
         .value = health.serves_writes},
    };
    RENDER(renderer, rows);
    for (size_t i = 0; i < HEALTH_PROBLEM_COUNT; i++) {
        const char *problem = health_problem_name((enum health_problem)i);
        if (health_problem_is_of_shards((enum health_problem)i) && !front->shards->is_sharded) {
            continue;
        }
        (void)snprintf(field, sizeof field, "problem_%s", problem);
        const struct statistic row[] = {
            {field, "kvapp_problem", GAUGE,
             "Whether this server has or detects the problem: `kvapp client health` explains it.",
             .label = {"problem", problem}, .value = health.has[i]}};
        RENDER(renderer, row);
    }
    for (size_t i = 0; i < health.count; i++) {
        (void)snprintf(field, sizeof field, "finding%zu", i);
        const struct statistic row[] = {{field, .text = health.findings[i].sentence}};
        RENDER(renderer, row);
    }
    warning_rows(front, &health, renderer);
}

/* ---- replicas and migration ---- */

/* With several links, the texts are those of the link in the worst condition. */
static void migration_rows(struct front *front, struct renderer *renderer)
{
    const struct replication *replication = front->redis->replication;
    const struct kv *kv = keys_for(renderer);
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
        {"migration_feature_level", .value = view_level(front->node)},
        {"migration_free_memory",
         .value = kv == NULL ? 0 : least(view_space(front->node).growth_left, INT64_MAX)},
        {"migration_revision", .value = kv == NULL ? 0 : kv_revision(kv)},
    };
    RENDER(renderer, rows);
    struct migration migration;
    if (!view_migration(front->node, &migration)) {
        return;
    }
    const bool is_idle = migration.links == 0;
    const struct statistic links[] = {
        {"migration_links", "kvapp_migration_links", GAUGE,
         "Sources that the cluster follows in a migration.", .value = migration.links},
        {"migration_broken_links", "kvapp_migration_broken_links", GAUGE,
         "Sources whose copy is incomplete because a write has failed.", .value = migration.broken,
         .no_info = is_idle},
        {NULL, "kvapp_migration_partial_links", GAUGE,
         "Sources whose copy is incomplete because a full sync has not finished.",
         .value = migration.partial},
        {"migration_losses", "kvapp_migration_losses", GAUGE,
         "Losses of a migration that nobody has accepted. They prevent a cut-over or takeover.",
         .value = migration.losses, .no_info = is_idle},
        {"migration_lag", "kvapp_migration_lag", GAUGE,
         "The largest reported lag behind a source: bytes for Redis, revisions for etcd.",
         .json = "migration_lag", .value = migration.lag, .no_info = is_idle},
        {"migration_silence_ms", .value = migration.silent_ms, .no_info = is_idle},
        {NULL, "kvapp_migration_silence_seconds", GAUGE,
         "The longest time since kvapp migrate has reported contact with a source.",
         .value = migration.silent_ms / 1000},
        {NULL, "kvapp_migration_fenced_seconds", GAUGE,
         "How long an unfinished cut-over has been fencing its source.",
         .value = migration.fenced_ms / 1000},
        {"migration_keyspace", .text = migration.worst.keyspace == FOLLOWED_ETCD ? "etcd" : "redis",
         .no_info = is_idle},
        {"migration_source", .text = migration.worst.source, .no_info = is_idle},
        {"migration_phase", "kvapp_migration_phase", GAUGE,
         "Sources by the phase of their migration.", .text = migration.worst.phase,
         .series = series_of_migration_phases, .no_info = is_idle},
    };
    RENDER(renderer, links);
}

/* ---- etcd: the names that dashboards and alerts for etcd look for ---- */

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
         "The revision of the last compaction.", .value = etcd_compacted_revision(map)},
        {"etcd_leases", "kvapp_etcd_leases", GAUGE, "Leases in the etcd keyspace.",
         .value = etcd_leases_count(map)},
        {"etcd_watchers", "etcd_debugging_mvcc_watcher_total", UNTYPED,
         "Open watches on this server.", .value = etcd_count_watchers(front)},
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

/* ---- sections ---- */

static const struct statistics_section sections[] = {
    {"server", "Server", .rows = server_rows},
    {"clients", "Clients", .rows = clients_rows},
    {"memory", "Memory", .rows = memory_rows, .is_slow = true},
    {"persistence", "Persistence", .rows = persistence_rows},
    {"stats", "Stats", .rows = stats_rows},
    {"replication", "Replication", .lines = info_replication},
    {"raft", "Raft", .rows = raft_rows},
    {"kvapp", "Kvapp", .rows = health_rows, .is_slow = true},
    {"etcd", "Etcd", .rows = etcd_rows, .is_extra = true, .is_slow = true},
    {"migration", "Migration", .rows = migration_rows, .is_extra = true},
    {"search", "Search", .rows = search_index_rows, .is_extra = true, .is_slow = true},
    {"cpu", "CPU", .rows = cpu_rows, .is_slow = true},
    {"modules", "Modules", .lines = info_modules},
    {"commandstats", "Commandstats", .lines = info_commandstats, .is_extra = true},
    {"errorstats", "Errorstats", .lines = info_errorstats},
    {"latencystats", "Latencystats", .lines = info_latencystats, .is_extra = true},
    {"cluster", "Cluster", .rows = cluster_rows},
    {"keyspace", "Keyspace", .rows = keys_rows, .lines = info_keyspace},
};

const struct statistics_table statistics_table = {sections, sizeof sections / sizeof sections[0]};
