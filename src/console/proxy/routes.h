/*
 * What the proxy does with a request. It responds by itself, or builds the request for a member.
 *
 *     /, /keys.html, ...   the pages of this binary, which need no session
 *     /proxy               redeems the token, and lists the servers
 *     all other paths      forwarded, with the proxy's login
 *
 * Any server serves the keys of all shards. Each path also exists below /node/ID, or /node/SHARD.ID
 * for a shard other than 0, where requests are forwarded only to that server.
 */
#ifndef CONSOLE_PROXY_ROUTES_H
#define CONSOLE_PROXY_ROUTES_H

#include "console/proxy/gate.h"
#include "console/proxy/upstreams.h"
#include "wire/http/http_server.h"

struct routes {
    struct gate gate;
    struct upstreams *upstreams; /* of the cluster, or of the shard that was reached first */
    size_t shard_count;
    struct upstreams *shards[SHARDS_MAX]; /* NULL: its addresses could not be resolved */
    bool has_served_page;                 /* since the console last asked for the shards */
    struct buf authorization; /* the header with its line end; empty: there is no user name */
};

/* A request for a member. */
struct forward {
    struct upstreams *upstreams;
    uint64_t member; /* its id; 0: any */
    struct buf head;
};

/* Appends the response to `out`, or else fills `ret_forward` and returns true. `server` says how to
 * frame a response. */
bool routes_take(struct routes *routes, const struct http_request *request,
                 const struct io_address *sender, const struct http_server *server, struct buf *out,
                 struct forward *ret_forward);

/* Returns the server for a request, or NULL if none is up. Sets forward->upstreams to its shard. */
const struct upstream *routes_choose(const struct routes *routes, struct forward *forward);

/* Appends a refusal, which tells the page that its request had no effect. */
void routes_put_refusal(const struct http_server *server, int status, struct slice sentence,
                        struct buf *out);
/* Appends the response to a request that may have had an effect. */
void routes_put_unknown_outcome(const struct http_server *server, struct buf *out);

#endif
