/*
 * Every change of role or term (§5.1, §5.2, and thesis 9.6 for the pre-candidate).
 *
 *     from             to             function                because
 *
 *     (start)          follower       role_start              every server starts as one
 *     follower         pre-candidate  role_start_pre_vote     election timeout
 *     pre-candidate    candidate      role_start_election     a quorum would vote for it
 *     follower         candidate      role_start_election     the leader transfers leadership
 *     candidate        pre-candidate  role_start_pre_vote     election timeout without a winner
 *     candidate        leader         role_become_leader      a quorum voted for it
 *     every role       follower       role_adopt_term         a peer has a higher term
 *     every role       follower       role_follow             another server leads
 *     pre-candidate    follower       role_support_candidate  it votes for another server
 *     (pre-)candidate  follower       role_abandon_election   a snapshot replaced its log
 *     (pre-)candidate  follower       role_stay_follower      it may not start elections now
 *     leader           follower       role_lose_quorum        check-quorum
 *     leader           follower       role_lose_disk          its disk does not respond
 *     leader           follower       role_leave              it is not a voter any more
 *     leader           follower       role_step_down          the driver asked for it
 *
 * The term rises in two places: when a message has a higher one, and when a candidate starts an
 * election. Only these clear the vote, so a server votes at most once in each term.
 */
#include "raft/internal.h"

#include "base/assert.h"
#include "base/mutation.h"

#include <inttypes.h>

const char *raft_role_name(enum raft_role role)
{
    switch (role) {
    case RAFT_FOLLOWER:
        return "follower";
    case RAFT_PRE_CANDIDATE:
        return "pre-candidate";
    case RAFT_CANDIDATE:
        return "candidate";
    case RAFT_LEADER:
        return "leader";
    }
    return "unknown";
}

static void begin_term(struct raft *raft, uint64_t term, uint64_t vote)
{
    CHECK(term > raft->term);
    raft->term = term;
    raft->voted_for = vote;
    raft->leader = 0;
    raft->term_leader = 0;
    raft->verified = raft->commit_index;
    raft->ack = (struct pending_ack){.pending = false};
    raft->grant_pending = false;
    effects_store_vote(raft);
}

static void enter(struct raft *raft, enum raft_role role)
{
    if (raft->role == RAFT_LEADER) {
        read_index_drop(raft);
    }
    raft->role = role;
    raft->requests_pending = false;
    raft->transferred = false;
    raft->transfer = (struct transfer){.target = 0};
    raft->pause_check = (struct pause_check){.round = 0};
    for (size_t i = 0; i < raft->peer_count; i++) {
        raft->peers[i].granted = false;
    }
}

/* Blocks votes for an election timeout. A leader with a lease may rely on that, even if this server
 * has restarted since its promise (thesis 6.4.1). */
static void block_votes(struct raft *raft)
{
    raft->votes_blocked_until_ms = raft->now_ms + raft->config.election_min_ms;
}

void role_start(struct raft *raft)
{
    raft->role = RAFT_FOLLOWER;
    raft->verified = raft->commit_index;
    block_votes(raft);
    election_reset_timer(raft);
}

void role_adopt_term(struct raft *raft, uint64_t term, uint64_t from)
{
    if (MUTATION(no_step_down) && raft->role == RAFT_LEADER) {
        return;
    }
    if (raft->role == RAFT_FOLLOWER) {
        TRACE_STEP(raft, "server %" PRIu64 " is in term %" PRIu64 ", own term was %" PRIu64, from,
                   term, raft->term);
    } else {
        TRACE_EVENT(raft,
                    "%s -> follower: server %" PRIu64 " is in term %" PRIu64
                    ", own term was %" PRIu64,
                    raft_role_name(raft->role), from, term, raft->term);
    }
    bool led = raft->role == RAFT_LEADER;
    enter(raft, RAFT_FOLLOWER);
    begin_term(raft, term, 0);
    /* A follower keeps its election timer: a higher term alone is no sign of a leader. */
    if (led) {
        election_reset_timer(raft);
    }
}

void role_follow(struct raft *raft, uint64_t term, uint64_t leader)
{
    CHECK(term >= raft->term);
    CHECK(term > raft->term || raft->role != RAFT_LEADER);
    if (raft->role != RAFT_FOLLOWER) {
        TRACE_EVENT(raft, "%s -> follower: server %" PRIu64 " leads term %" PRIu64,
                    raft_role_name(raft->role), leader, term);
        enter(raft, RAFT_FOLLOWER);
    } else if (term > raft->term || raft->leader != leader) {
        TRACE_EVENT(raft, "follows leader %" PRIu64 " in term %" PRIu64, leader, term);
    }
    if (term > raft->term) {
        begin_term(raft, term, 0);
    }
    CHECK(raft->term_leader == 0 || raft->term_leader == leader);
    raft->leader = leader;
    raft->term_leader = leader;
    raft->last_contact_ms = raft->now_ms;
    block_votes(raft);
    election_reset_timer(raft);
}

void role_support_candidate(struct raft *raft, uint64_t candidate)
{
    CHECK(raft->role == RAFT_FOLLOWER || raft->role == RAFT_PRE_CANDIDATE);
    if (raft->role == RAFT_PRE_CANDIDATE) {
        TRACE_EVENT(raft,
                    "pre-candidate -> follower: votes for server %" PRIu64 " in term %" PRIu64,
                    candidate, raft->term);
        enter(raft, RAFT_FOLLOWER);
    }
    election_reset_timer(raft);
}

void role_abandon_election(struct raft *raft)
{
    CHECK(raft->role == RAFT_PRE_CANDIDATE || raft->role == RAFT_CANDIDATE);
    TRACE_EVENT(raft,
                "%s -> follower: a snapshot replaced the log that its vote requests described",
                raft_role_name(raft->role));
    enter(raft, RAFT_FOLLOWER);
    election_reset_timer(raft);
}

void role_start_pre_vote(struct raft *raft)
{
    CHECK(raft->role != RAFT_LEADER);
    if (raft->role == RAFT_PRE_CANDIDATE) {
        TRACE_STEP(raft, "still pre-candidate: no quorum replied in term %" PRIu64, raft->term);
    } else if (raft->role == RAFT_CANDIDATE) {
        TRACE_EVENT(raft,
                    "candidate -> pre-candidate: no server won the election of term %" PRIu64
                    " in time",
                    raft->term);
    } else if (raft->leader != 0) {
        TRACE_EVENT(raft,
                    "follower -> pre-candidate: leader %" PRIu64 " silent for %" PRIu64
                    " ms in term %" PRIu64,
                    raft->leader, raft->now_ms - raft->last_contact_ms, raft->term);
    } else {
        TRACE_EVENT(raft, "follower -> pre-candidate: no leader known in term %" PRIu64,
                    raft->term);
    }
    enter(raft, RAFT_PRE_CANDIDATE);
    raft->leader = 0;
    raft->ack.pending = false;
    raft->ack.heartbeat = false;
    election_reset_timer(raft);
    election_begin_pre_vote(raft);
}

void role_stay_follower(struct raft *raft, enum trace_level level, const char *why)
{
    CHECK(raft->role != RAFT_LEADER);
    if (raft->role != RAFT_FOLLOWER) {
        TRACE(raft->config.trace, level, "%s -> follower in term %" PRIu64 ", because %s",
              raft_role_name(raft->role), raft->term, why);
        enter(raft, RAFT_FOLLOWER);
    } else if (raft->leader != 0) {
        TRACE(raft->config.trace, level,
              "leader %" PRIu64 " silent for %" PRIu64 " ms in term %" PRIu64
              ": starts no election, because %s",
              raft->leader, raft->now_ms - raft->last_contact_ms, raft->term, why);
    }
    raft->leader = 0;
    raft->ack.pending = false;
    raft->ack.heartbeat = false;
    election_reset_timer(raft);
}

void role_start_election(struct raft *raft, bool transferred)
{
    CHECK(raft->role == (transferred ? RAFT_FOLLOWER : RAFT_PRE_CANDIDATE));
    TRACE_EVENT(raft,
                "%s -> candidate: starts an election for term %" PRIu64
                " with the log up to %" PRIu64 ":%" PRIu64 "%s",
                raft_role_name(raft->role), raft->term + 1, raft->log.last,
                log_terms_at(&raft->log, raft->log.last),
                transferred ? ", as its leader requested" : "");
    enter(raft, RAFT_CANDIDATE);
    raft->election_count++;
    raft->transferred = transferred;
    begin_term(raft, raft->term + 1, raft->config.id);
    raft->requests_pending = true;
    election_reset_timer(raft);
}

void role_become_leader(struct raft *raft)
{
    CHECK(raft->role == RAFT_CANDIDATE);
    CHECK(raft->voted_for == raft->config.id);
    TRACE_EVENT(raft, "candidate -> leader: elected in term %" PRIu64, raft->term);
    enter(raft, RAFT_LEADER);
    raft->leader = raft->config.id;
    raft->term_leader = raft->config.id;
    raft->membership_may_be_old = false;
    leader_start(raft);
}

static void step_down(struct raft *raft)
{
    CHECK(raft->role == RAFT_LEADER);
    enter(raft, RAFT_FOLLOWER);
    raft->leader = 0;
    election_reset_timer(raft);
}

void role_lose_quorum(struct raft *raft)
{
    TRACE_EVENT(raft, "leader -> follower: no quorum replied for %" PRIu64 " ms in term %" PRIu64,
                raft->now_ms - quorum_last_contact_ms(raft, raft->now_ms), raft->term);
    step_down(raft);
}

void role_lose_disk(struct raft *raft)
{
    const struct durable_waiting *oldest = durable_waiting(&raft->durable, 0);
    TRACE_EVENT(raft,
                "leader -> follower: the disk has not completed ticket %" PRIu64 " for %" PRIu64
                " ms, term %" PRIu64,
                oldest->ticket, raft->now_ms - oldest->requested_ms, raft->term);
    step_down(raft);
}

void role_leave(struct raft *raft)
{
    TRACE_EVENT(raft,
                "leader -> follower: is not a voter since membership %" PRIu64 ", in term %" PRIu64,
                memberships_newest(&raft->memberships)->index, raft->term);
    step_down(raft);
}

void role_step_down(struct raft *raft)
{
    TRACE_EVENT(raft, "leader -> follower: was asked to step down in term %" PRIu64, raft->term);
    step_down(raft);
}
