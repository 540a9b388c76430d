#include "front/web/http_status.h"

#include "base/json.h"
#include "base/version.h"
#include "front/front.h"
#include "node/health.h"

static void put_state(const struct front *front, struct buf *out)
{
    static const char *const names[] = {"role",    "term",       "leader", "commit",
                                        "applied", "last_index", "digest", "keys"};
    if (!view_of(front->node).is_recovered || view_keys(front->node) == NULL) {
        for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
            json_put_null(out, names[i]);
        }
        return;
    }
    json_put_text(out, "role", view_of(front->node).role);
    json_put_number(out, "term", view_of(front->node).term);
    if (view_leader(front->node) == 0) {
        json_put_null(out, "leader");
    } else {
        json_put_number(out, "leader", view_leader(front->node));
    }
    json_put_number(out, "commit", view_of(front->node).commit_index);
    json_put_number(out, "applied", kv_applied_index(view_keys(front->node)));
    json_put_number(out, "last_index", view_of(front->node).last_index);
    json_put_hash(out, "digest", kv_digest(view_keys(front->node)));
    json_put_number(out, "keys", kv_key_count(view_keys(front->node)));
}

static void put_etcd_keys(const struct front *front, struct buf *out)
{
    if (!view_of(front->node).is_recovered || view_keys(front->node) == NULL) {
        json_put_null(out, "etcd_keys");
    } else {
        json_put_number(out, "etcd_keys",
                        kv_database_counts(view_keys(front->node), ETCD_KEYS_DATABASE).stored);
    }
}

static void put_health(struct front *front, struct buf *out)
{
    struct health health;
    health_check_redacted(front->node, &health);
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

void http_status_put(struct front *front, struct buf *out)
{
    const struct storage_stats stats = view_stats(front->node).log;
    json_put_number(out, "id", front->config->id);
    json_put_text(out, "address", front->config->address);
    json_put_bool(out, "reachable", true);
    put_state(front, out);
    json_put_text(out, "io", io_backend_name(front->io));
    json_put_text(out, "version", KVAPP_VERSION);
    json_put_hash(out, "cluster_id", view_of(front->node).cluster_id);
    json_put_number(out, "uptime_ms", view_of(front->node).uptime_ms);
    json_put_number(out, "log_writes", stats.writes);
    json_put_number(out, "log_syncs", stats.syncs);
    json_put_number(out, "log_entries", stats.entries);
    json_put_number(out, "log_bytes", stats.bytes);
    put_health(front, out);
    put_etcd_keys(front, out);
}

void http_status_write(struct front *front, struct buf *out)
{
    buf_put_u8(out, '{');
    http_status_put(front, out);
    buf_print(out, "}\n");
}
