#include "node/witness/witness.h"

#include "node/health/health.h"
#include "node/node.h"

#include <inttypes.h>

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

/* While a witness catches up, the entry that raises the level may still be on its way. */
bool witness_level_is_too_low(const struct kvapp_node *node)
{
    return level_of(newest_members(node)) < LEVEL_WITNESS && !node->level.founding &&
           raft_last_index(node->core.raft) > 0 &&
           (node->core.leader == 0 || health_is_caught_up(node));
}

/* A low level is no reason to exit: the entry that raises it may not have arrived yet. */
void witness_log_start(struct kvapp_node *node)
{
    TRACE(&node->trace, TRACE_INFO,
          "running as a witness at %s: this server votes and stores the log, but serves no clients",
          node->config.address);
    if (newest_members(node)->count == 1 && witness_voter_count(node) == 1) {
        TRACE(&node->trace, TRACE_WARN,
              "this witness is the only member, as after `kvapp recover`, so no server can serve "
              "clients or add members: restart it without --witness");
    }
    if (witness_level_is_too_low(node)) {
        TRACE(&node->trace, TRACE_WARN,
              "the cluster was last at feature level %" PRIu32
              ", and servers below level %d refuse a witness: upgrade all servers, and run `kvapp "
              "client upgrade finish`",
              level_of(newest_members(node)), LEVEL_WITNESS);
    }
}
