/*
 * Checks the invariants of a single core: those of its current state, and those that relate it to
 * the state at the last check. The tests check cluster-wide invariants, such as one leader per term
 * and identical committed logs.
 */
#include "raft/internal.h"

#include "base/assert.h"

static void check_log(const struct raft *raft)
{
    const struct log_terms *log = &raft->log;
    CHECK((log->base.index == 0) == (log->base.term == 0));
    CHECK((log->count == 0) == (log->last == log->base.index));
    for (size_t i = 0; i < log->count; i++) {
        CHECK(log->runs[i].term > 0);
        CHECK(log->runs[i].first <= log->last);
        if (i == 0) {
            CHECK(log->runs[i].first == log->base.index + 1);
            CHECK(log->runs[i].term >= log->base.term);
        } else {
            CHECK(log->runs[i].first > log->runs[i - 1].first);
            CHECK(log->runs[i].term > log->runs[i - 1].term);
        }
    }
    CHECK(log_terms_at(log, log->last) <= raft->term);
    CHECK(raft->commit_index <= log->last);
    /* The snapshot covers all compacted entries and holds only committed ones. */
    CHECK(log->base.index <= raft->snapshot.index);
    CHECK(raft->snapshot.index <= raft->commit_index);
    CHECK(log_terms_at(log, raft->snapshot.index) == raft->snapshot.term);
}

static void check_durable(const struct raft *raft)
{
    const struct durable *durable = &raft->durable;
    CHECK(durable->index <= raft->log.last);
    CHECK(durable->ticket_stored <= durable->ticket_newest);
    CHECK(durable->ticket_vote <= durable->ticket_newest);
    uint64_t ticket = durable->ticket_stored;
    uint64_t index = durable->index;
    for (size_t i = 0; i < durable->count; i++) {
        const struct durable_waiting *waiting = durable_waiting(durable, i);
        CHECK(waiting->ticket > ticket);
        CHECK(waiting->last_index >= index);
        ticket = waiting->ticket;
        index = waiting->last_index;
    }
    /* Every ticket is either stored or waiting. */
    CHECK(ticket == durable->ticket_newest);
    CHECK(index == raft->log.last);
    /*
     * Only while the reset of the log waits for the disk does the durable log end before the base.
     */
    CHECK(durable->index >= raft->log.base.index || durable->count > 0);
}

static void check_memberships(const struct raft *raft)
{
    const struct memberships *memberships = &raft->memberships;
    const struct raft_logged_membership *before = &memberships->at[0];
    CHECK(before->index == 0 || membership_is_valid(&before->membership));
    for (size_t i = 1; i < memberships->count; i++) {
        const struct raft_logged_membership *next = &memberships->at[i];
        CHECK(next->index > before->index);
        CHECK(next->index <= raft->log.last);
        CHECK(membership_is_valid(&next->membership));
        CHECK(before->index == 0 || membership_may_follow(&before->membership, &next->membership));
        before = next;
    }
    const struct raft_membership *newest = &before->membership;
    CHECK(raft->peer_count == newest->count);
    for (size_t i = 0; i < raft->peer_count; i++) {
        const struct peer *peer = &raft->peers[i];
        CHECK(peer->id == newest->members[i].id);
        CHECK(peer->voter == newest->members[i].voter);
        CHECK(peer->voter_old == newest->members[i].voter_old);
        for (size_t j = 0; j < i; j++) {
            CHECK(raft->peers[j].progress.window != peer->progress.window);
        }
    }
}

/* A leader makes one membership change at a time, and none during a leadership transfer. */
static void check_changes(const struct raft *raft)
{
    const struct memberships *memberships = &raft->memberships;
    const struct peer *target = NULL;
    for (size_t i = 0; i < raft->peer_count; i++) {
        if (raft->peers[i].id == raft->transfer.target) {
            target = &raft->peers[i];
        }
    }
    CHECK(raft->transfer.target == 0 || target != NULL);
    CHECK(target == NULL || (target->voter && !peer_is_self(raft, target)));
    if (memberships->count > 1 && raft->commit_index >= raft->noop_index) {
        CHECK(memberships->at[memberships->count - 2].index <= raft->commit_index);
    }
}

static void check_progress(const struct raft *raft, const struct progress *progress)
{
    CHECK(progress->state == PROGRESS_SNAPSHOT || progress->next > raft->log.base.index);
    CHECK(progress->state != PROGRESS_SNAPSHOT || progress->match < raft->log.base.index);
    CHECK(progress->sending <= raft->snapshot.index);
    CHECK(progress->match < progress->next);
    CHECK(progress->match <= raft->log.last);
    CHECK(progress->next <= raft->log.last + 1);
    CHECK(progress->round <= raft->reads.round);
    CHECK(progress->last_contact_ms <= raft->now_ms);
    CHECK(progress->window_count <= progress->window_capacity);
    CHECK(progress->state == PROGRESS_STREAM || progress->window_count == 0);
    CHECK(progress->state == PROGRESS_PROBE || progress->probe_last == 0);
    CHECK(progress->probe_last == 0 || progress->probe_last >= progress->next);
    CHECK(progress->probe_last <= raft->log.last);
    uint64_t last = progress->match;
    for (size_t i = 0; i < progress->window_count; i++) {
        CHECK(progress_in_flight(progress, i) > last);
        last = progress_in_flight(progress, i);
    }
    CHECK(last < progress->next);
}

static void check_leader(const struct raft *raft)
{
    CHECK(raft->leader == raft->config.id);
    CHECK(raft->voted_for == raft->config.id);
    CHECK(term_is_durable(raft));
    CHECK(raft->noop_index > 0 && raft->noop_index <= raft->log.last);
    CHECK(raft->noop_index < raft->log.base.index ||
          log_terms_at(&raft->log, raft->noop_index) == raft->term);
    CHECK(log_terms_at(&raft->log, raft->noop_index - 1) < raft->term);
    CHECK(log_terms_at(&raft->log, raft->log.last) == raft->term);
    bool lost = false;
    for (size_t i = 0; i < raft->peer_count; i++) {
        if (!peer_is_self(raft, &raft->peers[i])) {
            check_progress(raft, &raft->peers[i].progress);
            lost = lost || raft->peers[i].progress.lost;
        }
    }
    check_changes(raft);
    /* Entries committed in this term are stored by a quorum, unless the quorum has changed since or
     * a follower lost entries. */
    if (raft->commit_index >= raft->noop_index) {
        CHECK(raft->commit_index >= quorum_match(raft));
        CHECK(raft->commit_index == quorum_match(raft) || lost ||
              memberships_newest(&raft->memberships)->index > raft->noop_index);
    } else {
        CHECK(quorum_match(raft) < raft->noop_index);
    }
}

static void check_role(const struct raft *raft)
{
    CHECK(raft->role != RAFT_LEADER || raft->term_leader == raft->config.id);
    CHECK(raft->leader == 0 || raft->leader == raft->term_leader);
    CHECK(!raft->requests_pending || raft->role == RAFT_CANDIDATE);
    CHECK(!raft->transferred || raft->role == RAFT_CANDIDATE);
    CHECK(raft->transfer.target == 0 || raft->role == RAFT_LEADER);
    CHECK(!raft->grant_pending || raft->voted_for != 0);
    CHECK(!raft->grant_pending || raft->voted_for != raft->config.id);
    /* A repairing server does not vote and is no candidate. */
    CHECK(!repair_is_pending(raft) || (raft->role == RAFT_FOLLOWER && !raft->grant_pending));
    switch (raft->role) {
    case RAFT_FOLLOWER:
        CHECK(raft->leader != raft->config.id);
        CHECK(!raft->ack.pending || raft->leader != 0);
        CHECK(raft->verified <= raft->log.last);
        CHECK(raft->ack.match_sent <= raft->durable.index);
        CHECK(raft->ack.match_sent <= raft->verified);
        break;
    case RAFT_PRE_CANDIDATE:
        CHECK(raft->leader == 0);
        CHECK(!raft->ack.pending);
        break;
    case RAFT_CANDIDATE:
        CHECK(raft->leader == 0);
        CHECK(raft->term_leader == 0);
        CHECK(raft->voted_for == raft->config.id);
        CHECK(raft->requests_pending || term_is_durable(raft));
        break;
    case RAFT_LEADER:
        check_leader(raft);
        break;
    }
}

static void check_reads(const struct raft *raft)
{
    const struct reads *reads = &raft->reads;
    if (raft->role != RAFT_LEADER) {
        CHECK(reads->tag_waiting == 0);
        CHECK(reads->round_tag == 0);
        return;
    }
    CHECK(reads->tag_waiting <= reads->tag_last);
    CHECK(reads->tag_waiting == 0 || reads->tag_waiting > reads->round_tag);
    if (reads->round_tag != 0) {
        CHECK(reads->round_number > 0);
        CHECK(reads->round_number <= reads->round);
        CHECK(reads->round_index >= raft->noop_index);
        CHECK(reads->round_index <= raft->commit_index);
        CHECK(quorum_round(raft) < reads->round_number);
    } else {
        CHECK(reads->tag_waiting == 0 || raft->commit_index < raft->noop_index);
    }
}

static void check_against(const struct raft *raft, const struct shadow *before)
{
    CHECK(raft->now_ms >= before->now_ms);
    CHECK(raft->term >= before->term);
    CHECK(raft->commit_index >= before->commit_index);
    CHECK(raft->log.base.index >= before->base_index);
    CHECK(raft->snapshot.index >= before->snapshot_index);
    CHECK(before->commit_index < raft->log.base.index ||
          log_terms_at(&raft->log, before->commit_index) == before->commit_term);
    CHECK(raft->reads.round >= before->read_round);
    CHECK(raft->durable.ticket_stored >= before->ticket_stored);
    CHECK(before->repairing || !repair_is_pending(raft));
    if (raft->term > before->term) {
        return;
    }
    CHECK(before->voted_for == 0 || raft->voted_for == before->voted_for);
    CHECK(before->term_leader == 0 || raft->term_leader == before->term_leader);
    if (before->role == RAFT_LEADER) {
        CHECK(raft->role != RAFT_CANDIDATE);
        /* A leader only appends (§5.2), and no other server appends in its term. */
        CHECK(raft->log.last >= before->last_index);
        CHECK(before->last_index < raft->log.base.index ||
              log_terms_at(&raft->log, before->last_index) == before->last_term);
        if (raft->role == RAFT_LEADER && raft->commit_index > before->commit_index) {
            CHECK(log_terms_at(&raft->log, raft->commit_index) == raft->term);
        }
    } else if (raft->role == RAFT_LEADER) {
        CHECK(before->role == RAFT_CANDIDATE);
    }
}

void raft_check(struct raft *raft)
{
    CHECK(raft->effects == NULL);
    check_log(raft);
    check_durable(raft);
    check_memberships(raft);
    check_role(raft);
    check_reads(raft);
    if (raft->shadow.valid) {
        check_against(raft, &raft->shadow);
    }
    raft->shadow = (struct shadow){
        .valid = true,
        .role = raft->role,
        .now_ms = raft->now_ms,
        .term = raft->term,
        .voted_for = raft->voted_for,
        .term_leader = raft->term_leader,
        .commit_index = raft->commit_index,
        .commit_term = log_terms_at(&raft->log, raft->commit_index),
        .base_index = raft->log.base.index,
        .snapshot_index = raft->snapshot.index,
        .last_index = raft->log.last,
        .last_term = log_terms_at(&raft->log, raft->log.last),
        .read_round = raft->reads.round,
        .ticket_stored = raft->durable.ticket_stored,
        .repairing = repair_is_pending(raft),
    };
}
