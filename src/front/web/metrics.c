/*
 * The page /metrics. Each part of the server counts in its own struct, and this file only reads
 * them. All counters begin at zero with the process. A number that is not known, for example while
 * the server still loads its data, is left out.
 */
#include "front/web/metrics.h"

#include "base/metrics_text.h"
#include "base/version.h"
#include "front/front.h"
#include "io/process.h"
#include "node/health.h"

/* ---- the process ---- */

static void write_process(const struct front *front, struct buf *out)
{
    static const struct metric_label version[] = {{"version", KVAPP_VERSION}, {0}};
    metric_head(out, "kvapp_build_info", "gauge", "The version of this server.");
    metric_value(out, "kvapp_build_info", version, 1);
    if (front->process == NULL) {
        return;
    }
    struct io_process process;
    front->process(&process);
    metric_head(out, "process_start_time_seconds", "gauge",
                "When the process started, as a Unix time in seconds.");
    metric_seconds(out, "process_start_time_seconds", NULL, front->process_start_ms * 1000);
    metric_head(out, "process_cpu_seconds_total", "counter",
                "User and system CPU time of the process.");
    metric_seconds(out, "process_cpu_seconds_total", NULL, process.user_us + process.system_us);
    metric_gauge(out, "process_resident_memory_bytes", "Resident memory of the process.",
                 process.memory);
    metric_gauge(out, "process_open_fds", "Open file descriptors.", io_process_files());
    metric_gauge(out, "process_max_fds", "Limit on open file descriptors.", process.files_max);
    metric_gauge(out, "kvapp_network_threads", "Threads that serve client connections.",
                 io_threads_count(front->io));
    metric_head(
        out, "kvapp_network_threads_cpu_seconds_total", "counter",
        "CPU time of all network threads. If each uses almost a core, raise --network-threads.");
    metric_seconds(out, "kvapp_network_threads_cpu_seconds_total", NULL,
                   io_threads_busy_us(front->io));
}

/* ---- health ---- */

static void write_health(struct front *front, struct buf *out)
{
    struct health health;
    bool has[HEALTH_PROBLEM_COUNT] = {false};
    health_check(front->node, &health);
    for (size_t i = 0; i < health.count; i++) {
        has[health.findings[i].problem] = true;
    }
    metric_gauge(out, "kvapp_serves_reads", "Whether this server can serve reads now.",
                 health.serves_reads);
    metric_gauge(out, "kvapp_serves_writes", "Whether this server can serve writes now.",
                 health.serves_writes);
    metric_head(
        out, "kvapp_problem", "gauge",
        "Whether this server has or detects the problem: `kvapp client health` explains it.");
    for (int i = 0; i < HEALTH_PROBLEM_COUNT; i++) {
        const struct metric_label labels[] = {
            {"problem", health_problem_name((enum health_problem)i)}, {0}};
        metric_value(out, "kvapp_problem", labels, has[i]);
    }
}

/* ---- log and record ---- */

static void write_missing_lines(const struct front *front, struct buf *out)
{
    static const struct metric_label audit[] = {{"of", "audit"}, {0}};
    static const struct metric_label log[] = {{"of", "log"}, {0}};
    struct kvapp_unwritten unwritten;
    metric_head(out, "kvapp_lines_missing_total", "counter",
                "Audit log or server log lines that could not be written.");
    (void)health_audit_waits(front->options, &unwritten);
    metric_value(out, "kvapp_lines_missing_total", audit, unwritten.missing);
    (void)health_log_waits(front->options, &unwritten);
    metric_value(out, "kvapp_lines_missing_total", log, unwritten.missing);
}

/* ---- TLS ---- */

static void write_tls(const struct front *front, struct buf *out)
{
    const uint64_t left_s = node_tls_seconds_left(front->tls);
    if (left_s != UINT64_MAX) {
        metric_gauge(
            out, "kvapp_certificate_remaining_seconds",
            "Time until this server's certificate, or a CA certificate in its chain, expires.",
            left_s);
    }
}

/* ---- clients ---- */

static void write_clients(const struct front *front, struct buf *out)
{
    const struct front_counts *counts = &front->clients->counts;
    metric_gauge(out, "kvapp_connections", "Connected clients.", port_client_count(front->clients));
    metric_counter(out, "kvapp_connections_accepted_total", "Client connections accepted.",
                   counts->accepted);
    metric_counter(out, "kvapp_connections_rejected_total",
                   "Client connections rejected because of --clients-max or the available memory.",
                   counts->rejected);
    metric_counter(out, "kvapp_client_received_bytes_total", "Bytes received from clients.",
                   counts->received_bytes);
    metric_counter(out, "kvapp_client_sent_bytes_total", "Bytes sent to clients.",
                   counts->sent_bytes);
    metric_counter(out, "kvapp_evicted_clients_total",
                   "Clients disconnected because memory was low.", front->buffers.evicted);
}

static const char requests_name[] = "kvapp_request_duration_seconds";

void metrics_write_requests(struct buf *out, const char *protocol, const char *command,
                            bool has_failed, const struct histogram *durations)
{
    const struct metric_label labels[] = {
        {"protocol", protocol},
        {"command", command},
        {"result", has_failed ? "error" : "ok"},
        {0},
    };
    metric_durations(out, requests_name, labels, durations);
}

static void write_requests(struct front *front, struct buf *out)
{
    metric_head(out, requests_name, "histogram",
                "Time from the arrival of a client's request to its reply.");
    for (size_t i = 0; front->clients->protocols[i] != NULL; i++) {
        front->clients->protocols[i]->write_metrics(front, out);
    }
}

static void write_backup(struct front *front, struct buf *out)
{
    struct last_backup backup;
    health_last_backup(front->node, &backup);
    if (backup.by[0] != '\0') {
        metric_head(out, "kvapp_backup_age_seconds", "gauge",
                    "Time since the start of the cluster's last successful backup.");
        metric_seconds(out, "kvapp_backup_age_seconds", NULL, backup.age_ms * 1000);
    }
    if (backup.every_ms != 0) {
        metric_head(out, "kvapp_backup_interval_seconds", "gauge",
                    "The interval of `kvapp client backup --every`.");
        metric_seconds(out, "kvapp_backup_interval_seconds", NULL, backup.every_ms * 1000);
    }
}

void metrics_write(struct front *front, struct buf *out)
{
    write_process(front, out);
    write_health(front, out);
    write_missing_lines(front, out);
    write_tls(front, out);
    write_clients(front, out);
    write_requests(front, out);
    write_backup(front, out);
    view_write_metrics(front->node, out);
}
