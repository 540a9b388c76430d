/*
 * Detects a leader that applies nothing although entries are committed: the disk does not return
 * them, the snapshot before them is still being loaded, or there is no memory for the next one. Its
 * log and heartbeats may continue, so clients would get no replies, and no other server could lead.
 * A slow entry is not a stall, because every other server would need as long. Nor is an entry that
 * is held on a majority, because the cluster then needs a stable leader to void it. A held leader
 * also stays while the members that could succeed it still need its snapshot.
 *
 *     nothing applied for limit_ms ─► transfers leadership
 *                                       └─ still leads after an election timeout ─► steps down
 *
 * The server may be elected again, because its log is as good as any other, and then the timer
 * restarts. A cluster of one server cannot transfer leadership.
 */
#include "cluster/known_members.h"
#include "cluster/members/leadership_transfer.h"
#include "cluster/node.h"
#include "cluster/quarantine/voiding.h"

#include <inttypes.h>

/* Only a leader sends snapshots, and a witness may have the only one past the held entry. */
static bool transfer_to_witness(struct kvapp_node *node)
{
    if (!quarantine_own_report(node).wants_snapshot) {
        return false;
    }
    const uint64_t id = voiding_testimony(node, quarantine_own_hold(node), 0).applied_by;
    return member_is_witness(node, id) && step_transfer(node, id) == 0;
}

static void transfer(struct kvapp_node *node)
{
    struct apply_stall *stall = &node->quarantine->stall;
    if (transfer_to_witness(node) || leadership_transfer_to_any(node) == 0) {
        stall->asked_ms = shared_now_ms(&node->shared);
        TRACE(&node->trace, TRACE_WARN,
              "entry %" PRIu64 " is committed, but nothing was applied for %" PRIu64
              " ms: this server transfers leadership to another server",
              stall->applied_index + 1, stall->asked_ms - stall->since_ms);
    }
}

/* Returns how long the leader may apply nothing. Without memory the time is shorter, because memory
 * seldom becomes free by itself. */
static uint64_t limit_ms(const struct kvapp_node *node)
{
    const uint64_t election_ms = node->config.timing.election_max_ms;
    const uint64_t usual_ms = node->quarantine->stall.limit_ms;
    return state_machine_lacks_memory(&node->machine) && election_ms < usual_ms ? election_ms
                                                                                : usual_ms;
}

static bool is_busy(const struct kvapp_node *node)
{
    return kv_is_suspended(node_kv(node)) && !state_machine_lacks_memory(&node->machine);
}

/* A change of leader would abort the transfer, and the next leader may send another snapshot. */
static bool prepares_successor(const struct kvapp_node *node)
{
    const uint64_t held = quarantine_own_hold(node);
    if (held == 0 || voiding_testimony(node, held, 0).applied_by != 0) {
        return false;
    }
    const struct raft_membership *members = newest_members(node);
    bool sends_snapshot = false;
    for (size_t i = 0; i < members->count; i++) {
        const uint64_t id = members->members[i].id;
        struct quarantine_report report;
        struct peer_view peer;
        if (!leadership_could_pass_to(node, &members->members[i]) ||
            (quarantine_find_report(node, id, &report) && report.held_index == held)) {
            continue;
        }
        if (leadership_transfer_is_caught_up(node, id)) {
            return false;
        }
        sends_snapshot |= shared_find_peer(&node->shared, id, &peer) && peer.has_transfer;
    }
    return sends_snapshot;
}

void apply_stall_check(struct kvapp_node *node)
{
    struct apply_stall *stall = &node->quarantine->stall;
    const uint64_t applied = kv_applied_index(node_kv(node));
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (node->core.role != RAFT_LEADER || applied >= node->core.commit_index ||
        applied != stall->applied_index || is_busy(node) || node->quarantine->blocks_cluster ||
        prepares_successor(node)) {
        stall->applied_index = applied;
        stall->since_ms = now_ms;
        stall->asked_ms = 0;
    } else if (stall->asked_ms == 0) {
        if (now_ms - stall->since_ms >= limit_ms(node)) {
            transfer(node);
        }
    } else if (now_ms - stall->asked_ms > node->config.timing.election_max_ms) {
        step_down(node);
    }
}
