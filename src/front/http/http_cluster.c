#include "front/http/http_cluster.h"

#include "base/json.h"
#include "front/front.h"
#include "front/http/http_status.h"
#include "io/process.h"
#include "node/health.h"
#include "node/node.h"
#include "peers/peers.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- this server ---- */

static void put_http(const struct kvapp_node *node, struct buf *out)
{
    char url[sizeof node->front->http_address + 16];
    if (node->front->http_address[0] == '\0') {
        json_put_null(out, "http");
        return;
    }
    (void)snprintf(url, sizeof url, "http%s://%s/", node->tls.mode == KVAPP_TLS_REQUIRE ? "s" : "",
                   node->front->http_address);
    json_put_text(out, "http", url);
}

static void put_role(const struct kvapp_node *node, struct buf *out)
{
    const struct raft_member *own = node_member(&node->core, node->config.id);
    json_put_bool(out, "voter", own != NULL && own->voter);
    json_put_number(out, "leader_changes", node->core.leader_change_count);
}

static void put_resources(const struct kvapp_node *node, struct buf *out)
{
    uint64_t disk_free;
    uint64_t disk_size;
    struct io_process process;
    if (!node->load.has_dropped_state && node->machine.kv != NULL) {
        json_put_number(out, "state_bytes", kv_memory(node->machine.kv));
    }
    if (node->memory.available != UINT64_MAX) {
        json_put_number(out, "memory_available", node->memory.available);
    }
    if (node->front->process == NULL) {
        return; /* In the simulator, the process and the disk are not those of the server. */
    }
    node->front->process(&process);
    json_put_number(out, "memory_used", process.memory);
    if (io_disk_space(node->config.data_dir, &disk_free, &disk_size)) {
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
    json_put_name(out, "write_us");
    buf_put_u8(out, '[');
    for (bool is_first = true; writes != NULL && histogram_next(writes, &position, &end_us, &count);
         is_first = false) {
        buf_print(out, "%s[%" PRIu64 ",%" PRIu64 "]", is_first ? "" : ",", end_us, count);
    }
    buf_put_u8(out, ']');
}

/* Writes how many clients there are, and how many of their commands have read and written keys. */
static void put_clients(const struct kvapp_node *node, struct buf *out)
{
    const struct front *front = node->front;
    struct command_counts counts = {0};
    for (size_t i = 0; front->protocols[i] != NULL; i++) {
        front->protocols[i]->count_commands(node, &counts);
    }
    json_put_number(out, "clients", front_client_count(front));
    json_put_number(out, "client_reads", counts.reads);
    json_put_number(out, "client_writes", counts.writes);
}

void http_cluster_write_own(struct kvapp_node *node, struct buf *out)
{
    buf_put_u8(out, '{');
    http_status_put(node, out);
    put_http(node, out);
    if (node->options.etcd_port != 0) {
        json_put_number(out, "etcd_port", node->options.etcd_port); /* etcd/cluster/client_urls.c */
    }
    if (node->core.raft != NULL) {
        put_role(node, out);
    }
    put_resources(node, out);
    put_clients(node, out);
    put_writes(node->write_phases.writes, out);
    buf_put_u8(out, '}');
}

/* ---- the others ---- */

/* A member of an older version is reachable, and reports nothing. */
static void put_silent(const struct kvapp_node *node, const struct raft_member *member,
                       struct buf *out)
{
    buf_put_u8(out, '{');
    json_put_number(out, "id", member->id);
    json_put_text(out, "address", member->address);
    json_put_bool(out, "reachable",
                  health_takes_part(&node->shared, member->id) &&
                      !level_is_spoken_by(&node->shared, member->id, LEVEL_REPORTS));
    json_put_bool(out, "voter", member->voter);
    buf_put_u8(out, '}');
}

static void put_member(struct kvapp_node *node, const struct raft_member *member, struct buf *out)
{
    const struct slice report = reports_of(&node->peers->reports, member->id);
    if (member->id == node->config.id) {
        http_cluster_write_own(node, out);
    } else if (report.size > 0) {
        buf_append_slice(out, report);
    } else {
        put_silent(node, member, out);
    }
}

static void put_backup(struct kvapp_node *node, struct buf *out)
{
    struct last_backup backup;
    health_last_backup(node, &backup);
    if (backup.by[0] == '\0') {
        json_put_null(out, "backup");
        return;
    }
    json_put_name(out, "backup");
    buf_put_u8(out, '{');
    json_put_number(out, "age_seconds", backup.age_ms / 1000);
    json_put_text(out, "by", backup.by);
    buf_put_u8(out, '}');
}

/* Writes the ids of the voters. A member that starts or has lost its data does not know that it is
 * one. */
static void put_voters(const struct raft_membership *membership, struct buf *out)
{
    const char *separator = "";
    json_put_name(out, "voters");
    buf_put_u8(out, '[');
    for (size_t i = 0; membership != NULL && i < membership->count; i++) {
        if (membership->members[i].voter) {
            buf_print(out, "%s%" PRIu64, separator, membership->members[i].id);
            separator = ",";
        }
    }
    buf_put_u8(out, ']');
}

void http_cluster_write(struct kvapp_node *node, struct buf *out)
{
    const struct raft_membership *membership =
        node->core.raft == NULL ? NULL : &raft_membership(node->core.raft)->membership;
    buf_put_u8(out, '{');
    json_put_number(out, "id", node->config.id);
    put_backup(node, out);
    put_voters(membership, out);
    json_put_name(out, "members");
    buf_put_u8(out, '[');
    if (membership == NULL || raft_find_member(membership, node->config.id) == NULL) {
        http_cluster_write_own(node, out); /* It still starts, or is no member yet. */
    }
    for (size_t i = 0; membership != NULL && i < membership->count; i++) {
        if (out->data[out->size - 1] == '}') {
            buf_put_u8(out, ',');
        }
        put_member(node, &membership->members[i], out);
    }
    buf_print(out, "]}\n");
}
