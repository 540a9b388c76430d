/*
 * Executes a step: passes the event to the file that handles it, and collects the effects.
 *
 *     raft_step:  check the event ─► check-quorum ─► handle the event ─► timers ─► effects
 *                 (may refuse)       (may step down)
 *
 * A step is refused before it changes anything, or succeeds completely: the memory that it may need
 * is reserved first. Check-quorum comes before the event, so that a process that was paused during
 * an election does not take an old reply for a sign that it still leads.
 */
#include "raft/internal.h"

#include "base/assert.h"
#include "kvapp/err.h"

#include <inttypes.h>
#include <string.h>

/* ---- effects ---- */

/* Sets only the fields that the driver reads, because the array of messages and the membership are
 * too large to clear each time. */
static void effects_begin(struct raft *raft, struct raft_effects *effects)
{
    memset(&effects->store, 0, offsetof(struct raft_store, membership));
    effects->message_count = 0;
    effects->read_tag = 0;
    effects->read_index = 0;
    effects->snapshot_wanted = false;
    effects->snapshot_index = 0;
    effects->snapshot_term = 0;
    effects->membership_changed = false;
    effects->repaired = false;
    raft->effects = effects;
    if (raft->term_unstored) {
        raft->term_unstored = false;
        effects_store_vote(raft);
    }
}

static uint64_t next_wake_ms(const struct raft *raft)
{
    return raft->role == RAFT_LEADER ? leader_wake_ms(raft) : raft->election_due_ms;
}

static void effects_end(struct raft *raft)
{
    struct raft_effects *effects = raft->effects;
    struct raft_store *store = &effects->store;
    repair_advance(raft);
    if (store->flags != 0) {
        store->term = raft->term;
        store->voted_for = raft->voted_for;
        bool vote = (store->flags & RAFT_STORE_VOTE) != 0;
        store->ticket = durable_new_ticket(&raft->durable, raft->log.last, vote, raft->now_ms);
    }
    effects->commit_index = raft->commit_index;
    effects->term = raft->term;
    effects->leader = raft->leader;
    effects->role = raft->role;
    effects->removed = self_is_removed(raft);
    raft->wake_ms = next_wake_ms(raft);
    effects->wake_ms = raft->wake_ms;
    raft->effects = NULL;
}

struct raft_message *effects_message(struct raft *raft, enum raft_message_type type, uint64_t to)
{
    CHECK(to != raft->config.id);
    CHECK(raft->effects->message_count < RAFT_MESSAGES_MAX);
    struct raft_message *message = &raft->effects->messages[raft->effects->message_count++];
    message->type = type;
    message->from = raft->config.id;
    message->to = to;
    message->term = raft->term;
    return message;
}

void effects_store_vote(struct raft *raft)
{
    raft->effects->store.flags |= RAFT_STORE_VOTE;
}

void effects_store_entries(struct raft *raft, uint64_t first)
{
    struct raft_store *store = &raft->effects->store;
    CHECK((store->flags & RAFT_STORE_ENTRIES) == 0);
    CHECK(first <= raft->log.last);
    store->flags |= RAFT_STORE_ENTRIES;
    store->append_first = first;
    store->append_count = raft->log.last - first + 1;
}

void effects_truncate(struct raft *raft, uint64_t from)
{
    struct raft_store *store = &raft->effects->store;
    CHECK((store->flags & (RAFT_STORE_ENTRIES | RAFT_STORE_TRUNCATE)) == 0);
    CHECK(from > raft->commit_index);
    store->flags |= RAFT_STORE_TRUNCATE;
    store->truncate_from = from;
    log_terms_truncate(&raft->log, from);
    durable_truncate(&raft->durable, from);
    membership_change_truncate(raft, from);
}

void effects_reset(struct raft *raft, struct log_position base,
                   const struct raft_membership *membership)
{
    struct raft_store *store = &raft->effects->store;
    CHECK((store->flags & (RAFT_STORE_ENTRIES | RAFT_STORE_TRUNCATE)) == 0);
    CHECK(base.index > raft->commit_index);
    store->flags |= RAFT_STORE_RESET;
    store->reset_index = base.index;
    store->reset_term = base.term;
    TRACE_STEP(raft,
               "discards the log up to %" PRIu64 ":%" PRIu64 ", which restarts after %" PRIu64
               ":%" PRIu64 ", term %" PRIu64,
               raft->log.last, log_terms_at(&raft->log, raft->log.last), base.index, base.term,
               raft->term);
    /* Of the durable entries, only those that the leader has verified are certainly in the
     * snapshot. */
    CHECK(raft->verified < base.index);
    durable_truncate(&raft->durable, raft->verified + 1);
    log_terms_reset(&raft->log, base);
    membership_change_reset(raft, base.index, membership);
}

/* ---- functions for several files ---- */

bool term_is_durable(const struct raft *raft)
{
    /* A change in the current step has no ticket yet. */
    bool changing = raft->effects != NULL && (raft->effects->store.flags & RAFT_STORE_VOTE) != 0;
    return !changing && !raft->term_unstored &&
           raft->durable.ticket_vote <= raft->durable.ticket_stored;
}

bool disk_is_stalled(const struct raft *raft, uint64_t now_ms)
{
    return raft->durable.count > 0 &&
           now_ms - durable_waiting(&raft->durable, 0)->requested_ms >= raft->config.disk_stall_ms;
}

struct peer *peer_find(struct raft *raft, uint64_t id)
{
    for (size_t i = 0; i < raft->peer_count; i++) {
        if (raft->peers[i].id == id) {
            return &raft->peers[i];
        }
    }
    return NULL;
}

bool peer_is_self(const struct raft *raft, const struct peer *peer)
{
    return peer->id == raft->config.id;
}

void commit_to(struct raft *raft, uint64_t index)
{
    CHECK(index > raft->commit_index);
    CHECK(index <= raft->log.last);
    TRACE_STEP(raft, "commit %" PRIu64 ":%" PRIu64 " in term %" PRIu64, index,
               log_terms_at(&raft->log, index), raft->term);
    uint64_t membership_index = memberships_newest(&raft->memberships)->index;
    if (raft->commit_index < membership_index && membership_index <= index) {
        raft->effects->membership_changed = true;
    }
    raft->commit_index = index;
}

/* ---- the step ---- */

static int message_event_check(const struct raft *raft, const struct raft_event *event)
{
    int err = message_check(raft, event->message);
    return err == 0 && !membership_change_check_received(raft, event) ? KV_ERR_INVALID : err;
}

/* Checks proposals, membership changes and leadership transfers. */
static int leader_request_check(const struct raft *raft, const struct raft_event *event)
{
    if (!check_quorum_leads_at(raft, event->now_ms)) {
        return KV_ERR_NOT_LEADER;
    }
    if (event->type == RAFT_TRANSFER_ASKED) {
        return transfer_check(raft, event->transfer_to);
    }
    if (raft->pause_check.round != 0) {
        return KV_ERR_BUSY;
    }
    if (event->type == RAFT_MEMBERSHIP_PROPOSED) {
        return membership_change_check(raft, event->membership);
    }
    if (event->propose_count == 0) {
        return KV_ERR_INVALID;
    }
    return event->propose_count <= raft_room(raft) ? 0 : KV_ERR_BUSY;
}

static int recalled_commit_check(const struct raft *raft, uint64_t index)
{
    const bool is_early = raft->role == RAFT_FOLLOWER && raft->leader == 0;
    return is_early && raft->commit_index < index && index <= raft->durable.index ? 0
                                                                                  : KV_ERR_INVALID;
}

/* Returns 0 if the event can be handled. Changes nothing. */
static int event_check(const struct raft *raft, const struct raft_event *event)
{
    switch (event->type) {
    case RAFT_RECEIVED:
        return message_event_check(raft, event);
    case RAFT_MEMBERSHIP_PROPOSED:
    case RAFT_TRANSFER_ASKED:
    case RAFT_PROPOSED:
        return leader_request_check(raft, event);
    case RAFT_READ_ASKED:
    case RAFT_HEARTBEAT_ASKED:
    case RAFT_STEP_DOWN_ASKED:
        return check_quorum_leads_at(raft, event->now_ms) ? 0 : KV_ERR_NOT_LEADER;
    case RAFT_COMPACTED:
        return snapshot_check_compacted(raft, &event->compacted);
    case RAFT_INSTALLED:
        return snapshot_check_installed(raft, &event->installed);
    case RAFT_COMMIT_RECALLED:
        return recalled_commit_check(raft, event->commit_index);
    case RAFT_CUT:
        return split_check_cut(raft, &event->cut);
    case RAFT_TICKED:
    case RAFT_ABSTAINED:
    case RAFT_STORED:
    case RAFT_SNAPSHOT_ENDED:
        return 0;
    }
    return KV_ERR_INVALID;
}

static void receive(struct raft *raft, const struct raft_event *event)
{
    const struct raft_message *message = event->message;
    switch (message->type) {
    case RAFT_VOTE_REQUEST:
        election_vote_request(raft, message);
        break;
    case RAFT_VOTE_RESPONSE:
        election_vote_response(raft, message);
        break;
    case RAFT_APPEND_REQUEST:
        follower_append(raft, event);
        break;
    case RAFT_APPEND_RESPONSE:
        leader_append_response(raft, message);
        break;
    case RAFT_SNAPSHOT_REQUEST:
        snapshot_request(raft, message);
        break;
    case RAFT_TIMEOUT_NOW:
        transfer_timeout_now(raft, message);
        break;
    }
}

static void stored(struct raft *raft)
{
    if (raft->role == RAFT_LEADER) {
        leader_stored(raft);
        return;
    }
    follower_stored(raft);
    election_stored(raft);
}

static void dispatch(struct raft *raft, const struct raft_event *event)
{
    switch (event->type) {
    case RAFT_TICKED:
    case RAFT_ABSTAINED:
        break;
    case RAFT_RECEIVED:
        receive(raft, event);
        break;
    case RAFT_PROPOSED:
        leader_propose(raft, event->propose_count);
        break;
    case RAFT_READ_ASKED:
        read_index_request(raft, event->read_tag);
        break;
    case RAFT_HEARTBEAT_ASKED:
        leader_send_heartbeats(raft);
        break;
    case RAFT_STORED:
        stored(raft);
        break;
    case RAFT_COMPACTED:
        snapshot_compacted(raft, &event->compacted);
        break;
    case RAFT_SNAPSHOT_ENDED:
        snapshot_transfer_ended(raft, &event->snapshot_ended);
        break;
    case RAFT_INSTALLED:
        snapshot_installed(raft, &event->installed);
        break;
    case RAFT_MEMBERSHIP_PROPOSED:
        membership_change_propose(raft, event->membership);
        break;
    case RAFT_TRANSFER_ASKED:
        transfer_start(raft, event->transfer_to);
        break;
    case RAFT_STEP_DOWN_ASKED:
        transfer_before_step_down(raft);
        role_step_down(raft);
        break;
    case RAFT_COMMIT_RECALLED:
        commit_to(raft, event->commit_index);
        raft->verified = raft->commit_index;
        break;
    case RAFT_CUT:
        split_cut(raft, &event->cut);
        break;
    }
}

int raft_step(struct raft *raft, const struct raft_event *event, struct raft_effects *ret_effects)
{
    CHECK(event->now_ms >= raft->now_ms);
    int err = event_check(raft, event);
    if (err != 0) {
        return err;
    }
    /* An append has at most RAFT_RUNS_MAX new terms; a no-op starts one. */
    err = log_terms_reserve(&raft->log, RAFT_RUNS_MAX + 1);
    if (err == 0) {
        err = memberships_reserve(&raft->memberships, event->membership_count + 1);
    }
    if (err != 0) {
        return err;
    }
    enum raft_role role = raft->role;
    uint64_t term = raft->term;
    uint64_t leader = raft->leader;
    raft->now_ms = event->now_ms;
    effects_begin(raft, ret_effects);
    if (event->type == RAFT_STORED) {
        /*
         * Even a late report from the disk ends a stall, so it counts before the stall is checked.
         */
        durable_stored(&raft->durable, event->ticket);
    }
    check_quorum_step(raft, event);
    dispatch(raft, event);
    if (raft->role == RAFT_LEADER) {
        leader_timer(raft);
        transfer_continue(raft);
        if (raft->pause_check.round == 0) {
            membership_change_continue(raft);
        }
    } else if (event_is_tick(event)) {
        /* Only a tick may start an election: after a pause, messages from the leader may wait
         * behind other events. */
        election_timer(raft, event->type == RAFT_ABSTAINED);
    }
    effects_end(raft);
    ret_effects->role_changed = role != raft->role || term != raft->term || leader != raft->leader;
#ifndef NDEBUG
    raft_check(raft);
#endif
    return 0;
}

/* ---- accessors ---- */

enum raft_role raft_role(const struct raft *raft)
{
    return raft->role;
}

uint64_t raft_id(const struct raft *raft)
{
    return raft->config.id;
}

uint64_t raft_term(const struct raft *raft)
{
    return raft->term;
}

uint64_t raft_voted_for(const struct raft *raft)
{
    return raft->voted_for;
}

uint64_t raft_leader(const struct raft *raft)
{
    return raft->leader;
}

uint64_t raft_commit_index(const struct raft *raft)
{
    return raft->commit_index;
}

uint64_t raft_last_index(const struct raft *raft)
{
    return raft->log.last;
}

uint64_t raft_durable_index(const struct raft *raft)
{
    return raft->durable.index;
}

uint64_t raft_base_index(const struct raft *raft)
{
    return raft->log.base.index;
}

uint64_t raft_term_at(const struct raft *raft, uint64_t index)
{
    return log_terms_at(&raft->log, index);
}

uint64_t raft_match_index(const struct raft *raft, uint64_t id)
{
    if (raft->role != RAFT_LEADER) {
        return 0;
    }
    if (id == raft->config.id) {
        return raft->durable.index;
    }
    for (size_t i = 0; i < raft->peer_count; i++) {
        if (raft->peers[i].id == id) {
            return raft->peers[i].progress.match;
        }
    }
    return 0;
}

uint64_t raft_room(const struct raft *raft)
{
    uint64_t in_flight = raft->log.last - raft->commit_index;
    if (raft->role != RAFT_LEADER || raft->transfer.target != 0 || raft->pause_check.round != 0 ||
        in_flight >= raft->config.uncommitted_max) {
        return 0;
    }
    return raft->config.uncommitted_max - in_flight;
}

const struct raft_logged_membership *raft_membership(const struct raft *raft)
{
    return memberships_newest(&raft->memberships);
}

const struct raft_membership *raft_membership_at(const struct raft *raft, uint64_t index)
{
    return &memberships_at(&raft->memberships, index)->membership;
}

uint64_t raft_election_count(const struct raft *raft)
{
    return raft->election_count;
}

bool raft_is_repairing(const struct raft *raft)
{
    return repair_is_pending(raft);
}

bool raft_lease_holds(const struct raft *raft, uint64_t now_ms)
{
    CHECK(now_ms >= raft->now_ms);
    return check_quorum_leads_at(raft, now_ms) && lease_holds(raft, now_ms);
}

uint64_t raft_transfer_target(const struct raft *raft)
{
    return raft->transfer.target;
}
