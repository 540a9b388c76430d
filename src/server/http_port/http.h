/* The HTTP port, which serves health checks, metrics and the status. The console extends it. */
#ifndef SERVER_HTTP_PORT_HTTP_H
#define SERVER_HTTP_PORT_HTTP_H

#include "io/io.h"
#include "server/http_port/http_pages.h"
#include "wire/http/http_server.h"

struct kvapp_node;
struct request;
struct result;

struct http_connection {
    struct client_connection *connection;
    struct http_server server;
    const struct reports *awaited; /* what the reply waits for, or NULL: http_page_awaits */
    uint64_t last_us;              /* when the last request arrived, or the client connected */
    struct io_timer timer;
    void *visit; /* the site's state, or NULL */
};

enum http_progress { HTTP_NOT_ROUTED, HTTP_WAITING, HTTP_WRITTEN };

/* More pages and routes. A feature sets front->site at its start. */
struct http_site {
    const struct http_path *paths;
    size_t path_count;
    bool (*write_file)(struct slice path, struct http_page *ret_page); /* false: there is none */
    void (*on_listen)(struct front *front);

    /* Whether the path takes POST. All others are read-only. */
    bool (*takes_post)(struct slice path);
    /* Handles a request for a route that checks its own login. HTTP_WAITING: call it again. */
    enum http_progress (*route)(struct http_connection *http, const struct http_request *request,
                                struct http_page *ret_page);
    /* Checks the login for a page, and also accepts the site's sessions. Returns as login_may_watch
     * does. */
    int (*check_login)(struct client_connection *connection, const struct http_request *request);
    /* Appends the headers of a page with `is_web`. */
    void (*put_headers)(const struct client_connection *connection,
                        const struct http_request *request, const struct http_page *page,
                        struct buf *out);

    /* These are called only while the connection has a `visit`. */
    bool (*is_waiting)(const void *visit);
    void (*on_result)(void *visit, const struct request *request, const struct result *result);
    /* Returns true if it has given the connection to another protocol, with the result of `take`.
     */
    bool (*hand_over)(struct http_connection *http, int *ret_result);
    void (*end_visit)(void *visit);
};

/* Opens the port. Returns 0, or a negative errno. */
int http_listen(struct kvapp_node *node, const struct io_addresses *addresses);
/* After http_listen: serves the same pages at a second port. */
int http_listen_for_browsers(struct kvapp_node *node, const struct io_addresses *addresses);

#endif
