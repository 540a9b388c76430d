/*
 * A server that lost its log. It still has its term and vote, but not all entries that it
 * acknowledged. Like a new follower it receives appends and snapshots, and acknowledges what is
 * durable. But a quorum counted on the lost entries, and the server's vote could elect a leader
 * that lacks them. So it does not vote or start elections until it again holds every committed
 * entry that it may have acknowledged.
 *
 *     raft_new(lost_until > 0) ─► appends, snapshots ─► repair_advance ─► effects.repaired
 *
 * Let p be the last index that is both committed and durable here. The repair is complete when
 *   - p >= lost_until: no entry that the server ever acknowledged had a higher index; or
 *   - term(p) > lost_term: before the loss, the server neither voted nor acknowledged anything in a
 *     higher term than lost_term.
 *
 * Why that is enough. Leader completeness (§5.4.3) is proved by contradiction. Let a leader of term
 * T commit entry e with index i, and let U be the first later term whose leader lacks e. Some
 * server v acknowledged e in T and then voted in U. The only new case is that v lost e in between.
 * Its term survived the loss, so afterwards v accepted entries only from leaders of T or later. All
 * of these before U have e, because U is the first term whose leader does not. And v voted in U
 * only after its repair:
 *   - If p >= lost_until >= i, then v compared its log up to i with such a leader's log, or
 *     received it in a snapshot of committed entries. So v has e at index i.
 *   - If term(p) = W > lost_term >= T, then v did not vote in W: its term before the loss was at
 *     most lost_term, and it has not voted since. So the usual proof holds for W with another
 *     member of the quorum, and the leader of W has e before its own first entry. An entry of W is
 *     only in logs that are equal to that leader's log up to it, so v has e.
 *
 * In both cases e is durable on v, and v does not vote for a log that lacks it. Entries that v
 * acknowledges after the loss are durable as usual.
 *
 * The first condition completes the repair without an election. The second one works without a loss
 * bound (lost_until is UINT64_MAX), but needs a new term. So when a repairing server holds
 * everything and is still not repaired, the leader transfers leadership to another server that
 * holds everything. If there is none it stays leader, since no other server could win: it and the
 * repairing server may be the only ones that are running.
 *
 * A server that starts from an old copy of its disk has lost its term too. It may have helped to
 * elect a later leader, so its replies could let a deposed leader commit entries and confirm reads.
 * It therefore replies to no append until its leader has returned a read index. The quorum that
 * confirmed this read does not include the silent server, and has a member in common with the
 * quorum of every election. So no later leader had been elected, and the leader's term serves as
 * lost_term. The lost vote of an election that is still open is not covered. With five or more
 * voters, that needs a candidate that is paused from before the server's stop until after this
 * read.
 */
#include "raft/repair.h"

#include "base/assert.h"
#include "base/mutation.h"
#include "raft/internal.h"

#include <inttypes.h>

/* After so many heartbeats without progress, a repairing server needs a new term. */
enum { REPAIR_HEARTBEATS_MAX = 10 };

void repair_start(struct raft *raft, const struct raft_restored *restored)
{
    raft->lost = (struct lost){.last_index = restored->lost_until, .term = restored->lost_term};
    if (repair_awaits_term(raft) && MUTATION(copy_keeps_term)) {
        raft->lost.term = raft->term;
    }
    if (repair_awaits_term(raft)) {
        return;
    }
    if (raft->lost.last_index == UINT64_MAX) {
        TRACE_EVENT(raft,
                    "lost its log: does not vote or start elections in term %" PRIu64
                    " until it holds an entry of a term after %" PRIu64,
                    raft->term, raft->lost.term);
    } else if (repair_is_pending(raft)) {
        TRACE_EVENT(raft,
                    "lost its log: does not vote or start elections in term %" PRIu64
                    " until it holds entry %" PRIu64 " or one of a term after %" PRIu64,
                    raft->term, raft->lost.last_index, raft->lost.term);
    }
}

bool repair_is_pending(const struct raft *raft)
{
    return raft->lost.last_index != 0;
}

bool repair_awaits_term(const struct raft *raft)
{
    return repair_is_pending(raft) && raft->lost.term == REPAIR_TERM_UNKNOWN;
}

void repair_confirm_term(struct raft *raft)
{
    CHECK(repair_awaits_term(raft));
    raft->lost.term = raft->term;
}

void repair_advance(struct raft *raft)
{
    if (!repair_is_pending(raft)) {
        return;
    }
    uint64_t held =
        raft->durable.index < raft->commit_index ? raft->durable.index : raft->commit_index;
    if (held < raft->lost.last_index && log_terms_at(&raft->log, held) <= raft->lost.term) {
        return;
    }
    TRACE_EVENT(raft,
                "has recovered its lost entries, up to %" PRIu64 ":%" PRIu64
                ": votes again in term %" PRIu64,
                held, log_terms_at(&raft->log, held), raft->term);
    raft->lost = (struct lost){.last_index = 0};
    raft->effects->repaired = true;
}

/* Whether the server has been up to date for REPAIR_HEARTBEATS_MAX heartbeats and is still not
 * repaired. */
static bool needs_new_term(const struct raft *raft, struct peer *peer)
{
    struct progress *progress = &peer->progress;
    const bool will_vote = peer->voter || peer->child != 0;
    if (!will_vote || !progress->repairing || progress->match < raft->caught_up_index) {
        progress->repair_heartbeats = 0;
        return false;
    }
    progress->repair_heartbeats++;
    return progress->repair_heartbeats >= REPAIR_HEARTBEATS_MAX;
}

void repair_help_peers(struct raft *raft)
{
    CHECK(raft->role == RAFT_LEADER);
    uint64_t waiting = 0;
    for (size_t i = 0; i < raft->peer_count; i++) {
        struct peer *peer = &raft->peers[i];
        if (!peer_is_self(raft, peer) && needs_new_term(raft, peer)) {
            waiting = peer->id;
            peer->progress.repair_heartbeats = 0;
        }
    }
    const struct peer *next = transfer_best_target(raft);
    if (waiting == 0 || raft->transfer.target != 0 || next == NULL ||
        next->progress.match < raft->caught_up_index ||
        raft->now_ms - next->progress.last_contact_ms >= raft->config.election_min_ms) {
        return;
    }
    TRACE_EVENT(raft,
                "server %" PRIu64
                " is up to date, but needs a new term to complete its repair: ends term %" PRIu64,
                waiting, raft->term);
    transfer_start(raft, next->id);
}
