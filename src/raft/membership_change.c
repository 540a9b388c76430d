/*
 * The membership in force, and how a leader changes it (§6, thesis chapter 4). The newest
 * membership in the log is in force, committed or not.
 *
 *     proposed ─► the voters stay the same ─────────────────────► simple entry ─► committed
 *             └─► the voters change ─► joint entry ─► committed ─┐      ▲
 *                                                                └──────┘ by the leader itself
 *
 *     a learner has caught up ─► the leader proposes its promotion
 *
 * Changes happen one at a time. The next one starts only when the last one and the leader's no-op
 * are committed. Without the no-op rule, two leaders could find disjoint quorums if voters changed
 * one by one without a joint membership (the bug that Ongaro found in 2015). With joint consensus
 * the rule may not be needed, but it costs nothing, and nobody has to prove that. A leader that
 * finds a committed joint membership leaves it, whichever leader entered it. So a joint membership
 * ends even if the entry that should have ended it was lost.
 *
 * A membership determines who is counted and to whom a leader sends. It does not determine whose
 * messages are accepted: a server votes for, and follows, servers that are not in its own newest
 * membership (thesis 4.2.2). That membership may be old, since a learner may have become a voter
 * meanwhile, and a new server has none at all. This is safe because candidates and leaders count
 * quorums by their own membership. Pre-vote and leader stickiness keep removed servers from
 * disturbing the cluster. Only replies from servers outside the membership are ignored, because
 * they were not asked.
 *
 * A server that is not a voter in its newest membership starts no elections once that membership is
 * committed. Until then it must campaign (thesis 4.2.2), because it may be the only server with
 * that entry, and would refuse its vote to the servers that still need it. It does not count itself
 * for the quorum, and steps down when the entry is committed.
 */
#include "raft/internal.h"

#include "base/assert.h"
#include "base/mutation.h"
#include "kvapp/err.h"

#include <inttypes.h>
#include <string.h>

/* ---- peers ---- */

/* Returns a window that no peer uses. */
static uint64_t *free_window(const struct raft *raft, const struct peer *peers, size_t count)
{
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        uint64_t *window = raft->windows + i * raft->config.window_appends;
        bool taken = false;
        for (size_t j = 0; j < count; j++) {
            taken = taken || peers[j].progress.window == window;
        }
        if (!taken) {
            return window;
        }
    }
    UNREACHABLE();
}

/* Sets the peers from the newest membership. Members that stay keep their progress; new members
 * start at the newest entry. */
static void update_peers(struct raft *raft)
{
    const struct raft_membership *membership = &memberships_newest(&raft->memberships)->membership;
    struct peer peers[RAFT_MEMBERS_MAX] = {{.id = 0}};
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        const struct peer *before = peer_find(raft, member->id);
        if (before != NULL) {
            peers[i] = *before;
        }
        peers[i].id = member->id;
        peers[i].voter = member->voter;
        peers[i].voter_old = member->voter_old;
        peers[i].child = member->child;
    }
    uint64_t next = raft->log.last == 0 ? 1 : raft->log.last;
    for (size_t i = 0; i < membership->count; i++) {
        struct progress *progress = &peers[i].progress;
        if (progress->window == NULL) {
            progress->window = free_window(raft, peers, membership->count);
            progress->window_capacity = raft->config.window_appends;
            progress_reset(progress, next, raft->now_ms);
        }
    }
    memcpy(raft->peers, peers, sizeof peers);
    raft->peer_count = membership->count;
}

void membership_change_start(struct raft *raft)
{
    raft->peer_count = 0;
    update_peers(raft);
}

static void changed(struct raft *raft)
{
    update_peers(raft);
    raft->effects->membership_changed = true;
}

void membership_change_append(struct raft *raft, uint64_t index,
                              const struct raft_membership *membership)
{
    char text[MEMBERSHIP_TEXT_SIZE];
    memberships_push(&raft->memberships, index, membership);
    TRACE_EVENT(raft, "membership %" PRIu64 " in term %" PRIu64 ": %s", index, raft->term,
                membership_text(membership, text));
    changed(raft);
}

void membership_change_truncate(struct raft *raft, uint64_t from)
{
    char text[MEMBERSHIP_TEXT_SIZE];
    if (!memberships_truncate(&raft->memberships, from)) {
        return;
    }
    const struct raft_logged_membership *newest = memberships_newest(&raft->memberships);
    TRACE_EVENT(raft, "returns to membership %" PRIu64 " in term %" PRIu64 ": %s", newest->index,
                raft->term, membership_text(&newest->membership, text));
    changed(raft);
}

void membership_change_reset(struct raft *raft, uint64_t index,
                             const struct raft_membership *membership)
{
    char text[MEMBERSHIP_TEXT_SIZE];
    if (!membership_equal(&memberships_newest(&raft->memberships)->membership, membership)) {
        TRACE_EVENT(raft, "membership of the snapshot at %" PRIu64 " in term %" PRIu64 ": %s",
                    index, raft->term, membership_text(membership, text));
    }
    memberships_reset(&raft->memberships, index, membership);
    changed(raft);
}

/* ---- memberships from the disk and from leaders ---- */

static bool are_valid(const struct raft_logged_membership *logged, size_t count, uint64_t first,
                      uint64_t last)
{
    uint64_t index = first - 1;
    for (size_t i = 0; i < count; i++) {
        if (logged[i].index <= index || logged[i].index > last ||
            !membership_is_valid(&logged[i].membership)) {
            return false;
        }
        index = logged[i].index;
    }
    return true;
}

/* Whether each membership may follow the previous one in a log. Any may follow the initial one,
 * because a server that joins starts with another initial membership than the cluster did. */
static bool is_chain(const struct raft_logged_membership *before,
                     const struct raft_logged_membership *logged, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (before->index >= logged[i].index) {
            continue;
        }
        if (before->index > 0 &&
            !membership_may_follow(&before->membership, &logged[i].membership)) {
            return false;
        }
        before = &logged[i];
    }
    return true;
}

bool membership_change_check_restored(const struct raft_logged_membership *base,
                                      const struct raft_restored *restored, uint64_t last)
{
    const struct raft_logged_membership *logged = restored->memberships;
    return (base->membership.count == 0 || membership_is_valid(&base->membership)) &&
           are_valid(logged, restored->membership_count, restored->first_index, last) &&
           is_chain(base, logged, restored->membership_count);
}

bool membership_change_check_received(const struct raft *raft, const struct raft_event *event)
{
    if (event->membership_count == 0) {
        return true;
    }
    if (event->message->type != RAFT_APPEND_REQUEST) {
        return false;
    }
    const struct raft_append_request *request = &event->message->append_request;
    uint64_t prev = request->prev_index;
    if (!are_valid(event->memberships, event->membership_count, prev + 1,
                   prev + request->entry_count)) {
        return false;
    }
    if (event->message->term < raft->term || prev > raft->log.last ||
        (prev >= raft->log.base.index && log_terms_at(&raft->log, prev) != request->prev_term)) {
        return true; /* follower_append will refuse it. */
    }
    /* Memberships that are already in the log are skipped. */
    uint64_t first_new = append_terms_first_difference(&raft->log, request);
    const struct raft_logged_membership *logged = event->memberships;
    size_t count = event->membership_count;
    while (count > 0 && logged->index < first_new) {
        logged++;
        count--;
    }
    return is_chain(memberships_at(&raft->memberships, first_new - 1), logged, count);
}

void membership_change_received(struct raft *raft, const struct raft_event *event, uint64_t from)
{
    for (size_t i = 0; i < event->membership_count; i++) {
        if (event->memberships[i].index >= from) {
            membership_change_append(raft, event->memberships[i].index,
                                     &event->memberships[i].membership);
        }
    }
}

/* ---- this server ---- */

bool self_is_voter(const struct raft *raft)
{
    return membership_has_voter(&memberships_newest(&raft->memberships)->membership,
                                raft->config.id);
}

bool self_may_start_election(const struct raft *raft)
{
    const struct memberships *memberships = &raft->memberships;
    if (repair_is_pending(raft)) {
        return false;
    }
    if (self_is_voter(raft)) {
        return true;
    }
    size_t count = memberships->count;
    return count > 1 && memberships->at[count - 1].index > raft->commit_index &&
           membership_has_voter(&memberships->at[count - 2].membership, raft->config.id);
}

bool self_is_removed(const struct raft *raft)
{
    const struct memberships *memberships = &raft->memberships;
    const struct raft_logged_membership *newest = memberships_newest(memberships);
    if (memberships->count < 2 || newest->index > raft->commit_index ||
        raft->membership_may_be_old ||
        raft_find_member(&newest->membership, raft->config.id) != NULL) {
        return false;
    }
    /* A joining server first receives memberships from before it was added. They do not mean
     * removal. */
    const struct raft_logged_membership *before = &memberships->at[memberships->count - 2];
    return before->index > 0 && raft_find_member(&before->membership, raft->config.id) != NULL;
}

/* ---- changes by the leader ---- */

/* Whether a new change may start. */
static bool may_start_change(const struct raft *raft)
{
    bool noop_committed =
        raft->commit_index >= raft->noop_index || MUTATION(reconfigure_before_noop);
    return noop_committed && raft->transfer.target == 0 &&
           memberships_newest(&raft->memberships)->index <= raft->commit_index;
}

int membership_change_check(const struct raft *raft, const struct raft_membership *wanted)
{
    const struct raft_logged_membership *newest = memberships_newest(&raft->memberships);
    struct raft_membership sorted;
    struct raft_membership first;
    if (wanted->count > RAFT_MEMBERS_MAX || wanted->joint ||
        wanted->level < newest->membership.level) {
        return KV_ERR_INVALID;
    }
    sorted = *wanted;
    membership_sort(&sorted);
    if (!membership_is_valid(&sorted)) {
        return KV_ERR_INVALID;
    }
    if (!may_start_change(raft) || newest->membership.joint) {
        return KV_ERR_BUSY;
    }
    for (size_t i = 0; i < sorted.count; i++) {
        const struct raft_member *member = &sorted.members[i];
        const struct raft_member *before = raft_find_member(&newest->membership, member->id);
        if (before != NULL && before->voter && !member->voter && !member->keep_learner) {
            return KV_ERR_INVALID;
        }
    }
    if (membership_equal(&sorted, &newest->membership) ||
        !membership_enter(&newest->membership, &sorted, &first)) {
        return KV_ERR_INVALID;
    }
    return 0;
}

void membership_change_propose(struct raft *raft, const struct raft_membership *wanted)
{
    struct raft_membership sorted = *wanted;
    struct raft_membership first;
    membership_sort(&sorted);
    bool enough =
        membership_enter(&memberships_newest(&raft->memberships)->membership, &sorted, &first);
    CHECK(enough);
    leader_append_membership(raft, &first);
}

void membership_require_incarnations(struct raft *raft)
{
    raft->requires_incarnations = true;
}

/*
 * Promotes learners that have caught up: they have stored everything that was committed at the last
 * heartbeat. The last round of catching up (thesis 4.2.1) then took less than an election timeout.
 */
static void promote(struct raft *raft)
{
    const struct raft_membership *present = &memberships_newest(&raft->memberships)->membership;
    struct raft_membership wanted;
    bool any = false;
    for (size_t i = 0; i < present->count; i++) {
        const struct raft_member *member = &present->members[i];
        const struct progress *progress = &raft->peers[i].progress;
        CHECK(raft->peers[i].id == member->id);
        const bool is_known = member->incarnation != 0 || !raft->requires_incarnations;
        if (!member->voter && !member->keep_learner && is_known &&
            progress->match >= raft->caught_up_index &&
            raft->now_ms - progress->last_contact_ms < raft->config.election_min_ms) {
            TRACE_STEP(raft, "learner %" PRIu64 " has caught up in term %" PRIu64 ": %" PRIu64,
                       member->id, raft->term, progress->match);
            if (!any) {
                wanted = *present;
            }
            wanted.members[i].voter = true;
            any = true;
        }
    }
    if (any) {
        struct raft_membership first;
        bool enough = membership_enter(present, &wanted, &first);
        CHECK(enough);
        leader_append_membership(raft, &first);
    }
}

void membership_change_continue(struct raft *raft)
{
    CHECK(raft->role == RAFT_LEADER);
    const struct raft_membership *newest = &memberships_newest(&raft->memberships)->membership;
    /* The core appends at most one entry of its own in a step; the next step follows soon. */
    if (!may_start_change(raft) || (raft->effects->store.flags & RAFT_STORE_ENTRIES) != 0) {
        return;
    }
    if (newest->joint) {
        struct raft_membership next;
        membership_leave(newest, &next);
        leader_append_membership(raft, &next);
    } else if (!self_is_voter(raft)) {
        leader_send_heartbeats(raft);
        transfer_before_step_down(raft);
        role_leave(raft);
    } else {
        promote(raft);
    }
}
