/* The pages of the etcd port: /version, /health, /livez, /readyz and /metrics. None needs a
 * login. */
#include "etcd/gateway/gateway.h"

#include "cluster/interface/health.h"
#include "etcd/maintenance/cluster.h"
#include "etcd/rights.h"
#include "server/connections/front.h"

#include <stdio.h>

/* Whether the query has "name=value"; with an empty value, also just "name". */
static bool has_parameter(struct slice query, const char *name, const char *value)
{
    char wanted[64];
    (void)snprintf(wanted, sizeof wanted, "%s=%s", name, value);
    for (size_t at = 0, end = 0; at < query.size; at = ++end) {
        while (end < query.size && query.data[end] != '&') {
            end++;
        }
        const struct slice parameter = slice_of(query.data + at, end - at);
        if (slice_equal_string(parameter, wanted) ||
            (value[0] == '\0' && slice_equal_string(parameter, name))) {
            return true;
        }
    }
    return false;
}

/* Returns why a linearizable read fails at this server, or NULL. Unlike the reads of Redis clients,
 * it is not forwarded to the leader when this server lags. */
static const char *read_failure(const struct front *front, const struct health *health)
{
    if (!health->serves_reads) {
        return view_leader(front->node) == 0 ? "etcdserver: no leader"
                                             : "this server cannot serve reads";
    }
    if (view_of(front->node).drops_entries) {
        return "the disk is full, so this server cannot store new entries";
    }
    if (!view_lag(front->node).is_caught_up) {
        return "this server has not caught up with the leader";
    }
    return NULL;
}

static void write_health(struct front *front, struct slice query, struct http_page *page)
{
    struct health health;
    view_health(front->node, HEALTH_PUBLIC, &health);
    const char *failure =
        has_parameter(query, "serializable", "true") ? NULL : read_failure(front, &health);
    const char *reason = failure == NULL                 ? ""
                         : view_leader(front->node) == 0 ? "RAFT NO LEADER"
                                                         : failure;
    for (size_t i = 0; i < health.count; i++) {
        if (etcd_is_nospace(&health.findings[i]) && !has_parameter(query, "exclude", "NOSPACE")) {
            reason = "ALARM NOSPACE";
        }
    }
    page->status = reason[0] == '\0' ? 200 : 503;
    buf_print(&page->body, "{\"health\":\"%s\",\"reason\":\"%s\"}",
              reason[0] == '\0' ? "true" : "false", reason);
}

/* Writes the checks of /livez or /readyz, or only the one that the path names. Returns false if
 * the path names none. */
static bool write_checks(struct front *front, const struct http_request *request, const char *base,
                         struct http_page *page)
{
    struct health health;
    view_health(front->node, HEALTH_PUBLIC, &health);
    const bool is_voter = view_of_member(front->node, front->config->id).is_voter;
    const bool is_live = strcmp(base, "/livez") == 0;
    const struct {
        const char *name;
        const char *failure; /* NULL: it passes */
    } checks[] = {
        /* A restart would not help a server that waits for its replay, so it counts as live. */
        {"serializable_read",
         is_live || view_freshness(front->node).is_replayed ? NULL : replay_sentence},
        {"data_corruption", NULL}, /* A server with a wrong state stops. */
        {"linearizable_read", read_failure(front, &health)},
        {"non_learner", is_voter ? NULL : "not supported for learner"},
    };
    const size_t count = is_live ? 1 : sizeof checks / sizeof checks[0];
    bool is_known = slice_equal_string(request->path, base);
    for (size_t i = 0; i < count; i++) {
        char path[64];
        (void)snprintf(path, sizeof path, "%s/%s", base, checks[i].name);
        is_known = is_known || slice_equal_string(request->path, path);
        if ((!slice_equal_string(request->path, base) &&
             !slice_equal_string(request->path, path)) ||
            has_parameter(request->query, "exclude", checks[i].name)) {
            continue;
        }
        if (checks[i].failure == NULL) {
            buf_print(&page->body, "[+]%s ok\n", checks[i].name);
        } else {
            buf_print(&page->body, "[-]%s failed: %s\n", checks[i].name, checks[i].failure);
            page->status = 503;
        }
    }
    if (is_known && page->status == 200) {
        if (!has_parameter(request->query, "verbose", "") &&
            !has_parameter(request->query, "verbose", "true")) {
            buf_clear(&page->body);
        }
        buf_print(&page->body, "ok\n");
    }
    page->type = "text/plain; charset=utf-8";
    return is_known;
}

/* `etcdctl check datascale` reads this page. Logins at this port are tokens, which Prometheus
 * cannot get. */
static void write_metrics(const struct client_connection *connection,
                          const struct http_request *request, struct http_page *page)
{
    const char *refusal = etcd_rights_refuse_metrics(connection);
    if (refusal == NULL) {
        http_page_write(connection->front, NULL, request, page);
    } else {
        page->status = 403;
        page->type = "text/plain; charset=utf-8";
        buf_print(&page->body, "%s\n", refusal);
    }
}

bool gateway_page_write(const struct client_connection *connection,
                        const struct http_request *request, struct http_page *ret_page)
{
    struct front *front = connection->front;
    *ret_page = (struct http_page){.status = 200, .type = "application/json"};
    if (slice_equal_string(request->path, "/version")) {
        buf_print(&ret_page->body,
                  "{\"etcdserver\":\"%s\",\"etcdcluster\":\"%s\",\"storage\":\"%s\"}", ETCD_VERSION,
                  ETCD_CLUSTER_VERSION, ETCD_CLUSTER_VERSION);
        return true;
    }
    if (slice_equal_string(request->path, "/health")) {
        write_health(front, request->query, ret_page);
        return true;
    }
    if (slice_equal_string(request->path, "/metrics")) {
        write_metrics(connection, request, ret_page);
        return true;
    }
    const char *base =
        slice_has_prefix(request->path, slice_of_string("/livez")) ? "/livez" : "/readyz";
    return write_checks(front, request, base, ret_page);
}

bool gateway_is_probe(struct slice path)
{
    return slice_has_prefix(path, slice_of_string("/health")) ||
           slice_has_prefix(path, slice_of_string("/livez")) ||
           slice_has_prefix(path, slice_of_string("/readyz"));
}
