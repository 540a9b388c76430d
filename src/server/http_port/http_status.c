#include "server/http_port/http_status.h"

#include "base/json.h"
#include "io/process.h"
#include "server/connections/front.h"
#include "server/feature.h"
#include "server/metrics/statistics.h"

#include <inttypes.h>
#include <stdio.h>

static void put_health(struct front *front, enum health_detail detail, struct buf *out)
{
    struct health health;
    view_health(front->node, detail, &health);
    json_put_bool(out, "serves_reads", health.serves_reads);
    json_put_bool(out, "serves_writes", health.serves_writes);
    json_put_name(out, "problems");
    for (size_t i = 0; i < health.count; i++) {
        buf_print(out, i == 0 ? "[{" : ",{");
        json_put_number(out, "member", health.findings[i].member);
        json_put_text(out, "problem", health_problem_name(health.findings[i].problem));
        json_put_text(out, "message", health.findings[i].sentence);
        buf_put_u8(out, '}');
    }
    buf_print(out, health.count == 0 ? "[]" : "]");
}

static void put_status(struct front *front, enum health_detail detail, struct buf *out)
{
    static const char *const names[] = {
        "id",        "address",    "reachable", "role",        "term",      "leader",  "commit",
        "applied",   "last_index", "digest",    "keys",        "io",        "version", "cluster_id",
        "uptime_ms", "log_writes", "log_syncs", "log_entries", "log_bytes", NULL};
    statistics_put_json(front, names, out);
    put_health(front, detail, out);
    statistics_put_json(front, (const char *const[]){"etcd_keys", NULL}, out);
}

void http_status_write(struct front *front, struct buf *out)
{
    buf_put_u8(out, '{');
    put_status(front, HEALTH_REDACTED, out);
    buf_print(out, "}\n");
}

/* ---- the report for other members ---- */

bool http_status_url(const struct front *front, char *ret_url, size_t size)
{
    if (front->http_address[0] == '\0' || front->config->is_witness) {
        ret_url[0] = '\0';
        return false;
    }
    (void)snprintf(ret_url, size, "http%s://%s/", front->tls->mode == KVAPP_TLS_REQUIRE ? "s" : "",
                   front->http_address);
    return true;
}

static void put_http(const struct front *front, struct buf *out)
{
    char url[sizeof front->http_address + 16];
    if (http_status_url(front, url, sizeof url)) {
        json_put_text(out, "http", url);
    } else {
        json_put_null(out, "http");
    }
}

static void put_role(const struct front *front, struct buf *out)
{
    json_put_bool(out, "voter", view_of_member(front->node, front->config->id).is_voter);
    json_put_number(out, "leader_changes", view_of(front->node).leader_changes);
}

static void put_resources(const struct front *front, struct buf *out)
{
    uint64_t disk_free;
    uint64_t disk_size;
    struct io_process process;
    if (view_of(front->node).has_keys) {
        json_put_number(out, "state_bytes", kv_memory(view_keys(front->node)));
    }
    if (front->memory->own.available != UINT64_MAX) {
        json_put_number(out, "memory_available", front->memory->own.available);
    }
    if (front->process == NULL) {
        return; /* In the simulator, the process and the disk are not those of the server. */
    }
    front->process(&process);
    json_put_number(out, "memory_used", process.memory);
    if (io_disk_space(front->config->data_dir, &disk_free, &disk_size)) {
        json_put_number(out, "disk_free", disk_free);
        json_put_number(out, "disk_size", disk_size);
    }
}

/* Writes how many writes this server has committed as the leader, and how long they took: pairs of
 * a number of microseconds and of the writes that took up to so long, but longer than the pair
 * before says. */
static void put_writes(const struct histogram *writes, struct buf *out)
{
    size_t position = 0;
    uint64_t end_us;
    uint64_t count;
    json_put_number(out, "writes", writes == NULL ? 0 : writes->count);
    json_begin_array(out, "write_us");
    while (writes != NULL && histogram_next(writes, &position, &end_us, &count)) {
        json_next_element(out);
        buf_print(out, "[%" PRIu64 ",%" PRIu64 "]", end_us, count);
    }
    buf_put_u8(out, ']');
}

void http_status_put_report(struct front *front, enum health_detail detail, struct buf *out)
{
    static const char *const clients[] = {"clients", "client_reads", "client_writes", NULL};
    buf_put_u8(out, '{');
    put_status(front, detail, out);
    put_http(front, out);
    if (front->config->is_witness) {
        json_put_bool(out, "witness", true);
    }
    if (front->options->etcd_port != 0) {
        json_put_number(out, "etcd_port",
                        front->options->etcd_port); /* etcd/maintenance/client_urls.c */
    }
    if (view_of(front->node).is_recovered) {
        put_role(front, out);
    }
    put_resources(front, out);
    statistics_put_json(front, clients, out);
    put_writes(view_stats(front->node).write_durations, out);
    features_put_report(front, out);
    buf_put_u8(out, '}');
}

/* Omits differences in protections: the server that asks finds them itself, and decides whether its
 * client may see them. */
void http_status_write_report(struct front *front, struct buf *out)
{
    http_status_put_report(front, HEALTH_PUBLIC, out);
}
