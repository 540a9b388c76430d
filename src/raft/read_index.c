/*
 * Linearizable reads without log entries: ReadIndex (thesis 6.4) and leases (thesis 6.4.1).
 *
 * A read must see every write that was acknowledged before the read arrived. The leader's commit
 * index covers those writes on two conditions. First, an entry of the leader's own term is
 * committed; until then the leader may not know everything that is committed. Second, there was no
 * newer leader when the read arrived. A heartbeat round confirms the second condition: a server
 * that replies was still in this term after the round started, so when a quorum has replied no
 * newer leader can have been elected before it started.
 *
 *     read ─► waiting ─► read round, index = commit index ─► a quorum replied ─► released
 *                └─ reads that arrive during a round wait for the next one
 *
 * Appends carry the number of the newest round. Heartbeats repeat it, in case a message was lost.
 *
 * Under load, rounds are hedged to save messages: a round goes only to the followers that made the
 * quorum for the previous one, and to the others if it has not ended after RAFT_HEDGE_MS. For
 * safety, that is the same as a delayed message.
 *
 * A follower that asks for the read index sends its term. If that is the leader's term, the request
 * proves what a reply to a round would: the follower was still in this term after the read arrived.
 * So it counts as such a reply, under the leader's membership: a learner adds nothing, and a joint
 * membership needs both majorities. With three voters, the leader and the follower are a quorum,
 * and no round is needed. The proof holds only for the reads of that request, which may have been
 * delayed.
 *
 * A lease confirms the same by the clock. A voter that replies to a round votes for no other server
 * for a promised time from when it received the round. So when a quorum has replied to a round that
 * the leader *sent* less than that time ago, there is no newer leader yet. With leases, every
 * heartbeat starts a round. When the leader tells a voter to start an election, its lease ends for
 * the rest of the term, because the other servers may grant those vote requests in spite of their
 * promises.
 */
#include "raft/internal.h"

#include "base/assert.h"
#include "base/mutation.h"

#include <inttypes.h>

enum {
    /*
     * Both clocks are rounded down to whole milliseconds, which makes an error of up to one each.
     */
    LEASE_ROUNDING_MS = 2,
    BUSY_MS = 2,      /* Only a round that starts so soon after the previous one is hedged. */
    RACE_ROUNDS = 32, /* One in so many goes to all followers, to find the fastest ones again. */
};

/* config.lease allows a voter's clock to run one and a half times as fast as the leader's. */
STATIC_CHECK(RAFT_LEASE_PERCENT * 3 < 100 * 2,
             "a lease ends before the promise, even on the slowest clock");

void lease_start(struct raft *raft)
{
    raft->reads.lease_over = false;
}

void read_index_next_round(struct raft *raft)
{
    struct reads *reads = &raft->reads;
    reads->round++;
    reads->sent_ms[reads->round % ROUNDS_KEPT] = raft->now_ms;
}

uint64_t lease_until(const struct raft *raft, uint64_t round, uint64_t promise_ms)
{
    const struct reads *reads = &raft->reads;
    uint64_t length_ms = promise_ms * RAFT_LEASE_PERCENT / 100;
    if (round == 0 || round + ROUNDS_KEPT <= reads->round || length_ms < LEASE_ROUNDING_MS) {
        return 0;
    }
    return reads->sent_ms[round % ROUNDS_KEPT] + length_ms - LEASE_ROUNDING_MS;
}

bool lease_holds(const struct raft *raft, uint64_t now_ms)
{
    CHECK(raft->role == RAFT_LEADER);
    return raft->config.lease && !raft->reads.lease_over && raft->transfer.target == 0 &&
           raft->commit_index >= raft->noop_index && now_ms < quorum_lease_until(raft);
}

/* A new commit index goes to all followers, because their reads may wait for it. */
static bool may_hedge(const struct raft *raft)
{
    const struct reads *reads = &raft->reads;
    return raft->config.hedges_reads && raft->now_ms < reads->busy_until_ms &&
           raft->commit_index == reads->round_index && reads->round % RACE_ROUNDS != 0;
}

/* Sends the round to the followers that have confirmed the previous one, or to the others. */
static void send_round(struct raft *raft, bool to_confirmers)
{
    for (size_t i = 0; i < raft->peer_count; i++) {
        struct peer *peer = &raft->peers[i];
        if (!peer_is_self(raft, peer) && peer->progress.has_confirmed == to_confirmers) {
            leader_send_heartbeat(raft, peer);
        }
    }
}

static bool start_round(struct raft *raft)
{
    struct reads *reads = &raft->reads;
    if (reads->tag_waiting == 0 || reads->round_tag != 0) {
        return false;
    }
    if (raft->commit_index < raft->noop_index && !MUTATION(read_before_noop)) {
        return false;
    }
    read_index_next_round(raft);
    const bool is_hedged = may_hedge(raft);
    reads->round_number = reads->round;
    reads->round_tag = reads->tag_waiting;
    reads->round_index = raft->commit_index;
    reads->tag_waiting = 0;
    TRACE_STEP(raft,
               "read round %" PRIu64 " starts in term %" PRIu64 ": reads up to tag %" PRIu64
               " at %" PRIu64,
               reads->round_number, raft->term, reads->round_tag, reads->round_index);
    if (is_hedged) {
        reads->hedge_ms = raft->now_ms + RAFT_HEDGE_MS;
        send_round(raft, true);
    } else {
        leader_send_heartbeats(raft);
    }
    return true;
}

static void end_round(struct raft *raft)
{
    struct reads *reads = &raft->reads;
    bool confirmed = quorum_round(raft) >= reads->round_number || MUTATION(read_without_round);
    if (reads->round_tag == 0 || !confirmed) {
        return;
    }
    CHECK(reads->round_index <= raft->commit_index);
    TRACE_STEP(raft,
               "read round %" PRIu64 " confirmed in term %" PRIu64 ": reads up to tag %" PRIu64
               " at %" PRIu64,
               reads->round_number, raft->term, reads->round_tag, reads->round_index);
    raft->effects->read_tag = reads->round_tag;
    raft->effects->read_index = reads->round_index;
    reads->round_tag = 0;
    reads->hedge_ms = 0;
    reads->busy_until_ms = raft->now_ms + BUSY_MS;
    for (size_t i = 0; i < raft->peer_count; i++) {
        struct progress *progress = &raft->peers[i].progress;
        progress->has_confirmed = progress->round >= reads->round_number;
    }
}

void read_index_timer(struct raft *raft)
{
    if (raft->reads.hedge_ms != 0 && raft->now_ms >= raft->reads.hedge_ms) {
        raft->reads.hedge_ms = 0;
        send_round(raft, false);
    }
}

void read_index_advance(struct raft *raft)
{
    CHECK(raft->role == RAFT_LEADER);
    end_round(raft);
    /* A single server is its own quorum, so the round ends at once. */
    if (start_round(raft)) {
        end_round(raft);
    }
}

void read_index_request(struct raft *raft, uint64_t tag)
{
    CHECK(raft->role == RAFT_LEADER);
    CHECK(tag > raft->reads.tag_last);
    raft->reads.tag_last = tag;
    raft->reads.tag_waiting = tag;
    if (raft->commit_index < raft->noop_index) {
        TRACE_STEP(raft, "read tag %" PRIu64 " waits for no-op %" PRIu64 " of term %" PRIu64, tag,
                   raft->noop_index, raft->term);
    }
    read_index_advance(raft);
}

void read_index_drop(struct raft *raft)
{
    raft->reads.tag_waiting = 0;
    raft->reads.round_tag = 0;
    raft->reads.hedge_ms = 0;
}

uint64_t raft_read_term(const struct raft *raft)
{
    return repair_is_pending(raft) ? 0 : raft->term;
}

uint64_t raft_follower_read_index(const struct raft *raft, uint64_t from, uint64_t term,
                                  uint64_t tag)
{
    if (raft->role != RAFT_LEADER ||
        (raft->commit_index < raft->noop_index && !MUTATION(read_before_noop)) ||
        (term != raft->term && !MUTATION(read_without_term))) {
        return 0;
    }
    /* Replies of other servers count only if their round started after the request arrived. */
    const bool has_round = tag != 0 && tag <= raft->reads.round_tag;
    const uint64_t round = has_round ? raft->reads.round_number : UINT64_MAX;
    return quorum_round_with(raft, from) >= round ? raft->commit_index : 0;
}
