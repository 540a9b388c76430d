/*
 * Leadership transfer (thesis 3.10). The leader accepts no more proposals, brings the target up to
 * date and commits what is in progress, since its clients would otherwise get no definite reply.
 * Then it sends TimeoutNow, and the target starts an election immediately. Its vote requests say
 * that the leader requested this, so leader stickiness does not refuse them.
 *
 *     requested ─► target lacks entries ─► match = commit = last ─► TimeoutNow ─► vote requests
 *                      └──── after an election timeout ───┴─► given up, accepts proposals again
 *
 * The leader has no lease during a transfer, because another server may be elected at any time.
 * After TimeoutNow it has none for the rest of the term, because the vote requests may arrive late.
 *
 * The target may have crashed, and may lose: the election is an ordinary one. A leader that must
 * step down does so immediately, and first sends TimeoutNow to a voter that has its complete log.
 */
#include "raft/transfer.h"

#include "base/assert.h"
#include "kvapp/err.h"
#include "raft/internal.h"

#include <inttypes.h>

static bool can_lead(const struct raft *raft, const struct peer *peer)
{
    return peer->voter && !peer_is_self(raft, peer);
}

/* A repairing server would not start an election, so it is never the target. */
static bool is_better(const struct raft *raft, const struct peer *peer, const struct peer *best)
{
    if (!can_lead(raft, peer) || peer->progress.repairing) {
        return false;
    }
    return best == NULL || peer->progress.match > best->progress.match ||
           (peer->progress.match == best->progress.match &&
            peer->progress.last_contact_ms > best->progress.last_contact_ms);
}

const struct peer *transfer_best_target(const struct raft *raft)
{
    const struct peer *best = NULL;
    for (size_t i = 0; i < raft->peer_count; i++) {
        if (is_better(raft, &raft->peers[i], best)) {
            best = &raft->peers[i];
        }
    }
    return best;
}

uint64_t transfer_best_among(const struct raft *raft, const uint64_t *ids, size_t count)
{
    const struct peer *best = NULL;
    for (size_t i = 0; i < raft->peer_count; i++) {
        for (size_t j = 0; j < count; j++) {
            if (raft->peers[i].id == ids[j] && is_better(raft, &raft->peers[i], best)) {
                best = &raft->peers[i];
            }
        }
    }
    return best == NULL ? 0 : best->id;
}

int transfer_check(const struct raft *raft, uint64_t to)
{
    bool possible = to == 0 && transfer_best_target(raft) != NULL;
    for (size_t i = 0; i < raft->peer_count; i++) {
        possible = possible || (raft->peers[i].id == to && can_lead(raft, &raft->peers[i]));
    }
    if (!possible) {
        return KV_ERR_INVALID;
    }
    return raft->transfer.target == 0 ? 0 : KV_ERR_BUSY;
}

void transfer_start(struct raft *raft, uint64_t to)
{
    CHECK(raft->role == RAFT_LEADER);
    raft->transfer = (struct transfer){
        .target = to == 0 ? transfer_best_target(raft)->id : to,
        .deadline_ms = raft->now_ms + raft->config.election_max_ms,
    };
    TRACE_EVENT(raft, "transfers leadership to %" PRIu64 " in term %" PRIu64, raft->transfer.target,
                raft->term);
}

void transfer_continue(struct raft *raft)
{
    struct transfer *transfer = &raft->transfer;
    if (transfer->target == 0) {
        return;
    }
    if (raft->now_ms >= transfer->deadline_ms) {
        TRACE_EVENT(raft, "still leader: the transfer to %" PRIu64 " in term %" PRIu64 " timed out",
                    transfer->target, raft->term);
        *transfer = (struct transfer){.target = 0};
        return;
    }
    const struct peer *peer = peer_find(raft, transfer->target);
    CHECK(peer != NULL && can_lead(raft, peer));
    if (!transfer->timeout_now_sent && peer->progress.match == raft->log.last &&
        raft->commit_index == raft->log.last) {
        transfer->timeout_now_sent = true;
        raft->reads.lease_over = true;
        (void)effects_message(raft, RAFT_TIMEOUT_NOW, peer->id);
    }
}

void transfer_before_step_down(struct raft *raft)
{
    const struct peer *peer = transfer_best_target(raft);
    if (peer != NULL && peer->progress.match == raft->log.last) {
        (void)effects_message(raft, RAFT_TIMEOUT_NOW, peer->id);
    }
}

void transfer_timeout_now(struct raft *raft, const struct raft_message *message)
{
    if (message->term < raft->term || raft->role != RAFT_FOLLOWER ||
        raft->leader != message->from || !self_may_start_election(raft) ||
        disk_is_stalled(raft, raft->now_ms)) {
        TRACE_STEP(raft,
                   "ignores TimeoutNow from %" PRIu64 " of term %" PRIu64 ", own term %" PRIu64,
                   message->from, message->term, raft->term);
        return;
    }
    role_start_election(raft, true);
}
