#include "console/proxy/routes.h"

#include "base/amounts.h"
#include "base/json.h"
#include "base/number.h"
#include "console/pages/pages.h"
#include "redis/state/resp/resp_client.h"

#include <inttypes.h>

static const char plain[] = "text/plain; charset=utf-8";

/* ---- servers ---- */

/* A cluster without shards counts as shard 0. May return NULL. */
static struct upstreams *find_shard(const struct routes *routes, uint64_t shard)
{
    if (routes->shard_count == 0) {
        return shard == routes->upstreams->shard || shard == 0 ? routes->upstreams : NULL;
    }
    return shard < routes->shard_count ? routes->shards[shard] : NULL;
}

/* Shard 0 comes first, because only its servers log in etcd's users and change etcd's keys. */
const struct upstream *routes_choose(const struct routes *routes, struct forward *forward)
{
    if (forward->member == 0) {
        forward->upstreams = routes->upstreams;
        enum upstream_health best = UPSTREAM_DOWN;
        for (size_t shard = 0; shard < routes->shard_count; shard++) {
            struct upstreams *upstreams = routes->shards[shard];
            if (upstreams != NULL && upstreams_health(upstreams) > best) {
                best = upstreams_health(upstreams);
                forward->upstreams = upstreams;
            }
        }
    }
    return upstreams_choose(forward->upstreams, forward->member);
}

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

/* `server` is NULL for a shard whose members are unknown. */
static void put_server(const struct routes *routes, size_t shard, const struct upstream *server,
                       struct buf *out)
{
    json_next_object(out);
    if (routes->upstreams->is_shard) {
        json_put_number(out, "shard", routes->shard_count == 0 ? routes->upstreams->shard : shard);
    }
    if (server != NULL) {
        json_put_number(out, "id", server->id);
    }
    json_put_bool(out, "is_up", server != NULL && server->health > UPSTREAM_SILENT);
    json_put_bool(out, "is_ready", server != NULL && server->health == UPSTREAM_READY);
    const struct upstream *chosen =
        server == NULL ? NULL : upstreams_choose(find_shard(routes, shard), 0);
    json_put_bool(out, "is_default", chosen != NULL && chosen->id == server->id);
    buf_put_u8(out, '}');
}

static void put_shard(const struct routes *routes, size_t shard, struct buf *out)
{
    struct upstreams *upstreams = find_shard(routes, shard);
    const size_t size_before = out->size;
    for (size_t i = 0; upstreams != NULL && i < UPSTREAMS_MAX; i++) {
        const struct upstream *one = &upstreams->servers[i];
        /* A member may have two addresses. */
        const struct upstream *chosen = one->id == 0 ? NULL : upstreams_choose(upstreams, one->id);
        if (chosen == NULL ? one->is_listed && !one->is_witness : chosen == one) {
            put_server(routes, shard, one, out);
        }
    }
    if (out->size == size_before) {
        put_server(routes, shard, NULL, out);
    }
}

static void put_servers(const struct routes *routes, const struct http_server *server,
                        struct buf *out)
{
    struct buf body = {0};
    buf_put_u8(&body, '{');
    json_begin_array(&body, "servers");
    for (size_t shard = 0; shard < larger(routes->shard_count, 1); shard++) {
        put_shard(routes, shard, &body);
    }
    buf_print(&body, "]}\n");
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

/* Removes "/node/ID" or "/node/SHARD.ID" from the path, if it begins so. */
static void take_server(struct slice *path, uint64_t *ret_shard, uint64_t *ret_id)
{
    const struct slice prefix = slice_of_string("/node/");
    if (!slice_has_prefix(*path, prefix)) {
        return;
    }
    struct slice rest = slice_after(*path, prefix.size);
    struct slice name = text_split(&rest, '/');
    const size_t size = prefix.size + name.size;
    uint64_t shard = 0;
    uint64_t id = 0;
    if ((!slice_contains(name, ".") || number_parse_digits(text_split(&name, '.'), &shard)) &&
        number_parse_digits(name, &id) && id > 0) {
        *path = slice_after(*path, size);
        *ret_shard = shard;
        *ret_id = id;
    }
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
    uint64_t shard = 0;
    uint64_t member = 0;
    take_server(&path, &shard, &member);
    struct upstreams *upstreams = member == 0 ? routes->upstreams : find_shard(routes, shard);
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
        routes->has_served_page = true;
        put_servers(routes, server, out);
    } else {
        ret_forward->upstreams = upstreams;
        ret_forward->member = member;
        buf_clear(&ret_forward->head);
        build_head(routes, request, path, server->is_last, &ret_forward->head);
        return true;
    }
    return false;
}
