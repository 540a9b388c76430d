/* What the HTTP port shows at each path. */
#ifndef SERVER_HTTP_PORT_HTTP_PAGES_H
#define SERVER_HTTP_PORT_HTTP_PAGES_H

#include "base/bytes.h"
#include "wire/http/http_request.h"

struct client_connection;
struct front;
struct reports;

struct http_page {
    const struct client_connection *connection; /* whose user the page is for */
    int status;
    const char *type; /* for Content-Type */
    bool is_web;      /* The site adds its headers for browsers. */
    /* The request is from a load balancer, so a full server counts as healthy. */
    bool is_for_routing;
    bool is_public;  /* The reader may not have logged in. */
    struct buf body; /* freed by the caller */
};

/* A row of the table of pages. */
struct http_path {
    const char *path;
    const char *type;
    const char *content; /* for the list of pages */
    void (*write)(struct front *front, struct http_page *page);
    bool needs_login;
    bool has_login_form; /* so a browser gets it without a login */
    bool has_keys;       /* It shows names of keys. */
    struct reports *(*reports)(const struct front *front); /* that it needs; may be NULL */
};

/* Returns the server's own rows and then those of its site, or NULL past the last one. */
const struct http_path *http_path_at(const struct front *front, size_t index);

/* Whether a client has to log in to see this page, once the cluster has users. */
bool http_page_needs_login(const struct front *front, const struct http_request *request);

/* Whether the page is a health check, which never needs a login. */
bool http_page_is_probe(const struct front *front, struct slice path);

/* Makes the page an error with this status and one line of text. */
void http_page_refuse(int status, const char *sentence, struct http_page *ret_page);

/* Whether the page has names of keys, so that a client must be allowed to read them all. */
bool http_page_has_keys(const struct front *front, struct slice path);

/* Returns the path without the part that a proxy has put before it (--http-url). It is empty if the
 * path is only that part. */
struct slice http_page_path(const struct front *front, struct slice path);

/* Requests the reports of other servers that the page lacks, and returns the pending set. Call it
 * again when its state is no longer REPORTS_ASKING. Returns NULL if the page can be written now. */
const struct reports *http_page_awaits(struct front *front, struct slice path);

/* Writes the page. If there is none at this path, it is a list of the paths, with status 404.
 * `connection` may be NULL unless the page has keys. */
void http_page_write(struct front *front, const struct client_connection *connection,
                     const struct http_request *request, struct http_page *ret_page);

#endif
