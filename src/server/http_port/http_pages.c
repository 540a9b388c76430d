#include "server/http_port/http_pages.h"

#include "cluster/interface/health.h"
#include "cluster/peers/reports.h"
#include "server/connections/front.h"
#include "server/http_port/http.h"
#include "server/http_port/http_status.h"
#include "server/metrics/statistics.h"

#include <inttypes.h>

/* ---- health ---- */

/* A service manager restarts a server that does not answer here. So this only says that the event
 * loop runs. */
static void write_live(struct front *front, struct http_page *page)
{
    (void)front;
    buf_print(&page->body, "ok\n");
}

static void write_findings(const struct front *front, const struct health *health,
                           struct http_page *page)
{
    page->status = 503;
    if (front->config->is_witness) {
        buf_print(&page->body, "this server is a witness, which serves no clients\n");
    }
    for (size_t i = 0; i < health->count; i++) {
        buf_print(&page->body, "%s\n", health->findings[i].sentence);
    }
}

static bool passes(const struct health *health, const struct http_page *page)
{
    return page->is_for_routing ? health->takes_clients : health->serves_writes;
}

static void write_ready(struct front *front, struct http_page *page)
{
    struct health health;
    view_health(front->node, HEALTH_PUBLIC, &health);
    if (passes(&health, page)) {
        buf_print(&page->body, "ok\n");
    } else {
        write_findings(front, &health, page);
    }
}

static void write_leader(struct front *front, struct http_page *page)
{
    struct health health;
    view_health(front->node, HEALTH_PUBLIC, &health);
    const uint64_t leader = view_leader(front->node);
    const char *address = view_leader_address(front->node);
    if (view_is_leader(front->node) && passes(&health, page)) {
        buf_print(&page->body, "ok\n");
    } else if (address != NULL && leader != front->config->id) {
        page->status = 503;
        buf_print(&page->body, "the leader is node %" PRIu64 " at %s\n", leader, address);
    } else {
        write_findings(front, &health, page);
    }
}

/* Asked before another server is stopped, as in a rolling update of Kubernetes. */
static void write_voter(struct front *front, struct http_page *page)
{
    struct health health;
    view_health(front->node, HEALTH_PUBLIC, &health);
    const bool counts = health.not_voting[0] == '\0';
    page->status = counts ? page->status : 503;
    buf_print(&page->body, "%s\n", counts ? "ok" : health.not_voting);
}

/* ---- the table ---- */

static void write_metrics(struct front *front, struct http_page *page)
{
    statistics_write_metrics(front, &page->body);
}

static struct reports *witness_metrics(const struct front *front)
{
    return front->witness_metrics;
}

static void write_status(struct front *front, struct http_page *page)
{
    http_status_write(front, &page->body);
}

static const char plain[] = "text/plain; charset=utf-8";

/* Load balancers and service managers, which cannot log in, ask for the health. */
static const struct http_path paths[] = {
    {"/metrics", "text/plain; version=0.0.4; charset=utf-8", "metrics for Prometheus",
     write_metrics, .needs_login = true, .reports = witness_metrics},
    {"/health/live", plain, "whether the server is running", .write = write_live},
    {"/health/ready", plain, "whether the server serves reads and writes", .write = write_ready},
    {"/health/leader", plain, "whether the server is the leader and serves writes",
     .write = write_leader},
    {"/health/voter", plain,
     "whether the server is an up-to-date voter, so that another can be stopped",
     .write = write_voter},
    {"/status", "application/json", "the server's status and health problems", write_status,
     .needs_login = true},
};

const struct http_path *http_path_at(const struct front *front, size_t index)
{
    enum { OWN_COUNT = sizeof paths / sizeof paths[0] };
    if (index < OWN_COUNT) {
        return &paths[index];
    }
    const struct http_site *site = front->site;
    return site != NULL && index - OWN_COUNT < site->path_count ? &site->paths[index - OWN_COUNT]
                                                                : NULL;
}

static const struct http_path *find_page(const struct front *front, struct slice path)
{
    const struct http_path *page;
    for (size_t i = 0; (page = http_path_at(front, i)) != NULL; i++) {
        if (slice_equal(path, slice_of_string(page->path))) {
            break;
        }
    }
    return page;
}

bool http_page_has_keys(const struct front *front, struct slice path)
{
    const struct http_path *page = find_page(front, path);
    return page != NULL && page->has_keys;
}

const struct reports *http_page_awaits(struct front *front, struct slice path)
{
    const struct http_path *page = find_page(front, path);
    struct reports *reports = page != NULL && page->reports != NULL ? page->reports(front) : NULL;
    return reports == NULL || reports_collect(reports) ? NULL : reports;
}

/* Some proxies remove their part themselves. So the path of a page stays as it is, even if the
 * proxy's part is "/cluster". */
struct slice http_page_path(const struct front *front, struct slice path)
{
    const size_t size = strlen(front->config->proxy_path);
    const bool is_below = path.size >= size &&
                          memcmp(path.data, front->config->proxy_path, size) == 0 &&
                          (path.size == size || path.data[size] == '/');
    return is_below && find_page(front, path) == NULL ? slice_of(path.data + size, path.size - size)
                                                      : path;
}

bool http_page_needs_login(const struct front *front, const struct http_request *request)
{
    const struct http_path *page = find_page(front, request->path);
    return page != NULL && page->needs_login && !(page->has_login_form && request->accepts_html);
}

bool http_page_is_probe(const struct front *front, struct slice path)
{
    const struct http_path *page = find_page(front, path);
    return page != NULL && !page->needs_login;
}

void http_page_refuse(int status, const char *sentence, struct http_page *ret_page)
{
    *ret_page = (struct http_page){.status = status, .type = plain};
    buf_print(&ret_page->body, "%s\n", sentence);
}

/* HAProxy checks with OPTIONS, and the configuration in earlier manuals has no query. */
static bool is_for_routing(const struct http_request *request)
{
    return request->method == HTTP_OPTIONS ||
           slice_equal(request->query, slice_of_string("routing"));
}

void http_page_write(struct front *front, const struct client_connection *connection,
                     const struct http_request *request, struct http_page *ret_page)
{
    const struct slice path = request->path;
    *ret_page = (struct http_page){.status = 200,
                                   .is_for_routing = is_for_routing(request),
                                   .is_public = !http_page_needs_login(front, request)};
    const struct http_path *page = find_page(front, path);
    if (page != NULL) {
        ret_page->connection = connection;
        ret_page->type = page->type;
        page->write(front, ret_page);
        return;
    }
    if (front->site != NULL && front->site->write_file(path, ret_page)) {
        return;
    }
    ret_page->status = 404;
    ret_page->type = plain;
    buf_print(&ret_page->body, "no such page; available pages:\n");
    for (size_t i = 0; (page = http_path_at(front, i)) != NULL; i++) {
        buf_print(&ret_page->body, "%s: %s\n", page->path, page->content);
    }
}
