/*
 * The leader's part of log replication (§5.3): it appends proposed entries, makes every follower's
 * log equal to its own, and commits what a quorum has stored.
 *
 *     proposed ─► log, store ─────────────────────────────────► stored ─┐
 *                   └─► AppendEntries to each follower ─► replies ──────┴─► commit ─► reads
 *
 * The leader writes to its disk and sends to the followers at the same time (thesis 10.2.1). Its
 * own log counts for the quorum only up to its last durable entry.
 *
 * Counting replicas commits an entry only if it is of the leader's own term (§5.4.2). Earlier
 * entries are committed with it. The no-op at the start of each term makes sure that there is such
 * an entry.
 *
 * No timer resends entries. A heartbeat is an AppendEntries without entries whose previous entry is
 * the last one that was sent. If messages were lost the follower refuses it, and the leader probes
 * for the end of the follower's log. A follower that waits for a snapshot gets heartbeats with
 * previous index 0, which every log accepts. Its replies tell when it has enough entries to
 * continue without the snapshot.
 */
#include "raft/internal.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/mutation.h"

#include <inttypes.h>

enum {
    /* Limits for AppendEntries with entries to one follower in one step. */
    APPENDS_AFTER_PROPOSAL = 1,
    APPENDS_AFTER_HEARTBEAT = 4,
    APPENDS_AFTER_REPLY = 32,

    /*
     * All other messages that one step may send: to every peer a read round, a snapshot offer, a
     * heartbeat, a notice of removal and a last heartbeat before stepping down, and one TimeoutNow.
     * Appends leave room for them; the next reply or heartbeat continues replication.
     */
    OTHER_MESSAGES_MAX = 5 * (RAFT_MEMBERS_MAX - 1) + 1,
};

STATIC_CHECK(OTHER_MESSAGES_MAX + 2 * (RAFT_MEMBERS_MAX - 1) <= RAFT_MESSAGES_MAX,
             "some appends to every follower fit a step");

static struct raft_append_request *add_append(struct raft *raft, const struct peer *peer)
{
    uint64_t prev = peer->progress.state == PROGRESS_SNAPSHOT ? 0 : peer->progress.next - 1;
    CHECK(prev == 0 || prev >= raft->log.base.index);
    struct raft_message *message = effects_message(raft, RAFT_APPEND_REQUEST, peer->id);
    struct raft_append_request *request = &message->append_request;
    request->prev_index = prev;
    request->prev_term = log_terms_at(&raft->log, prev);
    request->commit_index = raft->commit_index;
    request->read_round = raft->reads.round;
    request->removal = false;
    request->entry_count = 0;
    request->run_count = 0;
    return request;
}

void leader_send_heartbeat(struct raft *raft, struct peer *peer)
{
    CHECK(raft->role == RAFT_LEADER);
    (void)add_append(raft, peer);
}

void leader_send_heartbeats(struct raft *raft)
{
    for (size_t i = 0; i < raft->peer_count; i++) {
        if (!peer_is_self(raft, &raft->peers[i])) {
            leader_send_heartbeat(raft, &raft->peers[i]);
        }
    }
}

static void send_entries(struct raft *raft, struct peer *peer)
{
    const struct raft_config *config = &raft->config;
    struct progress *progress = &peer->progress;
    uint64_t first = progress->next;
    uint64_t last = split_last_to_send(raft, peer);
    CHECK(first <= last);
    if (last - first >= config->append_entries_max) {
        last = first + config->append_entries_max - 1;
    }
    struct raft_append_request *request = add_append(raft, peer);
    last = append_terms_write(&raft->log, first, last, request);
    if (config->fit != NULL) {
        uint64_t fitting = config->fit(config->fit_context, first, last);
        CHECK(fitting >= first && fitting <= last);
        last = append_terms_write(&raft->log, first, fitting, request);
    }
    progress_sent(progress, last);
    TRACE_STEP(raft,
               "append to %" PRIu64 " in term %" PRIu64 ": %" PRIu64 "..%" PRIu64 " after %" PRIu64
               ":%" PRIu64,
               peer->id, raft->term, first, last, request->prev_index, request->prev_term);
}

/* Sends missing entries to the follower, as many as its window and `appends` allow. */
static void replicate(struct raft *raft, struct peer *peer, size_t appends)
{
    while (appends > 0 && peer->progress.next <= split_last_to_send(raft, peer) &&
           progress_may_send(&peer->progress) &&
           raft->effects->message_count + OTHER_MESSAGES_MAX < RAFT_MESSAGES_MAX) {
        send_entries(raft, peer);
        appends--;
    }
}

static void replicate_all(struct raft *raft, size_t appends)
{
    for (size_t i = 0; i < raft->peer_count; i++) {
        if (!peer_is_self(raft, &raft->peers[i])) {
            replicate(raft, &raft->peers[i], appends);
        }
    }
}

void leader_start(struct raft *raft)
{
    uint64_t next = raft->log.last + 1;
    for (size_t i = 0; i < raft->peer_count; i++) {
        progress_reset(&raft->peers[i].progress, next, raft->now_ms);
    }
    raft->noop_index = next;
    CHECK(log_terms_append(&raft->log, raft->term, 1));
    effects_store_entries(raft, next);
    raft->effects->store.flags |= RAFT_STORE_NOOP;
    TRACE_STEP(raft, "no-op %" PRIu64 " starts term %" PRIu64, next, raft->term);
    raft->heartbeat_due_ms = raft->now_ms + raft->config.heartbeat_ms;
    raft->caught_up_index = raft->noop_index;
    lease_start(raft);
    replicate_all(raft, APPENDS_AFTER_PROPOSAL);
}

void leader_propose(struct raft *raft, uint64_t count)
{
    CHECK(raft->role == RAFT_LEADER);
    CHECK(count > 0);
    uint64_t first = raft->log.last + 1;
    CHECK(log_terms_append(&raft->log, raft->term, count));
    effects_store_entries(raft, first);
    TRACE_STEP(raft, "proposed %" PRIu64 "..%" PRIu64 " in term %" PRIu64, first, raft->log.last,
               raft->term);
    replicate_all(raft, APPENDS_AFTER_PROPOSAL);
}

/*
 * After a membership is committed, sends its entry to the servers that it removed, so that they
 * learn of their removal. This message is sent once. A server that does not receive it has no
 * leader any more and asks for votes in vain. The new servers of a split get no such entry.
 */
static void notify_removed(struct raft *raft)
{
    const struct memberships *memberships = &raft->memberships;
    const struct raft_logged_membership *newest = memberships_newest(memberships);
    CHECK(memberships->count > 1);
    const struct raft_membership *before = &memberships->at[memberships->count - 2].membership;
    if (membership_is_child(before, &newest->membership)) {
        return; /* The parent's servers continue in their own cluster. */
    }
    for (size_t i = 0; i < before->count; i++) {
        uint64_t id = before->members[i].id;
        if (id == raft->config.id || before->members[i].child != 0 ||
            raft_find_member(&newest->membership, id) != NULL) {
            continue;
        }
        struct raft_message *message = effects_message(raft, RAFT_APPEND_REQUEST, id);
        message->append_request = (struct raft_append_request){
            .prev_index = newest->index - 1,
            .prev_term = log_terms_at(&raft->log, newest->index - 1),
            .commit_index = newest->index,
            .removal = true,
            .entry_count = 1,
            .run_count = 1,
            .runs = {{.term = log_terms_at(&raft->log, newest->index), .count = 1}},
        };
        TRACE_STEP(raft, "notifies server %" PRIu64 " in term %" PRIu64 " of its removal", id,
                   raft->term);
    }
}

static void advance_commit(struct raft *raft)
{
    uint64_t stored = quorum_match(raft);
    if (stored <= raft->commit_index) {
        return;
    }
    if (log_terms_at(&raft->log, stored) != raft->term && !MUTATION(commit_older_terms)) {
        TRACE_STEP(raft,
                   "not committed: %" PRIu64 " is stored by a quorum but of term %" PRIu64
                   ", not of %" PRIu64,
                   stored, log_terms_at(&raft->log, stored), raft->term);
        return;
    }
    uint64_t membership_index = memberships_newest(&raft->memberships)->index;
    bool membership_commits = raft->commit_index < membership_index && membership_index <= stored;
    commit_to(raft, stored);
    if (membership_commits) {
        notify_removed(raft);
    }
    read_index_advance(raft);
}

void leader_append_membership(struct raft *raft, const struct raft_membership *membership)
{
    CHECK(raft->role == RAFT_LEADER);
    CHECK(log_terms_append(&raft->log, raft->term, 1));
    effects_store_entries(raft, raft->log.last);
    raft->effects->store.flags |= RAFT_STORE_MEMBERSHIP;
    raft->effects->store.membership = *membership;
    membership_change_append(raft, raft->log.last, membership);
    replicate_all(raft, APPENDS_AFTER_PROPOSAL);
    /* The quorum changed, so entries that waited for removed voters may now be committed. */
    advance_commit(raft);
    read_index_advance(raft);
}

void leader_probe(struct raft *raft, struct peer *peer, uint64_t next)
{
    if (next <= raft->log.base.index) {
        snapshot_start_transfer(raft, peer);
        return;
    }
    progress_probe(&peer->progress, next);
    replicate(raft, peer, APPENDS_AFTER_REPLY);
}

/*
 * Whether a refusal shows that the follower lost entries that it had acknowledged: it says so, or
 * it refuses the very entry up to which its log was known to match.
 */
static bool shows_lost_entries(const struct progress *progress,
                               const struct raft_append_response *response)
{
    if (progress->state == PROGRESS_SNAPSHOT) {
        return false; /* A delayed reply: heartbeats during a snapshot transfer cannot be refused.
                       */
    }
    return (response->lost && response->hint_index < progress->match) ||
           progress_has_lost(progress, response->prev_index);
}

static void append_refused(struct raft *raft, struct peer *peer,
                           const struct raft_append_response *response)
{
    struct progress *progress = &peer->progress;
    if (shows_lost_entries(progress, response)) {
        TRACE_EVENT(
            raft,
            "server %" PRIu64
            " has lost entries that it had acknowledged: it refuses an append after %" PRIu64
            ", term %" PRIu64,
            peer->id, response->prev_index, raft->term);
        progress_forget(progress);
    } else if (!progress_refused(progress, response->prev_index)) {
        return;
    }
    /* The follower's log can match this one only up to its hint. The terms of this log may lower
     * that further. */
    uint64_t below = response->prev_index - 1;
    uint64_t hint = response->hint_index < below ? response->hint_index : below;
    uint64_t match = log_terms_match_bound(&raft->log, hint, response->hint_term);
    match = larger(match, progress->match);
    TRACE_STEP(raft,
               "append after %" PRIu64 " refused by %" PRIu64 " in term %" PRIu64
               " with hint %" PRIu64 ":%" PRIu64 ", probing after %" PRIu64,
               response->prev_index, peer->id, raft->term, response->hint_index,
               response->hint_term, match);
    leader_probe(raft, peer, match + 1);
}

void leader_append_response(struct raft *raft, const struct raft_message *message)
{
    struct peer *peer = peer_find(raft, message->from);
    if (peer == NULL) {
        return;
    }
    if (message->term > raft->term) {
        role_adopt_term(raft, message->term, message->from);
        return;
    }
    if (message->term < raft->term || raft->role != RAFT_LEADER) {
        return;
    }
    const struct raft_append_response *response = &message->append_response;
    if (!response->success && response->prev_index == 0) {
        return; /* The reply to an append of an earlier term. It says only that the term was old. */
    }
    peer->progress.last_contact_ms = raft->now_ms;
    peer->progress.repairing = response->lost;
    uint64_t until_ms = lease_until(raft, response->read_round, response->promise_ms);
    peer->progress.lease_until_ms = larger(peer->progress.lease_until_ms, until_ms);
    if (peer->progress.round < response->read_round) {
        peer->progress.round = response->read_round;
        check_quorum_confirm(raft);
        read_index_advance(raft);
    }
    if (!response->success) {
        append_refused(raft, peer, response);
        return;
    }
    if (progress_succeeded(&peer->progress, response->prev_index, response->match_index)) {
        TRACE_STEP(raft, "stored on %" PRIu64 " in term %" PRIu64 ": up to %" PRIu64, peer->id,
                   raft->term, peer->progress.match);
        advance_commit(raft);
    }
    if (peer->progress.state == PROGRESS_SNAPSHOT && peer->progress.match >= raft->log.base.index) {
        leader_probe(raft, peer, peer->progress.match + 1);
        return;
    }
    snapshot_acknowledged(raft, peer);
    replicate(raft, peer, APPENDS_AFTER_REPLY);
}

void leader_stored(struct raft *raft)
{
    CHECK(raft->role == RAFT_LEADER);
    advance_commit(raft);
}

void leader_timer(struct raft *raft)
{
    CHECK(raft->role == RAFT_LEADER);
    read_index_timer(raft);
    if (raft->now_ms < raft->heartbeat_due_ms) {
        return;
    }
    raft->heartbeat_due_ms = raft->now_ms + raft->config.heartbeat_ms;
    raft->transfer.timeout_now_sent = false;
    repair_help_peers(raft);
    raft->caught_up_index = larger(raft->caught_up_index, raft->commit_index);
    if (raft->config.lease) {
        read_index_next_round(raft);
    }
    replicate_all(raft, APPENDS_AFTER_HEARTBEAT);
    for (size_t i = 0; i < raft->peer_count; i++) {
        if (!peer_is_self(raft, &raft->peers[i])) {
            snapshot_retry_transfer(raft, &raft->peers[i]);
            leader_send_heartbeat(raft, &raft->peers[i]);
        }
    }
}

uint64_t leader_wake_ms(const struct raft *raft)
{
    uint64_t wake_ms = raft->heartbeat_due_ms;
    /* In a cluster of one server, the quorum's last reply is always now. */
    uint64_t step_down_ms =
        quorum_last_contact_ms(raft, raft->now_ms) + raft->config.election_max_ms;
    if (raft->pause_check.round != 0) {
        step_down_ms = raft->pause_check.deadline_ms;
    }
    wake_ms = least(wake_ms, step_down_ms);
    if (raft->reads.hedge_ms != 0) {
        wake_ms = least(wake_ms, raft->reads.hedge_ms);
    }
    if (raft->transfer.target != 0 && raft->transfer.deadline_ms < wake_ms) {
        wake_ms = raft->transfer.deadline_ms;
    }
    if (raft->durable.count > 0) {
        uint64_t requested_ms = durable_waiting(&raft->durable, 0)->requested_ms;
        uint64_t stall_ms = requested_ms + raft->config.disk_stall_ms;
        wake_ms = least(wake_ms, stall_ms);
    }
    return wake_ms;
}
