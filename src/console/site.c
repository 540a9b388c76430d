#include "console/site.h"

#include "base/memory.h"
#include "base/version.h"
#include "cluster/peers/reports.h"
#include "console/browse/browse.h"
#include "console/browse/ticket.h"
#include "console/command_route.h"
#include "console/dashboard/dashboard.h"
#include "console/pages/pages.h"
#include "console/sessions.h"
#include "server/connections/front.h"
#include "server/http_port/http.h"
#include "server/logins/login_native.h"
#include "shards/proxy/inquiry.h"
#include "wire/native_frames/frame_reader.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- pages ---- */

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

static void write_activity(struct front *front, struct http_page *page)
{
    page->is_web = true;
    if (view_keys(front->node) == NULL) {
        page->status = 503;
        page->type = "text/plain; charset=utf-8";
        buf_print(&page->body, "this server is still loading its data\n");
        return;
    }
    http_activity_write(page->connection, &page->body);
}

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
    const struct http_path *at;
    for (size_t i = 0; (at = http_path_at(front, i)) != NULL; i++) {
        if (strcmp(at->path, "/") != 0) {
            buf_print(out, "<li><a href=\"%s\">%s</a>: %s</li>\n", at->path + 1, at->path,
                      at->content);
        }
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

static struct reports *cluster_reports(const struct front *front)
{
    return front->reports;
}

static struct reports *history_reports(const struct front *front)
{
    return front->histories;
}

static const struct http_path paths[] = {
    {"/", "text/html; charset=utf-8", "the console", write_index, .needs_login = true,
     .has_login_form = true},
    {"/cluster", "application/json", "the status of all members", write_cluster,
     .needs_login = true, .reports = cluster_reports},
    {"/history", "application/json", "the load of all members in the last hour", write_history,
     .needs_login = true, .reports = history_reports},
    {"/activity", "application/json", "the busiest and largest keys", write_activity,
     .needs_login = true, .has_keys = true},
};

/* The simulator's files are not served here, and cluster.html only as "/". */
static bool write_file(struct slice path, struct http_page *ret_page)
{
    const bool is_hidden = slice_has_prefix(path, slice_of_string("/watch")) ||
                           slice_equal(path, slice_of_string("/cluster.html"));
    const struct page_file *file = is_hidden ? NULL : pages_find(path);
    if (file != NULL) {
        ret_page->type = file->type;
        ret_page->is_web = true;
        buf_append_slice(&ret_page->body, file->bytes);
    }
    return file != NULL;
}

/* Tries the session, then the header Authorization. Returns as login_may_watch does. */
static int check_login(struct client_connection *connection, const struct http_request *request)
{
    const bool has_keys = http_page_has_keys(connection->front, request->path);
    struct console_session *session = console_session_find(connection->front, request);
    struct account *account = console_session_account(connection->front, session);
    struct buf login = {0};
    struct slice user = {0};
    struct slice password = {0};
    const bool has_basic = (session == NULL || !session->ignores_authorization) &&
                           http_request_login(request, &login, &user, &password);
    int err = KV_ERR_LOGIN;
    if (account != NULL || !has_basic) {
        err = login_may_watch(connection, account, (struct slice){0}, (struct slice){0}, has_keys);
    }
    if (has_basic && (err == KV_ERR_LOGIN || err == KV_ERR_FORBIDDEN)) {
        err = login_may_watch(connection, NULL, user, password, has_keys);
        if (err == KV_ERR_LOGIN && session != NULL) {
            session->ignores_authorization = true;
        }
    }
    buf_done(&login);
    const bool has_user = account != NULL || (session != NULL && session->etcd.name[0] != '\0');
    return err == KV_ERR_LOGIN && has_user ? KV_ERR_FORBIDDEN : err;
}

/* ---- routes ---- */

/* The state of a connection that has used the key browser or the write route. */
struct visit {
    struct browse *browse; /* NULL until the first request of the key browser */
    bool awaits_body;      /* The write route has admitted the head of the next request. */
    struct command_handover handover; /* has bytes once that request is complete */
};

static struct visit *visit_of(struct http_connection *http)
{
    if (http->visit == NULL) {
        http->visit = memory_new(1, sizeof(struct visit));
    }
    return http->visit;
}

/* Returns true with a refusal. Otherwise the request has to wait, or is ready for the handover.
 * Only a client that has logged in may send a body, and it is checked again afterwards. */
static bool write_command_refusal(struct http_connection *http, const struct http_request *request,
                                  struct http_page *ret_page)
{
    struct client_connection *connection = http->connection;
    struct visit *visit = visit_of(http);
    const struct slice body = slice_after(buf_slice(&http->server.unread), http->server.head_size);
    const bool is_complete = body.size >= request->body_size;
    struct http_refusal refusal = {0};
    const bool is_admitted =
        ((visit->awaits_body && !is_complete) ||
         command_route_admits(connection, request, &visit->handover, &refusal)) &&
        command_route_has_room(connection->front, request->body_size, &refusal);
    if (is_admitted && is_complete) {
        (void)command_route_translate(request, slice_of(body.data, request->body_size),
                                      &visit->handover, &refusal);
    } else if (is_admitted && !visit->awaits_body && request->expects) {
        buf_print(send_buffer_begin(&connection->out), "HTTP/1.1 100 Continue\r\n\r\n");
        connection_reply_end(connection);
    }
    visit->awaits_body = is_admitted && !is_complete;
    if (refusal.status != 0) {
        http_page_refuse(refusal.status, refusal.sentence, ret_page);
    }
    return refusal.status != 0;
}

static enum http_progress route(struct http_connection *http, const struct http_request *request,
                                struct http_page *ret_page)
{
    bool is_written;
    if (command_route_has_path(request->path)) {
        is_written = write_command_refusal(http, request, ret_page);
    } else if (browse_is_session_path(request->path)) {
        is_written = browse_write_session(http->connection, request, ret_page);
    } else if (browse_has_path(request->path)) {
        struct visit *visit = visit_of(http);
        visit->browse = visit->browse != NULL ? visit->browse : browse_new(http->connection);
        is_written = browse_continue(visit->browse, request, ret_page);
    } else {
        return HTTP_NOT_ROUTED;
    }
    return is_written ? HTTP_WRITTEN : HTTP_WAITING;
}

static bool is_waiting(const void *state)
{
    const struct visit *visit = state;
    return visit->browse != NULL && browse_is_waiting(visit->browse);
}

static void on_result(void *state, const struct request *request, const struct result *result)
{
    const struct visit *visit = state;
    browse_on_result(visit->browse, request, result); /* Only the key browser submits requests. */
}

static bool hand_over(struct http_connection *http, int *ret_result)
{
    const struct visit *visit = http->visit;
    if (visit->handover.bytes.size == 0) {
        return false;
    }
    struct command_handover handover = visit->handover; /* The visit ends during the handover. */
    *ret_result = command_route_hand_over(http->connection, &handover);
    return true;
}

static void end_visit(void *state)
{
    struct visit *visit = state;
    browse_free(visit->browse);
    free(visit);
}

static const struct http_site site = {
    .paths = paths,
    .path_count = sizeof paths / sizeof paths[0],
    .write_file = write_file,
    .on_listen = ticket_offer,
    .takes_post = command_route_has_path,
    .route = route,
    .check_login = check_login,
    .put_headers = browse_put_page_headers,
    .is_waiting = is_waiting,
    .on_result = on_result,
    .hand_over = hand_over,
    .end_visit = end_visit,
};

void console_site_init(struct kvapp_node *node)
{
    struct front *front = front_of(node);
    front->console = memory_new(1, sizeof *front->console);
    front->site = &site;
    inquiries_set_handler(front, &browse_inquiry_handler);
    front->histories->write_own = history_write_own;
    /* Without an HTTP port, the tunnel tells `kvapp console` that there is none. */
    front->clients->tunnel = &tunnel_protocol;
}

void console_site_done(struct kvapp_node *node)
{
    struct console_state *console = front_of(node)->console;
    sample_history_free(console->history);
    free(console->recent_reads);
    free(console->sessions);
    free(console);
}
