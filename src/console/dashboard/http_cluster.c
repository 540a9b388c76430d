#include "console/dashboard/http_cluster.h"

#include "base/json.h"
#include "cluster/interface/health.h"
#include "cluster/peers/reports.h"
#include "console/dashboard/http_shards.h"
#include "console/dashboard/panels.h"
#include "io/process.h"
#include "server/connections/front.h"
#include "server/http_port/http_status.h"
#include "server/metrics/statistics.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- this server ---- */

bool http_cluster_url(const struct front *front, char *ret_url, size_t size)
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
    if (http_cluster_url(front, url, sizeof url)) {
        json_put_text(out, "http", url);
    } else {
        json_put_null(out, "http");
    }
}

static void put_witness(bool is_witness, struct buf *out)
{
    if (is_witness) {
        json_put_bool(out, "witness", true);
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

static void put_own(struct front *front, enum health_detail detail, struct buf *out)
{
    static const char *const clients[] = {"clients", "client_reads", "client_writes", NULL};
    buf_put_u8(out, '{');
    http_status_put(front, detail, out);
    put_http(front, out);
    put_witness(front->config->is_witness, out);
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
    panels_put_own(front, out);
    buf_put_u8(out, '}');
}

/* Omits differences in protections: the server that asks finds them itself, and decides whether its
 * client may see them. */
void http_cluster_write_own(struct front *front, struct buf *out)
{
    put_own(front, HEALTH_PUBLIC, out);
}

/* ---- the others ---- */

static void put_silent(const struct member_view *member, struct buf *out)
{
    buf_put_u8(out, '{');
    json_put_number(out, "id", member->id);
    json_put_text(out, "address", member->address);
    json_put_bool(out, "reachable", false);
    json_put_bool(out, "voter", member->is_voter);
    put_witness(member->is_witness, out);
    buf_put_u8(out, '}');
}

static void put_member(struct front *front, const struct member_view *member, struct buf *out)
{
    const struct slice report = reports_of(front->reports, member->id);
    if (member->id == front->config->id) {
        put_own(front, HEALTH_REDACTED, out);
    } else if (report.size > 0) {
        buf_append_slice(out, report);
    } else {
        put_silent(member, out);
    }
}

static void put_backup(struct front *front, struct buf *out)
{
    struct health health;
    view_health(front->node, HEALTH_REDACTED, &health);
    if (health.backup.by[0] == '\0') {
        json_put_null(out, "backup");
        return;
    }
    json_begin_object(out, "backup");
    json_put_number(out, "age_seconds", health.backup.age_ms / 1000);
    json_put_text(out, "by", health.backup.by);
    buf_put_u8(out, '}');
}

static void put_archive(struct front *front, struct buf *out)
{
    struct archive_view archive;
    view_archive(front->node, &archive);
    if (archive.note.chain == 0) {
        json_put_null(out, "archive");
        return;
    }
    json_begin_object(out, "archive");
    json_put_text(out, "place", archive.note.place);
    json_put_number(out, "first_revision", archive.note.first_index);
    json_put_number(out, "first_time_ms", archive.note.first_ms);
    json_put_number(out, "last_revision", archive.note.last_index);
    json_put_number(out, "last_time_ms", archive.note.last_ms);
    json_put_number(out, "lag_ms", archive.lag_ms);
    buf_put_u8(out, '}');
}

/* Writes the ids of the voters. A member that starts or has lost its data does not know that it is
 * one. */
static void put_voters(const struct members *members, struct buf *out)
{
    json_begin_array(out, "voters");
    for (size_t i = 0; i < members->count; i++) {
        if (members->at[i].is_voter) {
            json_next_element(out);
            buf_print(out, "%" PRIu64, members->at[i].id);
        }
    }
    buf_put_u8(out, ']');
}

void http_cluster_write(struct front *front, struct buf *out)
{
    const struct members members = view_members(front->node);
    buf_put_u8(out, '{');
    json_put_number(out, "id", front->config->id);
    put_backup(front, out);
    put_archive(front, out);
    put_voters(&members, out);
    json_begin_array(out, "members");
    if (view_of_member(front->node, front->config->id).address == NULL) {
        put_own(front, HEALTH_REDACTED, out); /* It still starts, or is no member yet. */
    }
    for (size_t i = 0; i < members.count; i++) {
        json_next_element(out);
        put_member(front, &members.at[i], out);
    }
    buf_put_u8(out, ']');
    panels_put_migration(front, out);
    http_shards_put_overview(front, out);
    buf_print(out, "}\n");
}
