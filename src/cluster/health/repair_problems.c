#include "cluster/health/repair_problems.h"

#include "cluster/copied_directory.h"
#include "cluster/node.h"
#include "raft/repair.h"

#include <inttypes.h>

/* A repair may only end with the next election, and no leader ends its term for a learner. A
 * learner that follows a confirmed leader lacks nothing but a vote that it does not have anyway. */
void repair_problems_find(const struct kvapp_node *node, struct health *health)
{
    char sentence[HEALTH_SENTENCE_SIZE];
    const struct raft_member *self = node_member(&node->core, node->config.id);
    if (self != NULL && !self->voter && !self->voter_old && node->core.leader != 0 &&
        !repair_awaits_term(node->core.raft)) {
        return;
    }
    if (copied_directory_explain(node, sentence, sizeof sentence)) {
        health_add(health, HEALTH_REPAIRING, node->config.id, "%s", sentence);
    } else if (raft_is_repairing(node->core.raft)) {
        health_add(health, HEALTH_REPAIRING, node->config.id,
                   "node %" PRIu64
                   " lost its log and is recovering it from the other servers: meanwhile "
                   "it counts as down, so do not stop another server",
                   node->config.id);
    }
}
