/*
 * Validates received messages. A message that is not for this server, contradicts itself, or claims
 * something that no correct server could claim, is refused before it changes anything. The rest of
 * the core can therefore assert what follows from Raft. Messages from servers outside the
 * membership are accepted; membership_change.c says why.
 */
#include "raft/internal.h"

#include "kvapp/err.h"

#include <inttypes.h>

/* Whether the position is possible: index and term are both 0 (before the first entry) or both not,
 * and the term is not in the future. */
static bool position_is_valid(uint64_t index, uint64_t term, uint64_t term_max)
{
    return (index == 0) == (term == 0) && term <= term_max;
}

static bool runs_are_valid(const struct raft_append_request *request, uint64_t term_max)
{
    if (request->run_count > RAFT_RUNS_MAX || request->prev_index > UINT64_MAX / 4 ||
        request->entry_count > UINT64_MAX / 4) {
        return false;
    }
    uint64_t term = request->prev_term;
    uint64_t left = request->entry_count;
    for (size_t i = 0; i < request->run_count; i++) {
        const struct raft_run *run = &request->runs[i];
        bool rises = i == 0 ? run->term >= term : run->term > term;
        if (!rises || run->term == 0 || run->term > term_max || run->count == 0 ||
            run->count > left) {
            return false;
        }
        term = run->term;
        left -= run->count;
    }
    return left == 0;
}

/* Returns the index up to which the log of a leader of this term must be equal to this log: the
 * commit index, or a higher index that this leader has already verified. */
static uint64_t last_known_equal(const struct raft *raft, uint64_t term)
{
    uint64_t commit = raft->commit_index;
    return term == raft->term && raft->verified > commit ? raft->verified : commit;
}

/* Whether the append contradicts entries that must be in the leader's log. */
static bool contradicts_log(const struct raft *raft, const struct raft_message *message)
{
    const struct raft_append_request *request = &message->append_request;
    uint64_t fixed = last_known_equal(raft, message->term);
    const struct log_position *base = &raft->log.base;
    uint64_t last = request->prev_index + request->entry_count;
    if (request->prev_index < base->index) {
        /* The terms of compacted entries are unknown, but terms never fall along a log. */
        uint64_t last_term = request->run_count == 0 ? request->prev_term
                                                     : request->runs[request->run_count - 1].term;
        if (request->prev_term > base->term || (last < base->index && last_term > base->term)) {
            return true;
        }
    } else if (request->prev_index > raft->log.last ||
               log_terms_at(&raft->log, request->prev_index) != request->prev_term) {
        return request->prev_index <= fixed;
    }
    uint64_t first_new = append_terms_first_difference(&raft->log, request);
    return first_new <= last && first_new <= fixed;
}

/*
 * Whether the sender can be the leader of the message's term: no other server is known to lead it.
 */
static bool can_be_leader(const struct raft *raft, const struct raft_message *message)
{
    if (message->term == raft->term &&
        (raft->role == RAFT_LEADER ||
         (raft->term_leader != 0 && raft->term_leader != message->from))) {
        TRACE(raft->config.trace, TRACE_ERROR,
              "servers %" PRIu64 " and %" PRIu64 " both lead term %" PRIu64, raft->term_leader,
              message->from, raft->term);
        return false;
    }
    return true;
}

static bool append_request_is_valid(const struct raft *raft, const struct raft_message *message)
{
    const struct raft_append_request *request = &message->append_request;
    if (!position_is_valid(request->prev_index, request->prev_term, message->term) ||
        !runs_are_valid(request, message->term)) {
        return false;
    }
    if (message->term < raft->term) {
        return true;
    }
    if (!can_be_leader(raft, message)) {
        return false;
    }
    if (contradicts_log(raft, message)) {
        TRACE(raft->config.trace, TRACE_ERROR,
              "append from %" PRIu64 " in term %" PRIu64 " after %" PRIu64 ":%" PRIu64
              " contradicts the committed log, commit %" PRIu64,
              message->from, message->term, request->prev_index, request->prev_term,
              raft->commit_index);
        return false;
    }
    return true;
}

static bool append_response_is_valid(const struct raft *raft, const struct raft_message *message)
{
    const struct raft_append_response *response = &message->append_response;
    if (message->term != raft->term || raft->role != RAFT_LEADER) {
        return true;
    }
    if (response->prev_index > raft->log.last || response->read_round > raft->reads.round) {
        return false;
    }
    if (response->success) {
        return response->match_index <= raft->log.last;
    }
    if (response->prev_index == 0) {
        /* Without a previous index, the response only reports that the term of the append was too
         * old. */
        return response->hint_index == 0 && response->hint_term == 0 && response->read_round == 0;
    }
    return position_is_valid(response->hint_index, response->hint_term, message->term);
}

bool snapshot_is_possible(const struct raft *raft, uint64_t term, struct log_position position)
{
    const struct log_terms *log = &raft->log;
    if (position.index == 0 || position.index > UINT64_MAX / 4 || position.term == 0 ||
        position.term > term) {
        return false;
    }
    if (position.index < log->base.index) {
        return position.term <= log->base.term;
    }
    uint64_t fixed = last_known_equal(raft, term);
    if (position.index <= fixed) {
        return position.term == log_terms_at(log, position.index);
    }
    return position.term >= log_terms_at(log, fixed);
}

static bool snapshot_request_is_valid(const struct raft *raft, const struct raft_message *message)
{
    const struct raft_snapshot_request *request = &message->snapshot_request;
    const struct log_position position = {.index = request->index, .term = request->term};
    return message->term < raft->term ||
           (can_be_leader(raft, message) && snapshot_is_possible(raft, message->term, position));
}

int message_check(const struct raft *raft, const struct raft_message *message)
{
    const uint64_t self = raft->config.id;
    if (message->from == 0 || message->from == self || message->to != self || message->term == 0) {
        return KV_ERR_INVALID;
    }
    bool valid = false;
    switch (message->type) {
    case RAFT_VOTE_REQUEST:
        /* The last entry of a candidate is of an earlier term than the one it wants to lead. */
        valid = position_is_valid(message->vote_request.last_index, message->vote_request.last_term,
                                  message->term - 1) &&
                !(message->vote_request.pre && message->vote_request.transfer);
        break;
    case RAFT_VOTE_RESPONSE:
        valid = true;
        break;
    case RAFT_APPEND_REQUEST:
        valid = append_request_is_valid(raft, message);
        break;
    case RAFT_APPEND_RESPONSE:
        valid = append_response_is_valid(raft, message);
        break;
    case RAFT_SNAPSHOT_REQUEST:
        valid = snapshot_request_is_valid(raft, message);
        break;
    case RAFT_TIMEOUT_NOW:
        /* A leader sends this only to a server that replied in its term. */
        valid = message->term <= raft->term &&
                !(message->term == raft->term && raft->role == RAFT_LEADER);
        break;
    }
    return valid ? 0 : KV_ERR_INVALID;
}
