/*
 * A leader transfers leadership automatically (Ongaro's thesis, 3.10) when it stops, so that
 * clients need not wait for an election timeout, and when a member with a higher priority could
 * lead. A witness is never chosen as a successor.
 *
 * A member is caught up when it has everything that was committed one heartbeat ago. Newer entries
 * may still be in flight.
 *
 * A stopping server tries each member once. A member that returns the leadership is probably
 * stopping too, and the two would otherwise pass it back and forth until they exit.
 *
 * After a transfer, a stopping server stays for LEAVE_MS. Followers that do not know the new leader
 * yet then learn immediately that their forwarded writes were not accepted.
 *
 * A priority does not influence elections, because waiting for a preferred server would cost
 * availability when it is needed most.
 */
#include "cluster/members/leadership_transfer.h"

#include "cluster/feature.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "raft/transfer.h"

#include <inttypes.h>

enum {
    /* how long a leader leads, besides LED_ELECTIONS, before it looks for a better one */
    LED_MS = 2000,
    LED_ELECTIONS = 4,    /* election timeouts that are added to LED_MS */
    RETRY_MS = 10 * 1000, /* between two transfers to a higher priority */
    LEAVE_MS = 100, /* how long a leader that stops stays after it has transferred leadership */
};

/* ---- what is known of a member ---- */

bool peer_is_reachable(const struct kvapp_node *node, uint64_t id)
{
    if (id == node->config.id) {
        return true;
    }
    struct peer_view peer;
    if (!shared_find_peer(&node->shared, id, &peer) || !peer.is_reached) {
        return false;
    }
    if (node->core.role != RAFT_LEADER) {
        return true; /* Followers do not send to each other, so silence means nothing. */
    }
    const uint64_t silence_us = 1000 * (uint64_t)node->config.timing.election_max_ms;
    return peer.is_connected && io_now_us(node->io) - peer.heard_us <= silence_us;
}

uint32_t peer_priority(const struct shared *shared, uint64_t id)
{
    struct peer_view peer;
    if (id == shared->config->id) {
        return shared->options->priority;
    }
    return shared_find_peer(shared, id, &peer) ? peer.priority : 0;
}

bool leadership_transfer_is_caught_up(const struct kvapp_node *node, uint64_t id)
{
    return id == node->config.id ||
           raft_match_index(node->core.raft, id) >= node->transfer->caught_up_index;
}

/* ---- the next leader ---- */

/* A follower that cannot search yet forwards its searches, but a leader would make them wait. */
static bool is_rebuilding(const struct kvapp_node *node, uint64_t id)
{
    return features_are_rebuilding(node, id);
}

static bool is_better(const struct kvapp_node *node, uint64_t id, uint64_t than)
{
    if (is_rebuilding(node, id) != is_rebuilding(node, than)) {
        return is_rebuilding(node, than);
    }
    uint32_t priority = peer_priority(&node->shared, id);
    uint32_t other = peer_priority(&node->shared, than);
    return priority > other || (priority == other && raft_match_index(node->core.raft, id) >
                                                         raft_match_index(node->core.raft, than));
}

static bool may_try(const struct leadership_transfer *transfer, uint64_t id)
{
    for (size_t i = 0; i < transfer->tried_count; i++) {
        if (transfer->tried[i] == id) {
            return false;
        }
    }
    return transfer->tried_count < MEMBERS_MAX;
}

bool leadership_could_pass_to(const struct kvapp_node *node, const struct raft_member *member)
{
    return member->voter && member->id != node->config.id && peer_is_reachable(node, member->id) &&
           !member_is_witness(node, member->id);
}

/* Returns the voter that should lead next: the one with the highest priority, then with the longest
 * log. Returns 0 if no other voter is ready. */
static uint64_t successor(const struct kvapp_node *node)
{
    const struct raft_membership *membership = newest_members(node);
    uint64_t best = 0;
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        if (leadership_could_pass_to(node, member) &&
            leadership_transfer_is_caught_up(node, member->id) &&
            may_try(node->transfer, member->id) &&
            (best == 0 || is_better(node, member->id, best))) {
            best = member->id;
        }
    }
    return best;
}

bool leadership_pass_to(struct kvapp_node *node, uint64_t to)
{
    int err = step_transfer(node, to);
    CHECK(err == 0 || err == KV_ERR_NOT_LEADER || err == KV_ERR_NO_MEMORY);
    return err != KV_ERR_NO_MEMORY;
}

bool leadership_may_pass(const struct kvapp_node *node)
{
    return node->core.role == RAFT_LEADER && node->shared.state == NODE_SERVING &&
           raft_transfer_target(node->core.raft) == 0;
}

void leadership_priority_step(struct kvapp_node *node)
{
    if (!leadership_may_pass(node)) {
        return;
    }
    const struct kvapp_timing *timing = &node->config.timing;
    uint64_t now_ms = shared_now_ms(&node->shared);
    uint64_t led_ms = LED_MS + LED_ELECTIONS * (uint64_t)timing->election_max_ms;
    if (now_ms - node->core.led_since_ms < led_ms || now_ms < node->transfer->retry_ms) {
        return;
    }
    node->transfer->retry_ms = now_ms + timing->heartbeat_ms;
    uint64_t to = successor(node);
    if (to != 0 && peer_priority(&node->shared, to) > node->options.priority &&
        !is_rebuilding(node, to)) {
        TRACE(&node->trace, TRACE_INFO,
              "transfers leadership to node %" PRIu64 ", whose priority is %" PRIu32
              ", not %" PRIu32,
              to, peer_priority(&node->shared, to), node->options.priority);
        node->transfer->retry_ms = now_ms + RETRY_MS;
        (void)leadership_pass_to(node, to);
    }
}

int leadership_transfer_to_any(struct kvapp_node *node)
{
    if (witness_voter_count(node) == 0) {
        return step_transfer(node, 0);
    }
    const struct raft_membership *membership = newest_members(node);
    uint64_t ids[MEMBERS_MAX] = {0};
    size_t count = 0;
    for (size_t i = 0; i < membership->count; i++) {
        if (leadership_could_pass_to(node, &membership->members[i])) {
            ids[count++] = membership->members[i].id;
        }
    }
    const uint64_t best = transfer_best_among(node->core.raft, ids, count);
    return best == 0 ? KV_ERR_INVALID : step_transfer(node, best);
}

/* ---- the stage ---- */

static void note_progress(struct kvapp_node *node)
{
    struct leadership_transfer *transfer = node->transfer;
    uint64_t now_ms = shared_now_ms(&node->shared);
    if (transfer->term != raft_term(node->core.raft)) {
        transfer->term = raft_term(node->core.raft);
        transfer->marked_ms = now_ms;
        /* A new leader may not know yet which of its entries are committed. */
        transfer->caught_up_index = raft_last_index(node->core.raft);
        transfer->mark_index = transfer->caught_up_index;
    }
    if (now_ms - transfer->marked_ms >= node->config.timing.heartbeat_ms) {
        transfer->marked_ms = now_ms;
        transfer->caught_up_index = transfer->mark_index;
        if (transfer->mark_index < node->core.commit_index) {
            transfer->mark_index = node->core.commit_index;
        }
    }
}

void leadership_transfer_step(struct kvapp_node *node)
{
    if (node->core.role != RAFT_LEADER) {
        return;
    }
    note_progress(node);
    node->transfer->leave_ms = shared_now_ms(&node->shared) + LEAVE_MS;
    if (node->shared.state == NODE_SERVING || raft_transfer_target(node->core.raft) != 0) {
        return;
    }
    uint64_t to = successor(node);
    if (to != 0 && leadership_pass_to(node, to)) {
        node->transfer->tried[node->transfer->tried_count++] = to;
    }
}

bool leadership_transfer_is_over(const struct kvapp_node *node)
{
    if (node->core.role == RAFT_LEADER) {
        /* If the leadership has just come back, no member counts as caught up yet. */
        const uint64_t led_ms = shared_now_ms(&node->shared) - node->core.led_since_ms;
        const bool is_back =
            node->transfer->tried_count > 0 && led_ms < node->config.timing.heartbeat_ms;
        return raft_transfer_target(node->core.raft) == 0 && successor(node) == 0 && !is_back;
    }
    /* Servers that do not know the new leader yet still forward writes here. While this server
     * runs, it rejects them, and they can go to the new leader. A closed connection would leave
     * their outcome unknown. */
    return node->transfer->tried_count == 0 ||
           (node->core.leader != 0 && shared_now_ms(&node->shared) >= node->transfer->leave_ms);
}

uint64_t leadership_transfer_wake_us(const struct kvapp_node *node)
{
    bool leaves = node->transfer->tried_count > 0 && node->core.role != RAFT_LEADER;
    return leaves && shared_now_ms(&node->shared) < node->transfer->leave_ms
               ? node->transfer->leave_ms * 1000
               : UINT64_MAX;
}
