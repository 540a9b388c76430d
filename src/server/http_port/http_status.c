#include "server/http_port/http_status.h"

#include "base/json.h"
#include "server/connections/front.h"
#include "server/metrics/statistics.h"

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

void http_status_put(struct front *front, enum health_detail detail, struct buf *out)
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
    http_status_put(front, HEALTH_REDACTED, out);
    buf_print(out, "}\n");
}
