/*
 * Leader election (§5.2, §5.4.1) with pre-votes (thesis 9.6).
 *
 *     election timeout ─► pre-vote requests ─► a quorum would vote for it
 *                                                     ▼
 *     leader ◄─ a quorum voted ◄─ vote requests ◄─ new term with a durable vote for itself
 *
 * A server votes at most once in a term, and only for a candidate whose log is at least as complete
 * as its own (§5.4.1). A vote is sent only once it is durable. A candidate's vote requests wait
 * likewise, because they reveal its vote for itself. Refusals promise nothing and are sent
 * immediately.
 *
 * Leader stickiness (thesis 4.2.3): a server that heard from its leader within the shortest
 * election timeout neither votes nor adopts a candidate's term. A server that missed some
 * heartbeats, returns from a partition or was removed therefore cannot depose a leader that is in
 * contact with a quorum. The exception is an election that the leader itself requested (leadership
 * transfer). A refused pre-vote carries the term of the server that refuses, so that a server with
 * an old term, whose vote may be needed, catches up.
 *
 * With leases, stickiness is a promise on which the leader relies (thesis 6.4.1). The server keeps
 * it even when it sees a higher term, and after a restart, when it does not know whether it had a
 * leader.
 *
 * A server that lost its log does not take part in elections until it is repaired (repair.c).
 */
#include "raft/internal.h"

#include "base/assert.h"
#include "base/mutation.h"

#include <inttypes.h>

void election_reset_timer(struct raft *raft)
{
    raft->election_due_ms = raft->now_ms + prng_between(&raft->prng, raft->config.election_min_ms,
                                                        raft->config.election_max_ms);
}

/* Whether every voter has granted its vote. */
static bool all_voted(const struct raft *raft)
{
    for (size_t i = 0; i < raft->peer_count; i++) {
        if (raft->peers[i].voter && !raft->peers[i].granted) {
            return false;
        }
    }
    return true;
}

/* Takes the next step once a quorum has voted. In a cluster of one server, its own (pre-)vote is
 * already a quorum. */
static void count_votes(struct raft *raft)
{
    const bool needs_all = raft->config.first_leader_needs_all && raft->log.last == 0;
    if (!quorum_voted(raft) || (needs_all && !all_voted(raft))) {
        return;
    }
    if (raft->role == RAFT_PRE_CANDIDATE) {
        role_start_election(raft, false);
    } else if (raft->role == RAFT_CANDIDATE) {
        role_become_leader(raft);
    }
}

static void grant_own_vote(struct raft *raft)
{
    struct peer *self = peer_find(raft, raft->config.id);
    if (self != NULL) { /* A removed server has no vote. */
        self->granted = true;
    }
}

static void send_requests(struct raft *raft, bool pre)
{
    for (size_t i = 0; i < raft->peer_count; i++) {
        if (peer_is_self(raft, &raft->peers[i])) {
            continue;
        }
        struct raft_message *message = effects_message(raft, RAFT_VOTE_REQUEST, raft->peers[i].id);
        message->term = raft->term + (pre ? 1 : 0);
        message->vote_request = (struct raft_vote_request){
            .pre = pre,
            .transfer = raft->transferred,
            .last_index = raft->log.last,
            .last_term = log_terms_at(&raft->log, raft->log.last),
        };
    }
}

void election_timer(struct raft *raft, bool abstains)
{
    CHECK(raft->role != RAFT_LEADER);
    if (raft->now_ms < raft->election_due_ms) {
        return;
    }
    if (!self_may_start_election(raft)) {
        role_stay_follower(raft, TRACE_INFO,
                           repair_is_pending(raft) ? "it lost its log" : "it is not a voter");
        return;
    }
    if (abstains) {
        /* Only the caller knows the cause, and whether an operator needs to hear of it. */
        role_stay_follower(raft, TRACE_DEBUG, "it abstains for now");
        return;
    }
    if (disk_is_stalled(raft, raft->now_ms)) {
        /* It could not make its vote durable, and as leader it would soon step down again. */
        role_stay_follower(raft, TRACE_DEBUG, "its disk is stalled");
        return;
    }
    role_start_pre_vote(raft);
}

void election_begin_pre_vote(struct raft *raft)
{
    CHECK(raft->role == RAFT_PRE_CANDIDATE);
    grant_own_vote(raft);
    send_requests(raft, true);
    count_votes(raft);
}

static bool log_is_as_complete(const struct raft *raft, const struct raft_vote_request *request)
{
    uint64_t last_term = log_terms_at(&raft->log, raft->log.last);
    if (MUTATION(skip_log_check)) {
        return true;
    }
    if (request->last_term != last_term) {
        return request->last_term > last_term;
    }
    return request->last_index >= raft->log.last;
}

static bool heard_leader_recently(const struct raft *raft)
{
    if (raft->role == RAFT_LEADER) {
        return true;
    }
    if (raft->config.lease && raft->now_ms < raft->votes_blocked_until_ms) {
        return true;
    }
    return raft->leader != 0 && raft->now_ms - raft->last_contact_ms < raft->config.election_min_ms;
}

/* Returns why this server does not vote. With leases, a server without a leader may still have
 * promised not to vote, also before a restart. */
static const char *stickiness_reason(const struct raft *raft)
{
    return raft->leader != 0 ? "this server has a leader" : "this server may have made a promise";
}

static void respond(struct raft *raft, uint64_t to, uint64_t term, bool pre, bool granted)
{
    struct raft_message *message = effects_message(raft, RAFT_VOTE_RESPONSE, to);
    message->term = term;
    message->vote_response = (struct raft_vote_response){.pre = pre, .granted = granted};
}

/*
 * Replies whether this server would vote for the candidate. That is no promise and changes nothing.
 */
static void pre_vote_request(struct raft *raft, const struct raft_message *message)
{
    const char *refusal = NULL;
    if (heard_leader_recently(raft)) {
        refusal = stickiness_reason(raft);
    } else if (message->term < raft->term) {
        refusal = "the term is old";
    } else if (message->term == raft->term &&
               (raft->term_leader != 0 ||
                (raft->voted_for != 0 && raft->voted_for != message->from))) {
        refusal = "this server voted in that term or knows its leader";
    } else if (repair_is_pending(raft)) {
        refusal = "this server lost its log";
    } else if (!log_is_as_complete(raft, &message->vote_request)) {
        refusal = "this server has a more complete log";
    }
    if (refusal != NULL) {
        TRACE_STEP(raft,
                   "refuses a pre-vote to %" PRIu64 " for term %" PRIu64 ": %s, own term %" PRIu64,
                   message->from, message->term, refusal, raft->term);
        if (raft->term > 0) { /* A message needs a term, and a new server has none to report. */
            respond(raft, message->from, raft->term, true, false);
        }
        return;
    }
    TRACE_STEP(raft, "would vote for %" PRIu64 " in term %" PRIu64, message->from, message->term);
    respond(raft, message->from, message->term, true, true);
}

void election_vote_request(struct raft *raft, const struct raft_message *message)
{
    if (message->vote_request.pre) {
        pre_vote_request(raft, message);
        return;
    }
    if (heard_leader_recently(raft) && !message->vote_request.transfer) {
        TRACE_STEP(raft,
                   "ignores the vote request from %" PRIu64 " in term %" PRIu64
                   ": %s, own term %" PRIu64,
                   message->from, message->term, stickiness_reason(raft), raft->term);
        return;
    }
    if (message->term > raft->term) {
        role_adopt_term(raft, message->term, message->from);
    }
    if (MUTATION(reset_vote_in_term) && raft->role == RAFT_FOLLOWER) {
        raft->voted_for = 0;
    }
    const char *refusal = NULL;
    if (message->term < raft->term) {
        refusal = "the term is old";
    } else if (repair_is_pending(raft)) {
        refusal = "this server lost its log";
    } else if (raft->voted_for != 0 && raft->voted_for != message->from) {
        refusal = "this server voted for another candidate";
    } else if (!log_is_as_complete(raft, &message->vote_request)) {
        refusal = "this server has a more complete log";
    }
    if (refusal != NULL) {
        TRACE_STEP(raft,
                   "refuses its vote to %" PRIu64 " in term %" PRIu64 ": %s, own term %" PRIu64,
                   message->from, message->term, refusal, raft->term);
        respond(raft, message->from, raft->term, false, false);
        return;
    }
    role_support_candidate(raft, message->from);
    if (raft->voted_for == 0) {
        TRACE_STEP(raft, "votes for %" PRIu64 " in term %" PRIu64, message->from, raft->term);
        raft->voted_for = message->from;
        effects_store_vote(raft);
    }
    raft->grant_pending = true;
    election_stored(raft);
}

void election_vote_response(struct raft *raft, const struct raft_message *message)
{
    const struct raft_vote_response *response = &message->vote_response;
    struct peer *peer = peer_find(raft, message->from);
    if (peer == NULL) {
        return;
    }
    bool pre_granted = response->pre && response->granted;
    if (message->term > raft->term && !pre_granted) {
        role_adopt_term(raft, message->term, message->from);
        return;
    }
    enum raft_role asked_as = response->pre ? RAFT_PRE_CANDIDATE : RAFT_CANDIDATE;
    uint64_t asked_term = raft->term + (response->pre ? 1 : 0);
    if (raft->role != asked_as || raft->requests_pending) {
        return;
    }
    if (!response->granted) {
        TRACE_STEP(raft, "%s refused by %" PRIu64 " in term %" PRIu64,
                   response->pre ? "pre-vote" : "vote", message->from, message->term);
        return;
    }
    if (message->term != asked_term) {
        return;
    }
    TRACE_STEP(raft, "%s granted by %" PRIu64 " for term %" PRIu64,
               response->pre ? "pre-vote" : "vote", message->from, message->term);
    peer->granted = true;
    count_votes(raft);
}

void election_stored(struct raft *raft)
{
    if (!term_is_durable(raft) && !MUTATION(vote_without_sync)) {
        return;
    }
    if (raft->grant_pending) {
        CHECK(raft->role == RAFT_FOLLOWER || raft->role == RAFT_PRE_CANDIDATE);
        raft->grant_pending = false;
        respond(raft, raft->voted_for, raft->term, false, true);
    }
    if (raft->requests_pending) {
        CHECK(raft->role == RAFT_CANDIDATE);
        raft->requests_pending = false;
        grant_own_vote(raft);
        send_requests(raft, false);
        count_votes(raft);
    }
}
