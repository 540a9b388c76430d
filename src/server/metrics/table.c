/*
 * The core's statistics, as rows (server/metrics/statistics.h):
 *
 *     {"field of INFO", "metric", type, "Help text.", .value = expression}
 *
 * There is one function for each section, because the rows contain the current values. INFO shows
 * its fields in this order. They have Redis's names where they mean the same, and a field that
 * would not be true is left out. /metrics and the JSON pages also run these functions while the
 * server loads its data.
 */
#include "base/amounts.h"
#include "base/version.h"
#include "cluster/interface/health.h"
#include "cluster/interface/migration.h"
#include "cluster/peers/reports.h"
#include "io/process.h"
#include "server/connections/front.h"
#include "server/metrics/series.h"
#include "server/metrics/statistics.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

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
    char config_file[PATH_MAX] = "";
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
        {"kvapp_version", "kvapp_build_info", GAUGE, "The version of this server.",
         .json = "version", .text = KVAPP_VERSION, .value = 1, .label = {"version", KVAPP_VERSION}},
        {"os", .text = process.system},
        {"arch_bits", .value = 8 * sizeof(void *)},
        {"multiplexing_api", .json = "io", .text = io_backend_name(front->io)},
#ifndef __clang__
        {"gcc_version", .text = gcc},
#endif
        {"process_id", .value = is_info ? (uint64_t)getpid() : 0},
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
    const struct statistic rows[] = {
        {"total_connections_received", "kvapp_connections_accepted_total", COUNTER,
         "Client connections accepted.", .value = counts->accepted, .is_reset = true},
        {"rejected_connections", "kvapp_connections_rejected_total", COUNTER,
         "Client connections rejected because of --clients-max or the available memory.",
         .value = counts->rejected, .is_reset = true},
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
    };
    RENDER(renderer, rows);
}

/* ---- data ---- */

static void memory_rows(struct front *front, struct renderer *renderer)
{
    const struct kv *kv = statistics_keys(renderer);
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
        {"mem_allocator", .text = "libc"},
        {NULL, "kvapp_reads_out_of_memory_total", COUNTER,
         "Reads that were refused because there was no memory for their reply.",
         .value = view_stats(front->node).reads_out_of_memory},
    };
    RENDER(renderer, rows);
}

static void keys_rows(struct front *front, struct renderer *renderer)
{
    const struct kv *kv = statistics_keys(renderer);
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

/* ---- migration ---- */

/* With several links, the texts are those of the link in the worst condition. */
static void migration_rows(struct front *front, struct renderer *renderer)
{
    const struct kv *kv = statistics_keys(renderer);
    const struct statistic rows[] = {
        {"migration_feature_level", .value = view_level(front->node)},
        {"migration_free_memory",
         .value = kv == NULL ? 0 : least(view_space(front->node).growth_left, INT64_MAX)},
        {"migration_own_capacity",
         .value = kv == NULL ? 0 : least(view_space(front->node).capacity, INT64_MAX)},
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

/* ---- sections ---- */

const struct statistics_section statistics_sections[SECTION_COUNT] = {
    [SECTION_SERVER] = {.name = "server", .title = "Server", .rows = server_rows},
    [SECTION_CLIENTS] = {.name = "clients", .title = "Clients", .rows = clients_rows},
    [SECTION_MEMORY] = {.name = "memory", .title = "Memory", .rows = memory_rows, .is_slow = true},
    [SECTION_PERSISTENCE] = {.name = "persistence",
                             .title = "Persistence",
                             .rows = persistence_rows},
    [SECTION_STATS] = {.name = "stats", .title = "Stats", .rows = stats_rows},
    [SECTION_REPLICATION] = {.name = "replication", .title = "Replication"},
    [SECTION_RAFT] = {.name = "raft", .title = "Raft", .rows = raft_rows},
    [SECTION_KVAPP] = {.name = "kvapp", .title = "Kvapp", .rows = health_rows, .is_slow = true},
    [SECTION_ETCD] = {.name = "etcd", .title = "Etcd", .is_extra = true, .is_slow = true},
    [SECTION_MIGRATION] = {.name = "migration",
                           .title = "Migration",
                           .rows = migration_rows,
                           .is_extra = true},
    [SECTION_SEARCH] = {.name = "search", .title = "Search", .is_extra = true, .is_slow = true},
    [SECTION_CPU] = {.name = "cpu", .title = "CPU", .rows = cpu_rows, .is_slow = true},
    [SECTION_MODULES] = {.name = "modules", .title = "Modules"},
    [SECTION_COMMANDSTATS] = {.name = "commandstats", .title = "Commandstats", .is_extra = true},
    [SECTION_ERRORSTATS] = {.name = "errorstats", .title = "Errorstats"},
    [SECTION_LATENCYSTATS] = {.name = "latencystats", .title = "Latencystats", .is_extra = true},
    [SECTION_CLUSTER] = {.name = "cluster", .title = "Cluster"},
    [SECTION_KEYSPACE] = {.name = "keyspace", .title = "Keyspace", .rows = keys_rows},
};
