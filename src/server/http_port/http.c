/*
 * Connections of the HTTP port (wire/http/http_server.h). A connection has one response in
 * flight, and later requests wait unread. Bodies of requests are discarded, except those of a
 * site's route for POST, which wait unread as well until they are complete.
 */
#include "server/http_port/http.h"

#include "base/memory.h"
#include "cluster/peers/reports.h"
#include "server/connections/front.h"
#include "server/http_port/http_host.h"
#include "server/http_port/http_pages.h"
#include "server/logins/login_native.h"
#include "wire/http/http_server.h"
#include "wire/native_frames/frame_reader.h"

#include <stdlib.h>

enum {
    CONNECTIONS_MAX = 32,
    IDLE_US = 90 * 1000 * 1000,  /* how long a connection may be without a complete request */
    ENDING_US = 1000 * 1000,     /* how long to discard what a client sends after the last reply */
    BODY_SIZE_MAX = 1024 * 1024, /* After a longer body the connection is closed. */
};

/* ---- replies ---- */

static bool takes_post(const struct front *front, struct slice path)
{
    return front->site != NULL && front->site->takes_post(path);
}

static void put_status(struct buf *out, const struct http_request *request, int status)
{
    if (http_is_from_console(request)) {
        http_put_console_status(status, out);
        return;
    }
    http_put_status(status, NULL, out);
    if (status == 401) {
        /* A browser shows a dialog whenever a script gets the scheme Basic. */
        buf_print(out, "WWW-Authenticate: %s realm=\"kvapp\", charset=\"UTF-8\"\r\n",
                  request->is_by_script ? "xBasic" : "Basic");
    }
}

/* Appends the headers that not every reply has. */
static void put_special_headers(struct buf *out, const struct front *front,
                                const struct http_request *request, const struct http_page *page)
{
    if (page->status == 307) {
        buf_print(out, "Location: %s/\r\n", front->config->proxy_path);
    }
    if (page->status == 405 || request->method == HTTP_OPTIONS) {
        buf_print(out, "Allow: %s\r\n",
                  takes_post(front, request->path) ? "POST" : "GET, HEAD, OPTIONS");
    }
}

/* Sends the page, or only its headers for HEAD. OPTIONS gets the page, too, because load balancers
 * use it to check a server's health. */
static void reply(const struct http_connection *http, const struct http_page *page,
                  const struct http_request *request)
{
    struct client_connection *connection = http->connection;
    struct buf *out = connection_reply_begin(connection);
    if (out == NULL) {
        return;
    }
    put_status(out, request, page->status);
    http_put_date(io_wall_ms(connection->front->io), out);
    put_special_headers(out, connection->front, request, page);
    buf_print(out, "Cache-Control: no-store\r\n");
    if (page->is_web) {
        connection->front->site->put_headers(connection, request, page, out);
    } else {
        buf_print(out, "X-Content-Type-Options: nosniff\r\n");
    }
    http_put_body(&http->server, page->type, buf_slice(&page->body), out);
    connection_reply_end(connection);
}

static int check_login(struct client_connection *connection, const struct http_request *request)
{
    if (connection->front->site != NULL) {
        return connection->front->site->check_login(connection, request);
    }
    struct buf login = {0};
    struct slice user = {0};
    struct slice password = {0};
    (void)http_request_login(request, &login, &user, &password);
    const int err = login_may_watch(connection, NULL, user, password, false);
    buf_done(&login);
    return err;
}

static const char *login_sentence(const struct http_request *request)
{
    if (http_is_from_console(request)) {
        return "log in to see the status of the cluster";
    }
    return request->authorization.size > 0
               ? "the user name or password is wrong; this page needs a user who may run INFO"
               : "this page needs the name and password of a user who may run INFO";
}

/* A user who may not see the front page may still be allowed to browse keys. */
static void suggest_key_browser(const struct front *front, struct http_page *page)
{
    if ((page->status == 401 || page->status == 403) &&
        front->options->http_browse != KVAPP_BROWSE_OFF) {
        buf_print(&page->body,
                  "the key browser at %s/keys.html does not need INFO, and accepts etcd users\n",
                  front->config->proxy_path);
    }
}

/* Returns false if the reply has to wait until connection->login_due_ms, or for other servers. */
static bool write_allowed_page(struct client_connection *connection,
                               const struct http_request *request, struct http_page *ret_page)
{
    const int err =
        http_page_needs_login(connection->front, request) ? check_login(connection, request) : 0;
    if (err == FRAME_READER_RETRY) {
        return false;
    }
    if (err == KV_ERR_LOGIN) {
        http_page_refuse(
            401, login_is_denied(connection) ? PROTECTED_MODE_DENIAL : login_sentence(request),
            ret_page);
    } else if (err == KV_ERR_NO_LEADER) {
        http_page_refuse(503, replay_sentence, ret_page);
    } else if (err != 0) {
        http_page_refuse(
            403,
            http_page_has_keys(connection->front, request->path)
                ? "this view needs a user who may run INFO and read all keys (+info %R~*)"
                : "this view needs a user who may run INFO (+info)",
            ret_page);
    } else {
        struct http_connection *http = connection->state;
        http->awaited = http_page_awaits(connection->front, request->path);
        if (http->awaited != NULL) {
            return false;
        }
        http_page_write(connection->front, connection, request, ret_page);
    }
    if (slice_equal(request->path, slice_of_string("/"))) {
        suggest_key_browser(connection->front, ret_page);
    }
    return true;
}

static bool write_page(struct client_connection *connection, const struct http_request *request,
                       struct http_page *ret_page)
{
    if (request->host.size > 0 && !http_host_is_known(connection->front, request->host)) {
        http_page_refuse(421,
                         "unknown host name in the Host header. Use the server's IP address or a "
                         "name from its certificate, --bind, --listen or --cluster, or add the "
                         "name to --http-names. Behind a proxy or an Ingress, set --http-url to "
                         "this page's URL, or make the proxy send \"Host: localhost\"",
                         ret_page);
    } else if (request->method == HTTP_OTHER && !takes_post(connection->front, request->path)) {
        http_page_refuse(405, "this path is read-only: use GET, HEAD or OPTIONS", ret_page);
    } else if (connection->front->config->is_witness &&
               !http_page_is_probe(connection->front, request->path)) {
        /* The users are part of the state, so a witness cannot check a login. */
        http_page_refuse(
            403,
            "this server is a witness, and serves only health checks such as /health/voter. The "
            "console and /metrics of each data member include the witness",
            ret_page);
    } else if (request->path.size == 0) {
        /* Without the slash, a browser would look for the files of the page one level up. */
        http_page_refuse(307, "the page's URL must end with a slash", ret_page);
    } else {
        const struct http_site *site = connection->front->site;
        const enum http_progress progress =
            site == NULL ? HTTP_NOT_ROUTED : site->route(connection->state, request, ret_page);
        return progress == HTTP_NOT_ROUTED ? write_allowed_page(connection, request, ret_page)
                                           : progress == HTTP_WRITTEN;
    }
    return true;
}

/* ---- requests ---- */

/* Call it when the client has connected or sent a request. */
static void restart_timer(struct http_connection *http)
{
    struct io *io = http->connection->front->io;
    http->last_us = io_now_us(io);
    io_timer_set(io, &http->timer,
                 http->last_us + (http_server_is_closing(&http->server) ? ENDING_US : IDLE_US));
}

static void on_timer(struct io_timer *timer)
{
    struct http_connection *http = CONTAINER_OF(timer, struct http_connection, timer);
    struct client_connection *connection = http->connection;
    if (http_server_is_closing(&http->server) && send_buffer_size(&connection->out) > 0 &&
        io_now_us(connection->front->io) < http->last_us + IDLE_US) {
        /* The client still reads the last reply. */
        io_timer_set(connection->front->io, timer, io_now_us(connection->front->io) + ENDING_US);
    } else {
        connection_abort(connection);
    }
}

/* Returns false if the reply has to wait: after wrong passwords, for other servers, or for the
 * next step of the key browser. */
static bool handle_request(struct http_connection *http, const struct http_request *request)
{
    struct http_page page;
    if (!write_page(http->connection, request, &page)) {
        return false;
    }
    /* A client that expects a reply first may send the body after it or leave it out, so nobody can
     * tell where the next request begins. */
    if (request->expects || request->body_size > BODY_SIZE_MAX) {
        http->server.is_last = true;
    }
    /* A read that has timed out is still open, so the connection could not be handed over. */
    if (http->connection->waiting > 0) {
        http->server.is_last = true;
    }
    reply(http, &page, request);
    buf_done(&page.body);
    http_server_accept(&http->server, request);
    if (request->body_size == UINT64_MAX) {
        http_server_abandon(&http->server); /* This port does not read chunks. */
    }
    return true;
}

static void handle_refusal(struct http_connection *http, const struct http_refusal *refusal)
{
    struct http_page page;
    http_server_abandon(&http->server);
    http_page_refuse(refusal->status, refusal->sentence, &page);
    reply(http, &page, &(struct http_request){.method = HTTP_OTHER});
    buf_done(&page.body);
}

static void refuse(struct client_connection *connection, const char *sentence)
{
    const struct http_refusal refusal = {.status = 400, .sentence = sentence};
    handle_refusal(connection->state, &refusal);
    restart_timer(connection->state);
}

/* Returns false if the next request has not arrived completely, or has to wait. */
static bool take_request(struct http_connection *http)
{
    struct client_connection *connection = http->connection;
    struct http_request request;
    struct http_refusal refusal;
    const int err = http_server_peek(&http->server, &request, &refusal);
    if (err == KV_ERR_INCOMPLETE) {
        return false;
    }
    if (err == 0) {
        request.path = http_page_path(connection->front, request.path);
        if (!handle_request(http, &request)) {
            return false;
        }
    } else {
        handle_refusal(http, &refusal);
    }
    restart_timer(http);
    /* The port replaces its first connection when it has too many. */
    list_remove(&connection->link);
    list_push(&connection->port->connections, &connection->link);
    return true;
}

static bool takes_more(const struct client_connection *connection)
{
    const struct http_connection *http = connection->state;
    const bool is_waiting =
        (http->awaited != NULL && http->awaited->state == REPORTS_ASKING) ||
        (http->visit != NULL && connection->front->site->is_waiting(http->visit));
    return send_buffer_size(&connection->out) == 0 && !is_waiting &&
           front_now_ms(connection->front) >= connection->login_due_ms;
}

static int take(struct client_connection *connection, struct slice bytes)
{
    struct http_connection *http = connection->state;
    struct http_server *server = &http->server;
    buf_append_slice(&server->unread, bytes);
    http_server_read_body(server, NULL);
    if (send_buffer_size(&connection->out) == 0 && take_request(http)) {
        http_server_read_body(server, NULL);
    }
    int result;
    if (http->visit != NULL && connection->front->site->hand_over(http, &result)) {
        return result;
    }
    if (http_server_is_closing(server)) {
        if (server->body.state == HTTP_BODY_ENDED) {
            connection_end(connection);
        }
        return 0;
    }
    buf_shrink(&server->unread, 0);
    return server->unread.size > 0 && !takes_more(connection) ? FRAME_READER_PAUSE : 0;
}

/* ---- the protocol ---- */

static void open_state(struct client_connection *connection)
{
    struct http_connection *http = memory_new(1, sizeof *http);
    http->connection = connection;
    io_timer_init(&http->timer, on_timer);
    connection->state = http;
    login_reset(connection);
    restart_timer(http);
}

static void close_state(struct client_connection *connection)
{
    struct http_connection *http = connection->state;
    login_close(connection);
    io_timer_cancel(connection->front->io, &http->timer);
    if (http->visit != NULL) {
        connection->front->site->end_visit(http->visit);
    }
    buf_done(&http->server.unread);
    free(http);
}

static void reply_to_request(struct client_connection *connection, const struct request *request,
                             const struct result *result)
{
    const struct http_connection *http = connection->state;
    connection->front->site->on_result(http->visit, request, result); /* The port submits none. */
}

/* The port has few connections, so they need no common limit. The write route checks its own. */
static size_t partial_size(const struct client_connection *connection)
{
    (void)connection;
    return 0;
}

static const struct protocol http_protocol = {
    .name = "http",
    .open = open_state,
    .close = close_state,
    .take = take,
    .refuse = refuse,
    .reply = reply_to_request,
    .takes_more = takes_more,
    .partial_size = partial_size,
};

int http_listen(struct kvapp_node *node, const struct io_addresses *addresses)
{
    struct front *front = front_of(node);
    struct port *http = port_new(front);
    http->is_http = true;
    http->count_max = CONNECTIONS_MAX;
    port_add_protocol(http, &http_protocol);
    int err = io_listen_all(front->io, addresses, &http->accept, &http->listeners);
    if (err != 0) {
        free(http);
        return err;
    }
    front->http = http;
    if (front->site != NULL) {
        front->site->on_listen(front);
    }
    return 0;
}

int http_listen_for_browsers(struct kvapp_node *node, const struct io_addresses *addresses)
{
    struct front *front = front_of(node);
    struct port *http = front->http;
    return io_listen_all(front->io, addresses, &http->accept, &http->browser_listeners);
}
