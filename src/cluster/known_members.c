#include "cluster/known_members.h"

#include "cluster/node.h"

enum {
    MARK_MS = 2000,
    MARK_ELECTIONS = 2, /* election timeouts that are added to MARK_MS */
    SETTLE_MS = 2000,
};

void commit_marks_step(struct kvapp_node *node)
{
    struct commit_marks *marks = node->commit_marks;
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (now_ms >= marks->next_ms) {
        marks->next_ms = now_ms + MARK_MS + MARK_ELECTIONS * node->config.timing.election_max_ms;
        marks->overdue_index = marks->index;
        marks->index = node->core.commit_index;
    }
}

const struct raft_member *node_member(const struct core *core, uint64_t id)
{
    return raft_find_member(&raft_membership(core->raft)->membership, id);
}

bool member_is_reached(const struct shared *shared, uint64_t id)
{
    struct peer_view peer;
    return shared_find_peer(shared, id, &peer) && peer.is_reached;
}

bool member_takes_part(const struct shared *shared, uint64_t id)
{
    struct peer_view peer;
    return shared_find_peer(shared, id, &peer) && peer.is_reached && peer.is_connected;
}

/* A new leader first has to hear from its followers how much they have stored. */
bool member_is_behind(const struct kvapp_node *node, uint64_t match)
{
    return match < node->commit_marks->overdue_index &&
           shared_now_ms(&node->shared) >= node->core.led_since_ms + SETTLE_MS;
}

bool member_is_witness(const struct kvapp_node *node, uint64_t id)
{
    struct peer_view peer;
    if (id == node->config.id) {
        return node->config.is_witness;
    }
    if (shared_find_peer(&node->shared, id, &peer) && peer.level != 0) {
        return peer.is_witness;
    }
    const struct raft_member *member =
        node->core.raft == NULL ? NULL : node_member(&node->core, id);
    return member != NULL && member->witness;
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
