/* A client's permission to found a cluster: cluster/founding.h. */
#include "cluster/node.h"

STATIC_CHECK((int)FOUNDING_SENTENCE_SIZE >= (int)HEALTH_SENTENCE_SIZE, "it has room for a finding");

/* Whether this server has durable entries, so that its cluster needs no further permission. */
static bool has_log(const struct kvapp_node *node)
{
    const struct core *core = &node->core;
    return core->raft != NULL && (core->recovered_index > 0 || raft_is_repairing(core->raft) ||
                                  (core->commit_index > 0 && !founding_is_unfinished(node)));
}

struct found_response submit_found(struct kvapp_node *node, uint64_t cluster_id,
                                   const char *refusal)
{
    struct founding *founding = &node->founding;
    struct found_response response = {.state = FOUND_REFUSED};
    const bool has_raft = node->core.raft != NULL;
    if (has_raft && other_cluster_refuses_clients(node)) {
        CHECK(other_cluster_explain(node, founding->waiting));
        response.text = slice_of_string(founding->waiting);
    } else if (has_log(node) || node->options.await_split || node->config.join[0] != '\0') {
        response.state = FOUND_DONE;
    } else if (refusal != NULL) {
        response.text = slice_of_string(refusal);
    } else {
        founding->is_asked = true;
        founding->permitted_id = cluster_id != 0 ? cluster_id : founding->permitted_id;
        node->shared.more_work = true;
        response.state = node->cluster_id != 0 ? FOUND_PREPARED : FOUND_EMPTY;
        response.cluster_id = node->cluster_id;
        response.text = slice_of_string(has_raft ? "" : founding->waiting);
    }
    return response;
}
