/*
 * Connections of the HTTP port. A connection has one reply in flight: requests that arrive
 * meanwhile wait in `unread`.
 *
 *     request ─► reply ─► the next one, or the end: discard what the client still sends ─► closed
 *
 * The last step matters because the kernel drops a reply that the client has not read yet when a
 * connection is closed with bytes that nobody read.
 */
#include "front/web/http.h"

#include "base/memory.h"
#include "front/front.h"
#include "front/users/login_native.h"
#include "front/web/browse/browse.h"
#include "front/web/http_host.h"
#include "front/web/http_pages.h"
#include "peers/reports.h"
#include "protocol/http/http_request.h"
#include "protocol/native/frame_reader.h"

#include <stdlib.h>
#include <time.h>

enum {
    CONNECTIONS_MAX = 32,
    IDLE_US = 90 * 1000 * 1000,  /* how long a connection may be without a complete request */
    ENDING_US = 1000 * 1000,     /* how long to discard what a client sends after the last reply */
    BODY_SIZE_MAX = 1024 * 1024, /* After a longer body the connection is closed. */
};

struct http_connection {
    struct client_connection *connection;
    struct buf unread;
    uint64_t body_left; /* bytes that still belong to the last request; UINT64_MAX: all that come */
    bool is_ending;     /* Close the connection when these bytes have arrived. */
    const struct reports *awaited; /* what the reply waits for, or NULL: http_page_awaits */
    uint64_t last_us;              /* when the last request arrived, or the client connected */
    struct io_timer timer;
    struct browse *browse; /* NULL until the first request of the key browser */
};

/* ---- replies ---- */

/* The names of days and months do not depend on the locale of the program. */
static void put_date(struct buf *out, uint64_t wall_ms)
{
    static const char days[] = "SunMonTueWedThuFriSat";
    static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
    const time_t seconds = (time_t)(wall_ms / 1000);
    struct tm time;
    if (gmtime_r(&seconds, &time) != NULL) {
        buf_print(out, "Date: %.3s, %02d %.3s %d %02d:%02d:%02d GMT\r\n",
                  days + (ptrdiff_t)3 * time.tm_wday, time.tm_mday,
                  months + (ptrdiff_t)3 * time.tm_mon, time.tm_year + 1900, time.tm_hour,
                  time.tm_min, time.tm_sec);
    }
}

/* Appends the headers that not every reply has. A browser shows a dialog each time that a script
 * gets the scheme Basic, so scripts get one that no browser knows. */
static void put_special_headers(struct buf *out, const struct node_config *config,
                                const struct http_request *request, const struct http_page *page)
{
    if (page->status == 307) {
        buf_print(out, "Location: %s/\r\n", config->proxy_path);
    }
    if (page->status == 401) {
        buf_print(out, "WWW-Authenticate: %s realm=\"kvapp\", charset=\"UTF-8\"\r\n",
                  request->is_by_script ? "xBasic" : "Basic");
    }
    if (page->status == 405 || request->method == HTTP_OPTIONS) {
        buf_print(out, "Allow: GET, HEAD, OPTIONS\r\n");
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
    buf_print(out, "HTTP/1.1 %d %s\r\n", page->status, http_reason(page->status));
    put_date(out, io_wall_ms(connection->front->io));
    put_special_headers(out, connection->front->config, request, page);
    buf_print(out,
              "Content-Type: %s\r\nContent-Length: %zu\r\nConnection: %s\r\n"
              "Cache-Control: no-store\r\n",
              page->type, page->body.size, http->is_ending ? "close" : "keep-alive");
    if (page->is_web) {
        browse_put_page_headers(connection, request, out);
    } else {
        buf_print(out, "X-Content-Type-Options: nosniff\r\n");
    }
    buf_print(out, "\r\n");
    if (request->method != HTTP_HEAD) {
        buf_append(out, page->body.data, page->body.size);
    }
    connection_reply_end(connection);
}

static void write_refusal(int status, const char *sentence, struct http_page *ret_page)
{
    *ret_page = (struct http_page){.status = status, .type = "text/plain; charset=utf-8"};
    buf_print(&ret_page->body, "%s\n", sentence);
}

/* Returns what the user may do, as native_logins.may_watch does. */
static int check_login(struct client_connection *connection, const struct http_request *request)
{
    struct buf login = {0};
    struct slice user = {0};
    struct slice password = {0};
    (void)http_request_login(request, &login, &user, &password);
    const int err = login_may_watch(connection, user, password, http_page_has_keys(request->path));
    buf_done(&login);
    return err;
}

/* A user who may not see the front page may still be allowed to browse keys. */
static void suggest_key_browser(const struct front *front, struct http_page *page)
{
    if ((page->status == 401 || page->status == 403) &&
        front->options->http_browse != KVAPP_BROWSE_OFF) {
        buf_print(
            &page->body,
            "to browse keys, open %s/keys.html: it does not need INFO, and accepts etcd users\n",
            front->config->proxy_path);
    }
}

/* Returns false if the reply has to wait until connection->login_due_ms, or for other servers. */
static bool write_allowed_page(struct client_connection *connection,
                               const struct http_request *request, struct http_page *ret_page)
{
    const int err = http_page_needs_login(request->path) ? check_login(connection, request) : 0;
    if (err == FRAME_READER_RETRY) {
        return false;
    }
    if (err == KV_ERR_LOGIN) {
        write_refusal(401,
                      request->authorization.size > 0
                          ? "the name or the password is wrong; this page needs a user who may run "
                            "INFO"
                          : "this page needs the name and the password of a user who may run INFO",
                      ret_page);
    } else if (err == KV_ERR_NO_LEADER) {
        write_refusal(503, replay_sentence, ret_page);
    } else if (err != 0) {
        write_refusal(403,
                      http_page_has_keys(request->path)
                          ? "this page needs a user who may run INFO and read all keys"
                          : "this user may not run INFO, so it may not see this page",
                      ret_page);
    } else {
        struct http_connection *http = connection->state;
        http->awaited = http_page_awaits(connection->front, request->path);
        if (http->awaited != NULL) {
            return false;
        }
        http_page_write(connection->front, request, ret_page);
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
        write_refusal(
            421,
            "this server does not know itself by the name in the Host header: use its IP "
            "address or a name in its certificate, --bind, --listen or --cluster, or add the name "
            "to --http-names. Behind a proxy or an Ingress, give the servers the address of this "
            "page with --http-url, or let the proxy send \"Host: localhost\"",
            ret_page);
    } else if (request->method == HTTP_OTHER) {
        write_refusal(405, "this port only reads: use GET, HEAD or OPTIONS", ret_page);
    } else if (request->path.size == 0) {
        /* Without the slash, a browser would look for the files of the page one level up. */
        write_refusal(307, "the address of the page ends with a slash", ret_page);
    } else if (browse_has_path(request->path)) {
        struct http_connection *http = connection->state;
        http->browse = http->browse != NULL ? http->browse : browse_new(connection);
        return browse_continue(http->browse, request, ret_page);
    } else {
        return write_allowed_page(connection, request, ret_page);
    }
    return true;
}

/* ---- requests ---- */

/* Call it when the client has connected or sent a request. */
static void restart_timer(struct http_connection *http)
{
    struct io *io = http->connection->front->io;
    http->last_us = io_now_us(io);
    io_timer_set(io, &http->timer, http->last_us + (http->is_ending ? ENDING_US : IDLE_US));
}

static void on_timer(struct io_timer *timer)
{
    struct http_connection *http = CONTAINER_OF(timer, struct http_connection, timer);
    struct client_connection *connection = http->connection;
    if (http->is_ending && send_buffer_size(&connection->out) > 0 &&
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
    http->is_ending =
        !request->is_persistent || request->expects || request->body_size > BODY_SIZE_MAX;
    http->body_left = request->body_size;
    reply(http, &page, request);
    buf_done(&page.body);
    return true;
}

static void handle_refusal(struct http_connection *http, const struct http_refusal *refusal)
{
    struct http_page page;
    http->is_ending = true;
    http->body_left = UINT64_MAX;
    write_refusal(refusal->status, refusal->sentence, &page);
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
    size_t size = 0;
    int err = http_request_decode(buf_slice(&http->unread), &request, &size, &refusal);
    if (err == KV_ERR_INCOMPLETE) {
        return false;
    }
    if (err == 0) {
        request.path = http_page_path(connection->front, request.path);
        if (!handle_request(http, &request)) {
            return false;
        }
        buf_consume(&http->unread, size);
    } else {
        handle_refusal(http, &refusal);
    }
    restart_timer(http);
    /* The port replaces its first connection when it has too many. */
    list_remove(&connection->link);
    list_push(&connection->port->connections, &connection->link);
    return true;
}

static void skip_body(struct http_connection *http)
{
    const size_t there = http->unread.size;
    const size_t size = http->body_left < there ? (size_t)http->body_left : there;
    buf_consume(&http->unread, size);
    if (http->body_left != UINT64_MAX) {
        http->body_left -= size;
    }
}

static bool takes_more(const struct client_connection *connection)
{
    const struct http_connection *http = connection->state;
    const bool is_waiting = (http->awaited != NULL && http->awaited->state == REPORTS_ASKING) ||
                            (http->browse != NULL && browse_is_waiting(http->browse));
    return send_buffer_size(&connection->out) == 0 && !is_waiting &&
           front_now_ms(connection->front) >= connection->login_due_ms;
}

static int take(struct client_connection *connection, struct slice bytes)
{
    struct http_connection *http = connection->state;
    buf_append_slice(&http->unread, bytes);
    skip_body(http);
    if (!http->is_ending && send_buffer_size(&connection->out) == 0 && take_request(http)) {
        skip_body(http);
    }
    if (http->is_ending) {
        if (http->body_left == 0) {
            connection_end(connection);
        }
        return 0;
    }
    buf_shrink(&http->unread, 0);
    return http->unread.size > 0 && !takes_more(connection) ? FRAME_READER_PAUSE : 0;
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
    browse_free(http->browse);
    buf_done(&http->unread);
    free(http);
}

static void reply_to_request(struct client_connection *connection, const struct request *request,
                             const struct result *result)
{
    const struct http_connection *http = connection->state;
    browse_on_result(http->browse, request, result); /* Only the key browser submits requests. */
}

/* The port has few connections, and each keeps little, so they need no common limit. */
static size_t partial_size(const struct client_connection *connection)
{
    (void)connection;
    return 0;
}

static const struct protocol http_protocol = {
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
    browse_init(front);
    return 0;
}

int http_listen_for_browsers(struct kvapp_node *node, const struct io_addresses *addresses)
{
    struct front *front = front_of(node);
    struct port *http = front->http;
    return io_listen_all(front->io, addresses, &http->accept, &http->browser_listeners);
}
