#include "front/http/http_status.h"

#include "base/json.h"
#include "base/version.h"
#include "node/health.h"
#include "node/node.h"

static void put_state(const struct kvapp_node *node, struct buf *out)
{
    static const char *const names[] = {"role",    "term",       "leader", "commit",
                                        "applied", "last_index", "digest", "keys"};
    if (node->core.raft == NULL || node->machine.kv == NULL) {
        for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
            json_put_null(out, names[i]);
        }
        return;
    }
    json_put_text(out, "role", raft_role_name(raft_role(node->core.raft)));
    json_put_number(out, "term", raft_term(node->core.raft));
    if (raft_leader(node->core.raft) == 0) {
        json_put_null(out, "leader");
    } else {
        json_put_number(out, "leader", raft_leader(node->core.raft));
    }
    json_put_number(out, "commit", node->core.commit_index);
    json_put_number(out, "applied", kv_applied_index(node->machine.kv));
    json_put_number(out, "last_index", raft_last_index(node->core.raft));
    json_put_hash(out, "digest", kv_digest(node->machine.kv));
    json_put_number(out, "keys", kv_key_count(node->machine.kv));
}

static void put_health(struct kvapp_node *node, struct buf *out)
{
    struct health health;
    health_check(node, &health);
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

void http_status_put(struct kvapp_node *node, struct buf *out)
{
    struct storage_stats stats = {.writes = 0};
    if (node->core.storage != NULL) {
        storage_stats(node->core.storage, &stats);
    }
    json_put_number(out, "id", node->config.id);
    json_put_text(out, "address", node->config.address);
    json_put_bool(out, "reachable", true);
    put_state(node, out);
    json_put_text(out, "io", io_backend_name(node->io));
    json_put_text(out, "version", KVAPP_VERSION);
    json_put_hash(out, "cluster_id", node->cluster_id);
    json_put_number(out, "uptime_ms", (io_now_us(node->io) - node->started_us) / 1000);
    json_put_number(out, "log_writes", stats.writes);
    json_put_number(out, "log_syncs", stats.syncs);
    json_put_number(out, "log_entries", stats.entries);
    json_put_number(out, "log_bytes", stats.bytes);
    put_health(node, out);
}

void http_status_write(struct kvapp_node *node, struct buf *out)
{
    buf_put_u8(out, '{');
    http_status_put(node, out);
    buf_print(out, "}\n");
}
