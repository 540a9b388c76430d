/*
 * Reasons for the design that commit_stall.h describes:
 *
 * A probe would fill the log of an idle cluster, and its small entry may fit where those of clients
 * do not. The cost of not probing is that an idle cluster learns of a stalled disk only with the
 * next write.
 */
#include "cluster/writes/commit_stall.h"

#include "base/fixed_text.h"
#include "base/mutation.h"
#include "cluster/disk/disk_full.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/writes/write_queue.h"

#include <inttypes.h>

enum { STALL_MS = 3000, STALL_ELECTIONS = 2, SENTENCE_SIZE = 512 };

static bool has_uncommitted(const struct kvapp_node *node)
{
    return node->core.commit_index < raft_last_index(node->core.raft);
}

static bool writes_wait(const struct kvapp_node *node)
{
    return has_uncommitted(node) ||
           (disk_full_pauses_log(node->disk_full) && write_queue_size(node->queue) > 0);
}

void commit_stall_step(struct kvapp_node *node)
{
    struct commit_stall *stall = node->commit_stall;
    const uint64_t now_ms = state_machine_request_ms(&node->machine);
    if (stall->commit_index != node->core.commit_index || !writes_wait(node) ||
        MUTATION(overlook_stall)) {
        if (stall->has_begun && node->core.role == RAFT_LEADER) {
            TRACE(&node->trace, TRACE_INFO, "writes are committed again after %" PRIu64 " ms",
                  now_ms - stall->since_ms);
        }
        stall->commit_index = node->core.commit_index;
        stall->since_ms = now_ms;
        stall->has_begun = false;
        return;
    }
    const uint64_t limit_ms =
        larger(STALL_MS, STALL_ELECTIONS * (uint64_t)node->config.timing.election_max_ms);
    if (node->core.role != RAFT_LEADER) {
        /* A stall may outlast a failover, but the next leader gets a third of the time. */
        stall->since_ms = larger(stall->since_ms, minus(now_ms, limit_ms / 3 * 2));
        stall->has_begun = false;
    } else if (!stall->has_begun && now_ms >= stall->since_ms + limit_ms) {
        char sentence[SENTENCE_SIZE];
        stall->has_begun = true;
        CHECK(commit_stall_explain(node, sentence, sizeof sentence));
        TRACE(&node->trace, TRACE_WARN, "%s", sentence);
    }
}

bool commit_stall_refuses(const struct kvapp_node *node)
{
    const struct commit_stall *stall = node->commit_stall;
    return node->core.role == RAFT_LEADER
               ? stall->has_begun && has_uncommitted(node)
               : stall->reporter == node->core.leader &&
                     shared_now_ms(&node->shared) < stall->reported_until_ms;
}

/* Returns why a voter has not stored the next entry. */
static const char *cause_of(const struct kvapp_node *node, uint64_t id)
{
    struct peer_view peer;
    if (disk_full_of_member(node, id) != PEER_DISK_HAS_SPACE) {
        return "has a full disk (free some space)";
    }
    if (id == node->config.id) {
        return "has a slow disk";
    }
    if (!member_takes_part(&node->shared, id)) {
        return "is not connected (start it)";
    }
    return shared_find_peer(&node->shared, id, &peer) && peer.has_transfer
               ? "is waiting for a snapshot"
               : "is not storing entries (check its disk and network)";
}

bool commit_stall_explain(const struct kvapp_node *node, char *text, size_t size)
{
    if (!node->commit_stall->has_begun) {
        return false;
    }
    const struct raft_membership *membership = newest_members(node);
    struct buf out = {0};
    const char *separator = ": ";
    buf_print(&out, "%s",
              has_uncommitted(node)
                  ? "writes are refused, because no majority is storing them"
                  : "writes wait, because the leader's disk is too slow, or needs its space for a "
                    "snapshot");
    for (size_t i = 0; i < membership->count && has_uncommitted(node); i++) {
        const struct raft_member *member = &membership->members[i];
        const uint64_t stored = member->id == node->config.id
                                    ? raft_durable_index(node->core.raft)
                                    : raft_match_index(node->core.raft, member->id);
        if ((member->voter || member->voter_old) && stored < raft_last_index(node->core.raft)) {
            buf_print(&out, "%snode %" PRIu64 " %s", separator, member->id,
                      cause_of(node, member->id));
            separator = ", and ";
        }
    }
    text_copy(text, size, buf_slice(&out));
    buf_done(&out);
    return true;
}
