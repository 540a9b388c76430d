#include "server/http_port/http_pages.h"

#include "base/version.h"
#include "cluster/interface/health.h"
#include "cluster/peers/reports.h"
#include "console/dashboard/history.h"
#include "console/dashboard/http_cluster.h"
#include "console/pages/pages.h"
#include "server/connections/front.h"
#include "server/http_port/http_activity.h"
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

static void write_status(struct front *front, struct http_page *page)
{
    http_status_write(front, &page->body);
}

static void write_cluster(struct front *front, struct http_page *page)
{
    page->is_web = true;
    http_cluster_write(front, &page->body);
}

static void write_history(struct front *front, struct http_page *page)
{
    page->is_web = true;
    history_write(front, &page->body);
}

static const char plain[] = "text/plain; charset=utf-8";

static void write_activity(struct front *front, struct http_page *page)
{
    page->is_web = true;
    if (view_keys(front->node) == NULL) {
        page->status = 503;
        page->type = plain;
        buf_print(&page->body, "this server is still loading its data\n");
        return;
    }
    http_activity_write(page->connection, &page->body);
}

static void write_index(struct front *front, struct http_page *page);

static const char activity_path[] = "/activity";
static const char cluster_path[] = "/cluster";
static const char history_path[] = "/history";
static const char metrics_path[] = "/metrics";

/* Load balancers and service managers, which cannot log in, ask for the health. */
static const struct page {
    const char *path;
    const char *type;
    const char *content;
    void (*write)(struct front *front, struct http_page *page);
    bool needs_login;
} pages[] = {
    {"/", "text/html; charset=utf-8", "the console", write_index, true},
    {metrics_path, "text/plain; version=0.0.4; charset=utf-8", "metrics for Prometheus",
     write_metrics, true},
    {"/health/live", plain, "whether the server is running", write_live, false},
    {"/health/ready", plain, "whether the server serves reads and writes", write_ready, false},
    {"/health/leader", plain, "whether the server is the leader and serves writes", write_leader,
     false},
    {"/health/voter", plain,
     "whether the server is an up-to-date voter, so that another can be stopped", write_voter,
     false},
    {"/status", "application/json", "the server's status and health problems", write_status, true},
    {cluster_path, "application/json", "the status of all members", write_cluster, true},
    {history_path, "application/json", "the load of all members in the last hour", write_history,
     true},
    {activity_path, "application/json", "the busiest and largest keys", write_activity, true},
};

enum { PAGE_COUNT = sizeof pages / sizeof pages[0] };

static void put_escaped(struct buf *out, const char *text)
{
    for (; *text != 0; text++) {
        if (strchr("<>&\"'", *text) != NULL) {
            buf_print(out, "&#%d;", *text);
        } else {
            buf_put_u8(out, (uint8_t)*text);
        }
    }
}

/* Writes what a reader without scripts gets: which server this is, and its pages. */
static void write_links(const struct front *front, struct http_page *page)
{
    struct buf *out = &page->body;
    if (!page->is_public) {
        buf_print(out, "<p>This page comes from node %" PRIu64 " at ", front->config->id);
        put_escaped(out, front->config->address);
        buf_print(out, ", version %s.</p>\n", KVAPP_VERSION);
    }
    buf_print(out, "<ul>\n");
    for (size_t i = 1; i < PAGE_COUNT; i++) {
        buf_print(out, "<li><a href=\"%s\">%s</a>: %s</li>\n", pages[i].path + 1, pages[i].path,
                  pages[i].content);
    }
    buf_print(out, "</ul>\n");
}

/* The page is a file, and this server's own part of it stands in place of `mark`. */
static void write_index(struct front *front, struct http_page *page)
{
    static const char mark[] = "<!-- links -->\n";
    const struct slice file = pages_find(slice_of_string("/cluster.html"))->bytes;
    const uint8_t *at = memmem(file.data, file.size, mark, strlen(mark));
    CHECK(at != NULL);
    const size_t before = (size_t)(at - file.data);
    page->is_web = true;
    buf_append(&page->body, file.data, before);
    write_links(front, page);
    at += strlen(mark);
    buf_append(&page->body, at, file.size - before - strlen(mark));
}

bool http_page_has_keys(struct slice path)
{
    return slice_equal(path, slice_of_string(activity_path));
}

const struct reports *http_page_awaits(struct front *front, struct slice path)
{
    struct reports *reports = slice_equal(path, slice_of_string(cluster_path))   ? front->reports
                              : slice_equal(path, slice_of_string(history_path)) ? front->histories
                              : slice_equal(path, slice_of_string(metrics_path))
                                  ? front->witness_metrics
                                  : NULL;
    return reports == NULL || reports_collect(reports) ? NULL : reports;
}

/* Returns a file of the cluster page or of the key browser, or NULL. The simulator's files are not
 * served here, and cluster.html only as "/". */
static const struct page_file *find_file(struct slice path)
{
    const bool is_hidden = slice_has_prefix(path, slice_of_string("/watch")) ||
                           slice_equal(path, slice_of_string("/cluster.html"));
    return is_hidden ? NULL : pages_find(path);
}

static const struct page *find_page(struct slice path)
{
    for (size_t i = 0; i < PAGE_COUNT; i++) {
        if (slice_equal(path, slice_of_string(pages[i].path))) {
            return &pages[i];
        }
    }
    return NULL;
}

/* Some proxies remove their part themselves. So the path of a page stays as it is, even if the
 * proxy's part is "/cluster". */
struct slice http_page_path(const struct front *front, struct slice path)
{
    const size_t size = strlen(front->config->proxy_path);
    const bool is_below = path.size >= size &&
                          memcmp(path.data, front->config->proxy_path, size) == 0 &&
                          (path.size == size || path.data[size] == '/');
    return is_below && find_page(path) == NULL ? slice_of(path.data + size, path.size - size)
                                               : path;
}

/* A browser gets the front page without a login, because the page has the login form. */
bool http_page_needs_login(const struct http_request *request)
{
    const struct page *page = find_page(request->path);
    return page != NULL && page->needs_login &&
           !(page->write == write_index && request->accepts_html);
}

bool http_page_is_probe(struct slice path)
{
    const struct page *page = find_page(path);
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
                                   .is_public = !http_page_needs_login(request)};
    const struct page *page = find_page(path);
    if (page != NULL) {
        ret_page->connection = connection;
        ret_page->type = page->type;
        page->write(front, ret_page);
        return;
    }
    const struct page_file *file = find_file(path);
    if (file != NULL) {
        ret_page->type = file->type;
        ret_page->is_web = true;
        buf_append_slice(&ret_page->body, file->bytes);
        return;
    }
    ret_page->status = 404;
    ret_page->type = plain;
    buf_print(&ret_page->body, "no such page; available pages:\n");
    for (size_t i = 0; i < PAGE_COUNT; i++) {
        buf_print(&ret_page->body, "%s: %s\n", pages[i].path, pages[i].content);
    }
}
