/*
 * The first start of a new server with --join. It asks a member for the cluster's id and creates
 * its data directory for that cluster. It knows no members yet, so it neither votes nor campaigns
 * until it is added to the cluster and a leader sends it the log.
 *
 *     empty directory ──► cluster id from a member ──► data directory ──► wait for a leader
 *
 * All members connect to a server that was added. So if the member of --join is down, the id comes
 * from the handshake of any other one.
 */
#include "cluster/peers/peers.h"

#include "cluster/members/other_cluster.h"
#include "cluster/node.h"
#include "cluster/tls.h"

#include <inttypes.h>

enum { PATIENCE_US = 2 * 1000 * 1000 }; /* with the --join server */

void join_start(struct kvapp_node *node, void (*on_joined)(struct kvapp_node *node))
{
    node->peers->on_joined = on_joined;
    if (strcmp(node->config.join, node->config.address) == 0) {
        shared_stop(&node->shared, KV_ERR_INVALID,
                    "%s is this new server's own address: --join needs the address of a member",
                    node->config.join);
        return;
    }
    TRACE(&node->trace, TRACE_INFO, "asking the server at %s which cluster to join",
          node->config.join);
    node->peers->join_began_us = larger(io_now_us(node->io), 1);
    outbound_init(&node->peers->join, node, 0, node->config.join, PEER_JOIN);
    outbound_connect(&node->peers->join);
}

void join_verify(struct kvapp_node *node)
{
    if (node->config.join[0] != '\0' && other_cluster_ignores_options(node)) {
        outbound_init(&node->peers->join, node, 0, node->config.join, PEER_JOIN);
        outbound_connect(&node->peers->join);
    }
}

static void join(struct kvapp_node *node, uint64_t cluster_id)
{
    node->cluster_id = cluster_id;
    node->peers->join_began_us = 0;
    outbound_give_up(&node->peers->join, NULL);
    node->peers->on_joined(node);
}

void join_greeted(struct inbound *inbound, const struct peer_hello *hello)
{
    struct kvapp_node *node = inbound->node;
    const uint64_t began_us = node->peers->join_began_us;
    if (began_us == 0 || io_now_us(node->io) < began_us + PATIENCE_US ||
        node->shared.state != NODE_STARTING || hello->purpose != PEER_MESSAGES ||
        hello->to != node->config.id || hello->cluster_id == 0 ||
        (node->tls->mode == KVAPP_TLS_REQUIRE && !io_tls_is_on(inbound->stream))) {
        return;
    }
    TRACE(&node->trace, TRACE_INFO,
          "the server at %s does not reply: joining cluster %016" PRIx64 " of node %" PRIu64
          ", which has connected to this server",
          node->config.join, hello->cluster_id, hello->from);
    join(node, hello->cluster_id);
}

void join_welcomed(struct kvapp_node *node, const struct peer_welcome *welcome)
{
    if (node->peers->admission.is_asking) {
        admission_welcomed(node, welcome);
        return;
    }
    if (welcome->cluster_id == 0) {
        outbound_close(&node->peers->join,
                       "it has no data yet, and is itself waiting for other servers");
        return;
    }
    if (node->core.raft != NULL) { /* The answer for join_verify. */
        if (welcome->cluster_id != node->cluster_id) {
            other_cluster_note_server(node, welcome->cluster_id, node->config.join);
        }
        outbound_give_up(&node->peers->join, NULL);
        return;
    }
    TRACE(&node->trace, TRACE_INFO,
          "joining cluster %016" PRIx64 " of node %" PRIu64
          " at %s; if this server is not a member yet, add it with `kvapp client --cluster %s "
          "member add %" PRIu64 "=%s`%s",
          welcome->cluster_id, welcome->id, node->config.join, node->config.join, node->config.id,
          node->config.address,
          own_shard_option(node) == 0 ? "" : ", unless it is a new server of `shard split`");
    join(node, welcome->cluster_id);
}
