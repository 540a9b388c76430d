/*
 * Check-quorum: a leader steps down when no quorum has replied for an election timeout, and also
 * when its disk does not complete its writes. Without this, leader stickiness could keep a cluster
 * without a working leader (thesis 6.2).
 *
 * A leader must not mistake its own pause for a lost quorum. On a busy machine the process may wait
 * for a CPU longer than an election timeout, while the replies wait in its sockets. Replies from
 * before the pause prove nothing either, because another leader may have been elected since. So the
 * leader starts a new heartbeat round and accepts no writes until a quorum has replied to it:
 *
 *     leads ──was paused for too long──► pause check ──a quorum replies──► leads
 *                                            └───────election timeout────► follower
 */
#include "raft/internal.h"

#include "base/assert.h"

#include <inttypes.h>

static bool leader_lost_quorum(const struct raft *raft, uint64_t now_ms)
{
    return now_ms - quorum_last_contact_ms(raft, now_ms) >= raft->config.election_max_ms;
}

bool check_quorum_leads_at(const struct raft *raft, uint64_t now_ms)
{
    return raft->role == RAFT_LEADER && !disk_is_stalled(raft, now_ms) &&
           (raft->pause_check.round != 0 || !leader_lost_quorum(raft, now_ms));
}

/* Whether no quorum replied only because this server itself was paused. */
static bool was_paused(const struct raft *raft)
{
    uint64_t lapse_ms = quorum_last_contact_ms(raft, raft->now_ms) + raft->config.election_max_ms;
    return raft->wake_ms < lapse_ms && raft->now_ms >= raft->wake_ms + raft->config.heartbeat_ms;
}

/* Asks a quorum whether this server still leads. The heartbeats at the end of this step carry the
 * round. */
static void start_pause_check(struct raft *raft)
{
    CHECK(raft->role == RAFT_LEADER);
    TRACE_EVENT(raft,
                "was paused for %" PRIu64
                " ms: accepts no writes until a quorum confirms that it still leads term %" PRIu64,
                raft->now_ms - raft->wake_ms, raft->term);
    read_index_next_round(raft);
    raft->pause_check = (struct pause_check){
        .round = raft->reads.round,
        .deadline_ms = raft->now_ms + raft->config.election_max_ms,
    };
    raft->heartbeat_due_ms = raft->now_ms;
}

void check_quorum_confirm(struct raft *raft)
{
    if (raft->pause_check.round != 0 && quorum_round(raft) >= raft->pause_check.round) {
        raft->pause_check = (struct pause_check){.round = 0};
        TRACE_STEP(raft, "still leads term %" PRIu64 ": a quorum has replied", raft->term);
    }
}

void check_quorum_step(struct raft *raft, const struct raft_event *event)
{
    if (raft->role != RAFT_LEADER) {
        return;
    }
    /* During a pause check only a tick decides, because the driver passes on all received replies
     * before it ticks. */
    const bool checks_pause = raft->pause_check.round != 0;
    const bool is_late = checks_pause
                             ? event_is_tick(event) && raft->now_ms >= raft->pause_check.deadline_ms
                             : leader_lost_quorum(raft, raft->now_ms);
    if (is_late && (checks_pause || !was_paused(raft))) {
        role_lose_quorum(raft);
    } else if (disk_is_stalled(raft, raft->now_ms)) {
        role_lose_disk(raft);
    } else if (is_late) {
        start_pause_check(raft);
    }
}
