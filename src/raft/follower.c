/*
 * The follower's part of log replication (§5.3): it makes its log equal to the leader's and
 * acknowledges entries that are durable.
 *
 * `verified` is the last index up to which this term's leader has shown that the logs are equal.
 * The follower acknowledges and commits nothing beyond it, because the leader may be about to
 * overwrite the entries after it. The follower removes entries only where they contradict the
 * leader's, so a delayed old append removes nothing. Committed entries are in the log of every
 * later leader (§5.4.3), so they are verified from the start. That includes compacted entries,
 * whose terms are not known any more.
 *
 * An acknowledgement waits until the entries are durable, and one acknowledgement covers all
 * appends that arrived meanwhile. The follower replies to a heartbeat immediately, with the last
 * index that is durable by then. Refusals never wait.
 */
#include "raft/internal.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/mutation.h"
#include "raft/repair.h"

#include <inttypes.h>

static struct raft_append_response *add_response(struct raft *raft, uint64_t to)
{
    struct raft_message *message = effects_message(raft, RAFT_APPEND_RESPONSE, to);
    message->append_response = (struct raft_append_response){.success = false};
    return &message->append_response;
}

void follower_refuse_old_term(struct raft *raft, const struct raft_message *message)
{
    /*
     * The reply has only the current term. The sender may have restarted and now lead this term
     * itself, and then an index or heartbeat round from before its restart would mislead it.
     */
    (void)add_response(raft, message->from);
    TRACE_STEP(raft, "%s from %" PRIu64 " refused: term %" PRIu64 " is old, own term %" PRIu64,
               message->type == RAFT_APPEND_REQUEST ? "append" : "snapshot", message->from,
               message->term, raft->term);
}

/*
 * Returns for how long this server withholds its vote. Each reply contains this time, because the
 * leader may be configured with other timeouts.
 */
static uint32_t promise_ms(const struct raft *raft)
{
    uint64_t ms = raft->config.lease ? raft->config.election_min_ms : 0;
    return ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
}

static void refuse(struct raft *raft, const struct raft_message *message)
{
    if (repair_awaits_term(raft)) {
        return;
    }
    const struct raft_append_request *request = &message->append_request;
    struct raft_append_response *response = add_response(raft, message->from);
    CHECK(request->prev_index > 0);
    response->lost = repair_is_pending(raft);
    response->prev_index = request->prev_index;
    response->read_round = request->read_round;
    response->promise_ms = promise_ms(raft);
    uint64_t hint = log_terms_match_bound(&raft->log, request->prev_index - 1, request->prev_term);
    hint = larger(hint, raft->log.base.index);
    response->hint_index = hint;
    response->hint_term = log_terms_at(&raft->log, hint);
    TRACE_STEP(raft,
               "append from %" PRIu64 " refused in term %" PRIu64 ": no entry %" PRIu64 ":%" PRIu64
               ", hint %" PRIu64 ":%" PRIu64,
               message->from, raft->term, request->prev_index, request->prev_term, hint,
               response->hint_term);
}

static uint64_t durable_match(const struct raft *raft)
{
    if (MUTATION(ack_before_sync)) {
        return raft->verified;
    }
    return raft->durable.index < raft->verified ? raft->durable.index : raft->verified;
}

/* Sends the pending acknowledgement, if it covers `match_min` or answers a heartbeat. */
static void acknowledge(struct raft *raft, uint64_t match_min)
{
    struct pending_ack *ack = &raft->ack;
    uint64_t match = durable_match(raft);
    if (!ack->pending || !term_is_durable(raft) || repair_awaits_term(raft) ||
        (!ack->heartbeat && match < match_min)) {
        return;
    }
    CHECK(raft->leader != 0);
    struct raft_append_response *response = add_response(raft, raft->leader);
    response->success = true;
    response->lost = repair_is_pending(raft);
    response->prev_index = ack->prev_index;
    response->match_index = match;
    response->read_round = ack->read_round;
    response->promise_ms = promise_ms(raft);
    ack->match_sent = match;
    ack->heartbeat = false;
    ack->pending = match < raft->verified;
}

/* Appends the new entries, after removing the first one that contradicts them and everything after
 * it. */
static void append_entries(struct raft *raft, const struct raft_event *event)
{
    const struct raft_message *message = event->message;
    const struct raft_append_request *request = &message->append_request;
    uint64_t first = request->prev_index + 1;
    uint64_t last = request->prev_index + request->entry_count;
    uint64_t from = append_terms_first_difference(&raft->log, request);
    if (from > last) {
        TRACE_STEP(raft,
                   "append from %" PRIu64 " in term %" PRIu64 ": already has %" PRIu64 "..%" PRIu64,
                   message->from, raft->term, first, last);
        return;
    }
    if (from <= raft->log.last) {
        CHECK(from > raft->commit_index);
        CHECK(from > raft->verified);
        TRACE_STEP(raft,
                   "truncates %" PRIu64 "..%" PRIu64 " of term %" PRIu64 " for leader %" PRIu64
                   " of term %" PRIu64,
                   from, raft->log.last, log_terms_at(&raft->log, from), message->from, raft->term);
        effects_truncate(raft, from);
    }
    uint64_t run_first = first;
    for (size_t i = 0; i < request->run_count; i++) {
        uint64_t run_end = run_first + request->runs[i].count;
        if (run_end > from) {
            uint64_t begin = run_first > from ? run_first : from;
            CHECK(log_terms_append(&raft->log, request->runs[i].term, run_end - begin));
        }
        run_first = run_end;
    }
    CHECK(raft->log.last == last);
    effects_store_entries(raft, from);
    membership_change_received(raft, event, from);
    TRACE_STEP(raft,
               "append from %" PRIu64 " in term %" PRIu64 ": appends %" PRIu64 "..%" PRIu64
               " after %" PRIu64 ":%" PRIu64,
               message->from, raft->term, from, last, from - 1, log_terms_at(&raft->log, from - 1));
}

void follower_append(struct raft *raft, const struct raft_event *event)
{
    const struct raft_message *message = event->message;
    const struct raft_append_request *request = &message->append_request;
    if (message->term < raft->term) {
        follower_refuse_old_term(raft, message);
        return;
    }
    role_follow(raft, message->term, message->from);
    if (request->prev_index > raft->log.last ||
        (request->prev_index >= raft->log.base.index &&
         log_terms_at(&raft->log, request->prev_index) != request->prev_term)) {
        refuse(raft, message);
        return;
    }
    if (request->entry_count > 0) {
        append_entries(raft, event);
    }
    uint64_t last = request->prev_index + request->entry_count;
    if (MUTATION(truncate_on_any_append) && last < raft->log.last && last >= raft->commit_index) {
        effects_truncate(raft, last + 1);
        raft->verified = last;
    }
    raft->verified = larger(raft->verified, last);
    uint64_t commit =
        request->commit_index < raft->verified ? request->commit_index : raft->verified;
    if (MUTATION(unclamped_commit)) {
        commit = request->commit_index < raft->log.last ? request->commit_index : raft->log.last;
    }
    if (commit > raft->commit_index) {
        commit_to(raft, commit);
    }
    raft->membership_may_be_old = !request->removal;
    raft->ack.pending = true;
    raft->ack.heartbeat = raft->ack.heartbeat || request->entry_count == 0;
    raft->ack.prev_index = request->prev_index;
    raft->ack.read_round = larger(raft->ack.read_round, request->read_round);
    acknowledge(raft, last);
}

void follower_acknowledge(struct raft *raft, uint64_t prev)
{
    CHECK(raft->role == RAFT_FOLLOWER && raft->leader != 0);
    CHECK(prev <= raft->verified);
    raft->ack.pending = true;
    raft->ack.prev_index = prev;
    acknowledge(raft, prev);
}

void follower_stored(struct raft *raft)
{
    CHECK(raft->role == RAFT_FOLLOWER || !raft->ack.pending);
    /* Acknowledge even a single new entry, because that moves the leader's window forward. */
    uint64_t next = raft->ack.match_sent + 1;
    acknowledge(raft, next < raft->verified ? next : raft->verified);
}
