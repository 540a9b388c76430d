/* Followers ask the leader which entries all followers have: WAIT of Redis's clients. The question
 * goes the way of a forwarded command. */
#include "peers/forward.h"

#include "node/node.h"
#include "peers/peers.h"
#include "protocol/peer/forward.h"

bool ask_for_replicas(const struct request *request)
{
    static const uint8_t question = FORWARD_REPLICAS;
    struct kvapp_node *node = request->caller->node;
    return forward_has_way(node) &&
           level_is_spoken_by(&node->shared, node->core.leader, LEVEL_REPLICAS) &&
           ask_server(request, node->core.leader, slice_of(&question, sizeof question));
}

void forward_tell_replicas(struct kvapp_node *node, uint64_t to, uint64_t tag)
{
    struct buf indexes = {0};
    const struct raft_membership *members = &raft_membership(node->core.raft)->membership;
    const bool leads = raft_role(node->core.raft) == RAFT_LEADER;
    struct send_buffer *out = peers_reply_buffer(node->peers, to);
    for (size_t i = 0; leads && i < members->count; i++) {
        if (members->members[i].id != node->config.id) {
            buf_put_u64(&indexes, raft_match_index(node->core.raft, members->members[i].id));
        }
    }
    const struct forward_response response = {
        .tag = tag,
        .reply = {.status = leads ? 0 : KV_ERR_NOT_LEADER, .data = buf_slice(&indexes)},
    };
    if (out != NULL) {
        forward_response_encode(&response, send_buffer_begin(out));
        send_buffer_end(out);
    } else {
        inbound_close(node->peers, to, PEER_MESSAGES); /* as for a forwarded command: forward.c */
    }
    buf_done(&indexes);
}
