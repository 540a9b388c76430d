/* Implements Redis WAIT on a follower, which asks the leader how far each follower has replicated.
 * The request travels like a forwarded command. */
#include "cluster/peers/forward.h"

#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "wire/peer_frames/forward.h"

bool ask_for_replicas(const struct request *request)
{
    static const uint8_t question = FORWARD_REPLICAS;
    struct kvapp_node *node = request->caller->node;
    return forward_has_way(node) &&
           ask_server(request, node->core.leader, slice_of(&question, sizeof question));
}

void forward_tell_replicas(struct kvapp_node *node, uint64_t to, uint64_t tag)
{
    struct buf indexes = {0};
    const struct raft_membership *members = newest_members(node);
    const bool leads = view_is_leader(node);
    for (size_t i = 0; leads && i < members->count; i++) {
        if (members->members[i].id != node->config.id) {
            buf_put_u64(&indexes, raft_match_index(node->core.raft, members->members[i].id));
        }
    }
    const struct request asked = {.id = tag, .context = to};
    const struct result result = {
        .reply = {.status = leads ? 0 : KV_ERR_NOT_LEADER, .data = buf_slice(&indexes)}};
    forward_respond(&node->peers->forwards.caller, &asked, &result);
    buf_done(&indexes);
}
