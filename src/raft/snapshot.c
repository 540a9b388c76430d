/*
 * Log compaction and snapshots (§7). A snapshot holds the effects of all entries up to its last
 * one. The driver makes, sends and keeps snapshots. This file decides which follower needs one, and
 * keeps the log consistent with them.
 *
 *     own snapshot durable ─► snapshot_compacted: the log begins later; which followers need more?
 *                                                                       │ snapshot_start_transfer
 *     leader    request ◄─ snapshot_retry_transfer, if it failed ◄─ SNAPSHOT (progress.h)
 *                  │                                                 ▲ snapshot_transfer_ended
 *     follower     └─► snapshot_request: wanted? ─► the driver receives it
 *                                                       └─► durable ─► snapshot_installed
 *
 * An installed snapshot raises the commit index to its last entry, because it holds only committed
 * ones. If the log has an entry with the same index and term, the entries after it stay, and the
 * entries before it are removed by the next RAFT_COMPACTED. Otherwise the whole log is useless,
 * because it ends before that entry or contradicts it. The reply to the leader then waits until the
 * reset of the log is durable.
 *
 * A snapshot is valid whoever sent it, and in whatever term. A candidate installs one too, and
 * gives up its election if its log is replaced, because its vote requests described that log. A
 * leader ignores snapshots: it already has every committed entry, and commits them with its no-op.
 */
#include "raft/internal.h"

#include "base/amounts.h"
#include "base/assert.h"
#include "base/mutation.h"
#include "kvapp/err.h"

#include <inttypes.h>

/* ---- the own log ---- */

int snapshot_check_compacted(const struct raft *raft, const struct raft_compacted *compacted)
{
    uint64_t durable = raft->durable.index;
    if (durable < raft->log.base.index) {
        durable = raft->log.base.index; /* the snapshot is durable, the reset of the log not yet */
    }
    return compacted->compacted_index <= compacted->snapshot_index &&
                   compacted->snapshot_index <= raft->commit_index &&
                   compacted->snapshot_index <= durable
               ? 0
               : KV_ERR_INVALID;
}

void snapshot_compacted(struct raft *raft, const struct raft_compacted *compacted)
{
    struct log_terms *log = &raft->log;
    if (compacted->snapshot_index > raft->snapshot.index) {
        raft->snapshot.index = compacted->snapshot_index;
        raft->snapshot.term = log_terms_at(log, compacted->snapshot_index);
    }
    if (compacted->compacted_index <= log->base.index) {
        return;
    }
    log_terms_compact(log, compacted->compacted_index);
    memberships_compact(&raft->memberships, compacted->compacted_index);
    TRACE_STEP(raft,
               "log compacted up to %" PRIu64 ":%" PRIu64 ", snapshot at %" PRIu64 ":%" PRIu64
               ", term %" PRIu64,
               log->base.index, log->base.term, raft->snapshot.index, raft->snapshot.term,
               raft->term);
    for (size_t i = 0; raft->role == RAFT_LEADER && i < raft->peer_count; i++) {
        struct peer *peer = &raft->peers[i];
        if (!peer_is_self(raft, peer) && peer->progress.state != PROGRESS_SNAPSHOT &&
            peer->progress.next <= log->base.index) {
            snapshot_start_transfer(raft, peer);
        }
    }
}

/* ---- leader ---- */

/* Offers the newest snapshot, unless one is still being sent: there is one transfer at a time. */
static void offer(struct raft *raft, struct peer *peer)
{
    if (peer->progress.sending != 0) {
        return;
    }
    CHECK(raft->snapshot.index >= raft->log.base.index);
    peer->progress.sending = raft->snapshot.index;
    struct raft_message *message = effects_message(raft, RAFT_SNAPSHOT_REQUEST, peer->id);
    message->snapshot_request = (struct raft_snapshot_request){
        .index = raft->snapshot.index,
        .term = raft->snapshot.term,
    };
    TRACE_STEP(raft, "snapshot to %" PRIu64 " in term %" PRIu64 ": up to %" PRIu64 ":%" PRIu64,
               peer->id, raft->term, raft->snapshot.index, raft->snapshot.term);
}

void snapshot_start_transfer(struct raft *raft, struct peer *peer)
{
    progress_snapshot(&peer->progress, raft->snapshot.index + 1);
    offer(raft, peer);
}

void snapshot_retry_transfer(struct raft *raft, struct peer *peer)
{
    if (peer->progress.state == PROGRESS_SNAPSHOT && peer->progress.sending == 0) {
        snapshot_start_transfer(raft, peer);
    }
}

void snapshot_transfer_ended(struct raft *raft, const struct raft_snapshot_ended *ended)
{
    struct peer *peer = peer_find(raft, ended->id);
    if (raft->role != RAFT_LEADER || peer == NULL || peer->progress.sending == 0 ||
        peer->progress.sending != ended->index) {
        return; /* The transfer belongs to an earlier leadership of this server. */
    }
    struct progress *progress = &peer->progress;
    progress->sending = 0;
    TRACE_STEP(raft, "snapshot to %" PRIu64 " up to %" PRIu64 " %s, term %" PRIu64, peer->id,
               ended->index, ended->ok ? "is installed" : "failed", raft->term);
    /* If the log was compacted further meanwhile, the next heartbeat offers a newer snapshot. */
    if (ended->ok && progress->state == PROGRESS_SNAPSHOT && ended->index >= raft->log.base.index) {
        leader_probe(raft, peer, ended->index + 1);
    }
}

void snapshot_acknowledged(struct raft *raft, struct peer *peer)
{
    struct progress *progress = &peer->progress;
    if (progress->state != PROGRESS_SNAPSHOT || progress->sending == 0 ||
        progress->match < progress->sending) {
        return;
    }
    TRACE_STEP(raft,
               "snapshot to %" PRIu64 " up to %" PRIu64
               " is installed, but the log begins later, term"
               " %" PRIu64,
               peer->id, progress->sending, raft->term);
    progress->sending = 0;
}

/* ---- follower ---- */

void snapshot_request(struct raft *raft, const struct raft_message *message)
{
    const struct raft_snapshot_request *request = &message->snapshot_request;
    if (message->term < raft->term) {
        follower_refuse_old_term(raft, message);
        return;
    }
    role_follow(raft, message->term, message->from);
    if (request->index <= raft->commit_index) {
        follower_acknowledge(raft, request->index);
        return;
    }
    /* A snapshot holds entries that the leader committed. If a crash took the leader's term from
     * the disk but not the snapshot, this server could follow an older leader that lacks those
     * entries. */
    raft->effects->snapshot_wanted = term_is_durable(raft);
    raft->effects->snapshot_index = request->index;
    raft->effects->snapshot_term = request->term;
    TRACE_STEP(raft, "snapshot from %" PRIu64 " up to %" PRIu64 ":%" PRIu64 " is %s, term %" PRIu64,
               message->from, request->index, request->term,
               raft->effects->snapshot_wanted ? "wanted" : "refused until the term is durable",
               raft->term);
}

int snapshot_check_installed(const struct raft *raft, const struct raft_installed *installed)
{
    const struct log_position position = {.index = installed->index, .term = installed->term};
    if (!snapshot_is_possible(raft, raft->term, position) ||
        !membership_is_valid(installed->membership)) {
        return KV_ERR_INVALID;
    }
    /* This server led the current term, so it had everything that was committed before, and no
     * other server can commit more in this term. */
    bool led = raft->term_leader == raft->config.id;
    return led && position.index > raft->commit_index &&
                   log_terms_at(&raft->log, position.index) != position.term
               ? KV_ERR_INVALID
               : 0;
}

static void install(struct raft *raft, struct log_position position,
                    const struct raft_membership *membership)
{
    bool keeps = MUTATION(keep_conflicting_log) && position.index <= raft->log.last;
    if (log_terms_at(&raft->log, position.index) == position.term || keeps) {
        /* The entry itself may not be durable yet, but the snapshot is. */
        durable_raise(&raft->durable, position.index);
    } else {
        if (raft->role != RAFT_FOLLOWER) {
            role_abandon_election(raft);
        }
        effects_reset(raft, position, membership);
        raft->snapshot = position;
    }
    commit_to(raft, position.index);
    raft->verified = larger(raft->verified, position.index);
}

void snapshot_installed(struct raft *raft, const struct raft_installed *installed)
{
    const struct log_position position = {.index = installed->index, .term = installed->term};
    if (raft->role == RAFT_LEADER) {
        return;
    }
    if (position.index > raft->commit_index) {
        install(raft, position, installed->membership);
    } else {
        /* The log caught up during the transfer. The snapshot makes its entries durable. */
        durable_raise(&raft->durable, position.index);
    }
    if (raft->role == RAFT_FOLLOWER && raft->leader != 0) {
        follower_acknowledge(raft, position.index);
    }
}
