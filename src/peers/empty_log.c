/*
 * Elections while this server's log is empty. Such a server is new, or its disk was wiped or is not
 * mounted. A quorum of such servers could elect a leader and so start a new, empty cluster while
 * another server has all the data. Therefore a server with an empty log does not campaign, and does
 * not vote for another server with an empty log, while it knows of a server that has data, or may
 * have:
 *
 *     a server with entries has connected, and was accepted      while it is connected
 *     a server with entries has connected, and was refused       until this process ends
 *     a member has refused this server                           until that member accepts it
 *     a member has not been heard from yet                       for some seconds after the start
 *
 * The server with data may have another cluster id: a restored or recovered cluster gets a new id,
 * and so does a directory that is created anew with a changed list of members. It may also be
 * missing in this server's list of members. Then this server knows it only from its hello.
 *
 * A candidate with entries gets this server's vote, whatever a server of another cluster says.
 * Otherwise that server could stop a healthy cluster. The exception is a server that may have lost
 * its own log: it votes for nobody. A leader always gets a reply.
 *
 * The wait for servers outside the list is short, because it delays the first start of every
 * cluster. So a new cluster does start if all listed servers are empty and those with data take
 * longer than HELLO_US to connect.
 */
#include "peers/peers.h"

#include "node/node.h"

#include "base/mutation.h"

#include <inttypes.h>

/* How long after its start this server waits to hear from other servers. */
enum {
    /* A server with data connects in this time, since it is longer than any back-off. */
    HELLO_US = 300 * 1000,
    /* A member that cannot be reached may be starting, too. */
    UNREACHABLE_US = 3 * 1000 * 1000,
    /* A member that is connected, but has not answered the handshake, may be loading a large state.
     * If it hangs, it must not keep a new cluster from its first leader for ever. */
    UNANSWERED_US = 10 * 1000 * 1000,
};

static bool has_served_for(const struct kvapp_node *node, uint64_t us)
{
    return io_now_us(node->io) - node->serving_us >= us;
}

/* ---- servers with data ---- */

/* Whether a member is connected, but has not accepted this server yet. */
static bool is_unanswered(const struct kvapp_node *node, const struct outbound *outbound)
{
    return outbound->state == OUTBOUND_HANDSHAKE ||
           (outbound->state != OUTBOUND_UP && inbound_is_connected(node->peers, outbound->id));
}

static bool has_connected_with_data(const struct kvapp_node *node)
{
    for (const struct list *at = node->peers->inbound.next; at != &node->peers->inbound;
         at = at->next) {
        const struct inbound *inbound = CONTAINER_OF(at, struct inbound, link);
        if (inbound->from != 0 && !inbound->closing && inbound->last_index > 0) {
            return true;
        }
    }
    return false;
}

/* Whether a server that refused this one may have data. If both were started with different lists
 * of members, each refuses the other one, and the hello of an empty server says that it is empty.
 */
static bool may_have_data(const struct kvapp_node *node, const struct outbound *outbound)
{
    const struct refusal *refusal =
        handshake_refusal(node, outbound->refusing_cluster, outbound->refusing_id);
    return outbound->id != 0 && outbound->refused != 0 && outbound->refused != KV_ERR_WRONG_SHARD &&
           (refusal == NULL || refusal->last_index > 0);
}

static void warn(struct kvapp_node *node, uint64_t id, uint64_t cluster_id, const char *address)
{
    const struct raft_member *self = node_member(&node->core, node->config.id);
    if (node->alarms.new_cluster_refused || self == NULL || !self->voter ||
        !has_served_for(node, HELLO_US)) {
        return;
    }
    node->alarms.new_cluster_refused = true;
    TRACE(&node->trace, TRACE_WARN,
          "this server's log is empty, but node %" PRIu64 " of cluster %016" PRIx64
          " at %s has data, so this server will not create a new cluster. If its disk is not "
          "mounted, stop this server, mount the disk and restart. To create a new cluster anyway, "
          "stop that node first, then restart this server",
          id, cluster_id, address);
}

/* Whether a server that was refused, or has refused this one, has data or may have. */
static bool knows_of_data(struct kvapp_node *node)
{
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        const struct refusal *refusal = &node->peers->refusals[i];
        if (refusal->from != 0 && refusal->last_index > 0) {
            warn(node, refusal->from, refusal->cluster_id, refusal->address);
            return true;
        }
    }
    for (size_t i = 0; i < node->peers->outbound_count; i++) {
        const struct outbound *outbound = &node->peers->outbounds[i];
        if (may_have_data(node, outbound)) {
            warn(node, outbound->refusing_id, outbound->refusing_cluster, outbound->address);
            return true;
        }
    }
    return false;
}

/* ---- servers that this one has not heard from ---- */

static uint64_t wait_us(const struct kvapp_node *node, const struct outbound *outbound)
{
    if (outbound->id == 0 ||
        (outbound->state == OUTBOUND_UP && inbound_is_connected(node->peers, outbound->id))) {
        return HELLO_US;
    }
    return is_unanswered(node, outbound) ? UNANSWERED_US : UNREACHABLE_US;
}

static bool has_waited_for_all(const struct kvapp_node *node)
{
    bool has_waited = has_served_for(node, HELLO_US);
    for (size_t i = 0; i < node->peers->outbound_count; i++) {
        has_waited = has_waited && has_served_for(node, wait_us(node, &node->peers->outbounds[i]));
    }
    return has_waited;
}

/* ---- elections ---- */

bool empty_log_abstains(struct kvapp_node *node)
{
    if (raft_last_index(node->core.raft) != 0 || MUTATION(begin_anew)) {
        return false;
    }
    return knows_of_data(node) || has_connected_with_data(node) || !has_waited_for_all(node);
}

/* Whether a member knows this server with another data directory, or may be about to say so.
 * Entries that were acknowledged from that directory are lost here, so a vote could elect a leader
 * without them. */
static bool may_be_wiped(const struct kvapp_node *node)
{
    bool is_new = !has_served_for(node, UNANSWERED_US);
    for (size_t i = 0; i < node->peers->outbound_count; i++) {
        const struct outbound *outbound = &node->peers->outbounds[i];
        bool is_other_directory = outbound->refused == KV_ERR_FOREIGN &&
                                  outbound->refusing_id == outbound->id &&
                                  outbound->refusing_cluster == node->cluster_id;
        if (outbound->id != 0 &&
            (is_other_directory || (is_new && is_unanswered(node, outbound)))) {
            return true;
        }
    }
    return false;
}

bool empty_log_ignores(struct kvapp_node *node, const struct raft_message *message)
{
    bool is_request = message->type == RAFT_VOTE_REQUEST;
    if ((!is_request && message->type != RAFT_VOTE_RESPONSE) ||
        raft_last_index(node->core.raft) != 0) {
        return false;
    }
    bool is_for_data = is_request && message->vote_request.last_index > 0;
    return is_for_data ? may_be_wiped(node) : empty_log_abstains(node);
}
