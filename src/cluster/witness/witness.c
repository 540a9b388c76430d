#include "cluster/witness/witness.h"

#include "base/mutation.h"
#include "cluster/node.h"

void witness_log_start(struct kvapp_node *node)
{
    TRACE(&node->trace, TRACE_INFO,
          "running as a witness at %s: this server votes and stores the log, but serves no clients",
          node->config.address);
}

/* It tries the data members in turn, since one may be unable to campaign. A held member first gets
 * the snapshot that it needs. */
void witness_hand_over_step(struct kvapp_node *node)
{
    if (!leadership_may_pass(node)) {
        return;
    }
    const struct raft *raft = node->core.raft;
    const struct raft_membership *membership = newest_members(node);
    for (size_t i = 0; i < membership->count && !MUTATION(witness_keeps_leading); i++) {
        const size_t at = (node->witness.next_position + i) % membership->count;
        const struct raft_member *member = &membership->members[at];
        if (leadership_could_pass_to(node, member) &&
            !quarantine_has_snapshot_for(node, member->id) &&
            raft_match_index(raft, member->id) == raft_last_index(raft)) {
            node->witness.next_position = at + 1;
            (void)leadership_pass_to(node, member->id);
            return;
        }
    }
}
