#include "node/known_members.h"

#include "node/node.h"

const struct raft_member *node_member(const struct core *core, uint64_t id)
{
    return raft_find_member(&raft_membership(core->raft)->membership, id);
}

bool member_is_witness(const struct kvapp_node *node, uint64_t id)
{
    struct peer_view peer;
    if (id == node->config.id) {
        return node->config.is_witness;
    }
    return shared_find_peer(&node->shared, id, &peer) && peer.is_witness;
}

size_t witness_voter_count(const struct kvapp_node *node)
{
    const struct raft_membership *membership = newest_members(node);
    size_t count = 0;
    for (size_t i = 0; i < membership->count; i++) {
        count += membership->members[i].voter && member_is_witness(node, membership->members[i].id);
    }
    return count;
}
