#include "console/proxy/routes.h"

#include "base/json.h"
#include "base/number.h"
#include "console/pages/pages.h"
#include "redis/state/resp/resp_client.h"

#include <inttypes.h>

static const char plain[] = "text/plain; charset=utf-8";

/* ---- responses of the proxy itself ---- */

static void put_head(int status, struct buf *out)
{
    http_put_console_status(status, out);
    buf_print(out, "Cache-Control: no-store\r\n" PAGE_HEADERS);
}

void routes_put_refusal(const struct http_server *server, int status, struct slice sentence,
                        struct buf *out)
{
    struct buf body = {0};
    buf_print(&body, "%.*s\n", SHOWN(sentence));
    put_head(status, out);
    http_put_body(server, plain, buf_slice(&body), out);
    buf_done(&body);
}

/* Pages treat a response without Kvapp-Status as an unknown outcome. Closing the connection is no
 * alternative, because Chromium would then resend the request. */
void routes_put_unknown_outcome(const struct http_server *server, struct buf *out)
{
    http_put_status(502, "Bad Gateway", out);
    buf_print(out, "Cache-Control: no-store\r\n" PAGE_HEADERS);
    http_put_body(server, plain,
                  slice_of_string("the member did not respond, so the outcome is unknown\n"), out);
}

/* Marks HTML files, from which the scripts learn that they run behind this proxy. */
static void put_file(const struct page_file *file, const struct http_server *server,
                     struct buf *out)
{
    static const char place[] = "</head>";
    const struct slice bytes = file->bytes;
    struct buf body = {0};
    if (slice_has_prefix(slice_of_string(file->type), slice_of_string("text/html"))) {
        const uint8_t *at = memmem(bytes.data, bytes.size, place, strlen(place));
        CHECK(at != NULL);
        buf_append(&body, bytes.data, (size_t)(at - bytes.data));
        buf_print(&body, "<meta name=\"kvapp-proxy\" content=\"\">\n");
        buf_append(&body, at, (size_t)(slice_end(bytes) - at));
    } else {
        buf_append_slice(&body, bytes);
    }
    put_head(200, out);
    http_put_body(server, file->type, buf_slice(&body), out);
    buf_done(&body);
}

static void put_members(const struct routes *routes, struct upstreams *upstreams,
                        const struct http_server *server, struct buf *out)
{
    struct buf body = {0};
    buf_put_u8(&body, '{');
    json_begin_array(&body, "members");
    for (size_t i = 0; i < UPSTREAMS_MAX; i++) {
        const struct upstream *one = &upstreams->servers[i];
        if (one->health > UPSTREAM_SILENT && upstreams_choose(upstreams, one->id) == one) {
            json_next_element(&body);
            buf_print(&body, "%" PRIu64, one->id);
        }
    }
    buf_put_u8(&body, ']');
    if (routes->shard_count > 0) {
        json_put_number(&body, "shard", upstreams->shard);
        json_put_number(&body, "shard_count", routes->shard_count);
    }
    buf_print(&body, "}\n");
    put_head(200, out);
    http_put_body(server, "application/json", buf_slice(&body), out);
    buf_done(&body);
}

/* Without the slash, a browser would look for the files of the page one level up. */
static void put_redirection(struct slice path, const struct http_server *server, struct buf *out)
{
    put_head(307, out);
    buf_print(out, "Location: %.*s/\r\n", SHOWN(path));
    http_put_body(server, plain, slice_of(NULL, 0), out);
}

/* ---- requests ---- */

/* Removes a prefix such as "/node/" from the path if a number of at least `min` follows it, and
 * that number. Returns whether it did. */
static bool take_number(struct slice *path, const char *name, uint64_t min, uint64_t *ret_number)
{
    const struct slice prefix = slice_of_string(name);
    if (!slice_has_prefix(*path, prefix)) {
        return false;
    }
    const uint8_t *digits = path->data + prefix.size;
    const uint8_t *slash = memchr(digits, '/', path->size - prefix.size);
    const uint8_t *end = slash == NULL ? slice_end(*path) : slash;
    uint64_t number = 0;
    if (!number_parse_digits(slice_of(digits, (size_t)(end - digits)), &number) || number < min) {
        return false;
    }
    *path = slice_of(end, (size_t)(slice_end(*path) - end));
    *ret_number = number;
    return true;
}

/* Removes "/shard/N" from the path, and returns the servers for the request, or NULL. */
static struct upstreams *take_shard(const struct routes *routes, struct slice *path)
{
    uint64_t shard = 0;
    if (!routes->upstreams->is_shard || !take_number(path, "/shard/", 0, &shard)) {
        return routes->upstreams;
    }
    return shard < SHARDS_MAX ? routes->shards[shard] : NULL;
}

static const struct page_file *find_file(struct slice path)
{
    return pages_find(slice_is_word(path, "/") ? slice_of_string("/cluster.html") : path);
}

/* The decoder has rejected control characters, so the browser's parts cannot add a header. */
static void build_head(const struct routes *routes, const struct http_request *request,
                       struct slice path, bool is_last, struct buf *out)
{
    buf_print(out, "%s %.*s", request->is_post ? "POST" : "GET", SHOWN(path));
    if (request->query.size > 0) {
        buf_print(out, "?%.*s", SHOWN(request->query));
    }
    buf_print(out,
              " HTTP/1.1\r\nHost: localhost\r\nX-Requested-With: fetch\r\nKvapp-Login: %.*s\r\n",
              SHOWN(request->browse_login));
    buf_append_slice(out, buf_slice(&routes->authorization));
    if (request->is_post) {
        buf_print(out, "Origin: %s://localhost\r\nContent-Type: %.*s\r\n",
                  routes->upstreams->tls == NULL ? "http" : "https", SHOWN(request->content_type));
        buf_print(out, "Content-Length: %" PRIu64 "\r\n", request->body_size);
    }
    buf_print(out, "%s\r\n", is_last ? "Connection: close\r\n" : "");
}

static bool is_forwardable(const struct http_request *request, struct http_refusal *ret_refusal)
{
    if (request->method != HTTP_GET && !request->is_post) {
        return http_refuse(405, "use GET or POST", ret_refusal);
    }
    if (request->body_size == UINT64_MAX || (request->body_size > 0 && !request->is_post)) {
        return http_refuse(400, "only POST may have a body, and it needs a Content-Length",
                           ret_refusal);
    }
    return true;
}

bool routes_take(struct routes *routes, const struct http_request *request,
                 const struct io_address *sender, const struct http_server *server, struct buf *out,
                 struct forward *ret_forward)
{
    struct slice path = request->path;
    struct upstreams *upstreams = take_shard(routes, &path);
    uint64_t member = 0;
    (void)take_number(&path, "/node/", 1, &member);
    const bool is_read = request->method == HTTP_GET || request->method == HTTP_HEAD;
    const bool is_for_proxy = is_read && slice_is_word(path, "/proxy");
    struct http_refusal refusal;
    if (!gate_is_own_site(&routes->gate, request, &refusal)) {
        routes_put_refusal(server, refusal.status, slice_of_string(refusal.sentence), out);
        return false;
    }
    if (is_for_proxy) {
        gate_redeem(&routes->gate, request, sender);
    }
    const struct page_file *file = is_read ? find_file(path) : NULL;
    if (upstreams == NULL) {
        routes_put_refusal(server, 404,
                           slice_of_string("kvapp console knows no servers of this shard: see its "
                                           "output, and restart it once the shard is assembled"),
                           out);
    } else if (path.size == 0) {
        put_redirection(request->path, server, out);
    } else if (file != NULL) {
        routes->has_served_page = true;
        put_file(file, server, out);
    } else if (!gate_admits(&routes->gate, request, &refusal) ||
               !is_forwardable(request, &refusal)) {
        routes_put_refusal(server, refusal.status, slice_of_string(refusal.sentence), out);
    } else if (is_for_proxy) {
        put_members(routes, upstreams, server, out);
    } else {
        ret_forward->upstreams = upstreams;
        ret_forward->member = member;
        buf_clear(&ret_forward->head);
        build_head(routes, request, path, server->is_last, &ret_forward->head);
        return true;
    }
    return false;
}
