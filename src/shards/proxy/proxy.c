/* Connects the proxy's parts to the server's turn, to the links, and to the Redis front. */
#include "shards/proxy/internal.h"

#include "base/amounts.h"
#include "base/memory.h"

#include <stdlib.h>

enum { PATIENCE_MS_MIN = 4000 };

const struct redis_relaying proxy_relaying = {
    .needs_whole = routes_need_whole,
    .on_subscription = mirrors_on_subscription,
    .on_tracking = mirrors_on_tracking,
    .send = relay_send,
    .is_mirrored = mirrors_are_synced,
    .on_end = relay_on_end,
    .unblock = relay_unblock,
    .memory = relay_memory,
    .prepare = resume_prepare,
};

const char proxy_not_leading[] = "the server does not lead its shard";

void proxy_attach(struct shard_server *server)
{
    struct proxy *proxy = memory_new(1, sizeof *proxy);
    proxy->server = server;
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        list_init(&proxy->carriers[shard].tunnels);
        list_init(&proxy->carriers[shard].waiting);
    }
    list_init(&proxy->due_relays);
    list_init(&proxy->running_relays);
    list_init(&proxy->due_guests);
    list_init(&proxy->closing_guests);
    resume_init(proxy);
    server->proxy = proxy;
}

void proxy_detach(struct shard_server *server)
{
    hash_table_done(&server->proxy->tunnels);
    hash_table_done(&server->proxy->guests);
    caller_done(&server->proxy->fence_caller);
    free(server->proxy);
}

void proxy_poll(struct proxy *proxy)
{
    proxy->server->look_ms = least(proxy->server->look_ms, shard_now_ms(proxy->server) + POLL_MS);
}

uint64_t proxy_patience_ms(const struct proxy *proxy)
{
    return larger(PATIENCE_MS_MIN, 2 * shard_silence_ms(proxy->server));
}

/* ---- the turn ---- */

static void step_relays(struct proxy *proxy)
{
    struct list due;
    list_init(&due);
    list_move(&due, &proxy->due_relays);
    LIST_DRAIN (struct relay, relay, &due, due) {
        (relay->is_inquiry ? inquiry_step : relay_step)(relay);
    }
}

/* A stopping server first gets the replies of blocked clients, which may have an element. */
static void unblock_all(struct proxy *proxy)
{
    LIST_EACH (struct relay, relay, &proxy->running_relays, running) {
        (void)relay_unblock(relay->connection,
                            slice_of_string("LOADING the server is shutting down"));
    }
    proxy->unblock_ms = shard_now_ms(proxy->server) + 10 * POLL_MS;
}

void proxy_step(struct shard_server *server)
{
    struct proxy *proxy = server->proxy;
    const struct shard_directory *directory = server->shared.directory;
    if (proxy->hosted_link_count > 0) {
        guests_step(proxy);
    }
    if (directory != NULL) {
        proxy->process = proxy->process != 0 ? proxy->process : io_random(server->host.io) | 1;
        mirrors_step(proxy);
    }
    for (unsigned shard = 0; directory != NULL && shard < directory->count; shard++) {
        carrier_step(proxy, shard);
    }
    if (!view_is_serving(server->host.node) && shard_now_ms(server) >= proxy->unblock_ms) {
        unblock_all(proxy);
    }
    step_relays(proxy);
}

bool proxy_is_drained(const struct shard_server *server)
{
    return list_empty(&server->proxy->running_relays);
}

void proxy_stop(struct shard_server *server)
{
    struct proxy *proxy = server->proxy;
    LIST_EACH_SAFE (struct relay, relay, &proxy->running_relays, running) {
        for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
            if (relay->tunnels[shard] != NULL && tunnel_is_busy(relay->tunnels[shard])) {
                tunnel_fail(relay->tunnels[shard], "LOADING the server is shutting down");
            }
        }
        relay->must_close |= server->shared.directory == NULL;
        relay_step(relay);
        if (!list_empty(&relay->running)) { /* Its client does not read. */
            relay->must_close = true;
            relay_step(relay);
        }
    }
}

void proxy_forget_shards(struct shard_server *server)
{
    EACH_LINK (server, link) {
        if (link->process != 0) {
            link_close(link, NULL);
        }
    }
    proxy_stop(server);
    server->proxy->carriers[0].is_wanted = false;
}

/* ---- links ---- */

void proxy_send(struct link *link, const struct tunnel_message *message)
{
    tunnel_message_encode(message, link_begin_message(link));
    link_end_message(link);
}

const char *proxy_accept_link(struct link *link, const struct shard_hello *hello)
{
    struct shard_server *server = link->server;
    link->term = view_term(server->host.node);
    if (!guests_may_serve(link) || server->shared.obstacle != NULL ||
        !login_has_current_users(server->host.node)) {
        return proxy_not_leading;
    }
    LIST_EACH (struct link, other, &server->links, at) {
        if (other->process != hello->process || other->is_outbound || other->state != LINK_UP) {
            continue;
        }
        if (other->their_number > hello->link) {
            return proxy_not_leading;
        }
        link_close(other, NULL);
    }
    link->process = hello->process;
    link->their_number = hello->link;
    server->proxy->hosted_link_count++;
    return NULL;
}

void proxy_link_has_status(struct link *link)
{
    if (link->is_outbound) {
        link->led_ms = shard_now_ms(link->server);
        carrier_has_status(&link->server->proxy->carriers[link->shard]);
    }
}

int proxy_take_message(struct link *link, struct slice payload)
{
    struct tunnel_message message;
    if (link->process == 0 || tunnel_message_decode(payload, &message) != 0) {
        return KV_ERR_MALFORMED;
    }
    if (!link->is_outbound) {
        return guests_take_message(link, &message);
    }
    struct hash_node *node = hash_table_find(&link->server->proxy->tunnels, message.tunnel);
    return node == NULL ? 0 : tunnel_receive(CONTAINER_OF(node, struct tunnel, node), &message);
}

void proxy_link_lost(struct link *link)
{
    struct proxy *proxy = link->server->proxy;
    if (link->is_outbound) {
        carrier_lost(proxy, &proxy->carriers[link->shard]);
    } else {
        proxy->hosted_link_count--;
        guests_close(link);
    }
}

/* ---- connections ---- */

void proxy_reset(struct client_connection *connection)
{
    if (redis_of(connection)->relay != NULL) {
        relay_free(redis_of(connection)->relay);
    }
}

void proxy_closed(struct client_connection *connection)
{
    proxy_reset(connection);
    if (redis_of(connection)->guest != NULL) {
        guest_free(redis_of(connection)->guest);
    }
}
