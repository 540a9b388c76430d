/*
 * Keeps a link open to the leader of each shard that a client has used. It is not the link of
 * links.c, which may lead to any member, and which pauses while subscribers are slow.
 */
#include "shards/proxy/internal.h"

#include <stdio.h>

enum {
    REDIAL_MS = 10,
    OUTAGE_REDIAL_MS = 200,
    SETTLING_MS = 5000, /* A leader holds no reply that long. */
};

void carrier_lost(struct proxy *proxy, struct carrier *carrier)
{
    const uint64_t now_ms = shard_now_ms(proxy->server);
    if (carrier->is_ready) {
        carrier->lost_ms = now_ms;
    }
    const bool is_outage = now_ms >= carrier->lost_ms + proxy_patience_ms(proxy);
    carrier->retry_ms = now_ms + (is_outage ? OUTAGE_REDIAL_MS : REDIAL_MS);
    carrier->link = NULL;
    carrier->is_ready = false;
    LIST_EACH (struct tunnel, tunnel, &carrier->tunnels, of_carrier) {
        tunnel_lost(tunnel);
    }
}

void carrier_has_status(struct carrier *carrier)
{
    const uint64_t now_ms = shard_now_ms(carrier->link->server);
    if (!carrier->is_ready || now_ms >= carrier->settling_ms) {
        carrier->settled_index = carrier->is_ready ? carrier->settling_index : 0;
        carrier->settling_index = carrier->link->status.commit_index;
        carrier->settling_ms = now_ms + SETTLING_MS;
    }
    carrier->is_ready = true;
}

/* Connects to the shard's leader, and closes the link to a former leader. */
static void follow_leader(struct proxy *proxy, unsigned shard, uint64_t now_ms)
{
    struct carrier *carrier = &proxy->carriers[shard];
    carrier->retry_ms = now_ms + shard_heartbeat_ms(proxy->server) / 4;
    const struct shard_view view = shards_view(&proxy->server->shared, shard);
    if (view.status.leader == 0 || view.primary->id != view.status.leader) {
        carrier->retry_ms = now_ms + REDIAL_MS;
    } else if (carrier->link == NULL) {
        carrier->leader = view.status.leader;
        carrier->link = link_dial(proxy->server, shard, view.primary->address);
        carrier->link->process = proxy->process;
    } else if (carrier->leader != view.status.leader &&
               view.status.term > carrier->link->status.term) {
        link_close(carrier->link, NULL);
    }
}

static void send_waiting(struct carrier *carrier)
{
    while (!list_empty(&carrier->waiting) &&
           send_buffer_size(&carrier->link->out) <= LINK_BACKLOG_MAX) {
        tunnel_send(CONTAINER_OF(list_pop(&carrier->waiting), struct tunnel, waiting));
    }
}

static void fail_waiting(struct proxy *proxy, unsigned shard)
{
    struct carrier *carrier = &proxy->carriers[shard];
    char cause[160];
    (void)snprintf(cause, sizeof cause,
                   "CLUSTERDOWN this server cannot reach a leader of shard %u: %s", shard,
                   proxy->server->shared.has_old_server
                       ? "release 0.8 does not accept forwarded requests, so upgrade all servers"
                       : "see `kvapp client health`");
    LIST_EACH_SAFE (struct tunnel, tunnel, &carrier->waiting, waiting) {
        if (tunnel_is_busy(tunnel)) {
            tunnel_fail(tunnel, cause);
        }
    }
}

void carrier_step(struct proxy *proxy, unsigned shard)
{
    struct carrier *carrier = &proxy->carriers[shard];
    const uint64_t now_ms = shard_now_ms(proxy->server);
    if (!carrier->is_wanted && list_empty(&carrier->waiting)) {
        return;
    }
    if (!carrier->is_wanted) {
        carrier->is_wanted = true;
        carrier->lost_ms = now_ms;
    }
    if (now_ms >= carrier->retry_ms) {
        follow_leader(proxy, shard, now_ms);
    }
    if (carrier->is_ready) {
        send_waiting(carrier);
    } else if (now_ms >= carrier->lost_ms + proxy_patience_ms(proxy)) {
        fail_waiting(proxy, shard); /* So a shard that has long been down delays nobody. */
    } else {
        proxy_poll(proxy);
    }
}
