#include "node/etcd/outage.h"

#include "node/node.h"

enum { OUTAGE_MS_MIN = 1000, OUTAGE_ELECTIONS = 3 };

uint64_t outage_min_ms(const struct kvapp_node *node)
{
    const uint64_t elections_ms = OUTAGE_ELECTIONS * (uint64_t)node->config.timing.election_max_ms;
    return elections_ms > OUTAGE_MS_MIN ? elections_ms : OUTAGE_MS_MIN;
}

bool outage_step(struct outage *outage, const struct kvapp_node *node)
{
    const struct core *core = &node->core;
    if (core->leader == 0) {
        return false;
    }
    const uint64_t now_ms = shared_now_ms(&node->shared);
    outage->gap_ms = now_ms - outage->led_ms;
    const bool has_ended = outage->term == 0 || outage->gap_ms >= outage_min_ms(node);
    if (has_ended || outage->term != core->leader_term || core->role == RAFT_LEADER ||
        node->reads.fresh_ms == UINT64_MAX) {
        outage->steady_ms = now_ms;
    }
    outage->is_unhandled =
        has_ended || (outage->is_unhandled && now_ms < outage->steady_ms + outage_min_ms(node));
    outage->led_ms = now_ms;
    outage->term = core->leader_term;
    return has_ended;
}
