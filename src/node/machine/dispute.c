/*
 * Only followers compare digests, so the leader learns everything from their notices. Lost notices
 * are repeated. A cluster that has never had a dispute sends none.
 *
 *     follower ── DIFFERS ──► leader ── OPEN ──► all members
 *                                    ◄─ AGREES ─ a data voter whose next digest matches
 *              ◄─ OUTVOTED ── if that voter is a third server
 *
 * A dispute is stored in the crash record, so the disk formats stay the same. That file is not
 * synced, but both servers store the dispute, and the next comparison finds a mismatch again.
 */
#include "node/machine/dispute.h"

#include "base/hash.h"
#include "node/node.h"
#include "protocol/peer/dispute.h"

#include <inttypes.h>
#include <stdio.h>

enum { NOTICE_MS = 500 };

const char dispute_sentence[] = "the data of two servers has diverged, so the cluster has stopped "
                                "serving: see `kvapp client health`";

/* ---- the mark ---- */

/* The seed keeps a mark from being used with another data directory. */
static uint64_t checksum_of(const struct dispute_mark *mark, uint64_t cluster_id,
                            uint64_t incarnation)
{
    return hash_bytes_seeded(mark, offsetof(struct dispute_mark, checksum),
                             cluster_id ^ incarnation);
}

bool dispute_mark_is_valid(const struct dispute_mark *mark, uint64_t cluster_id,
                           uint64_t incarnation)
{
    return mark->checksum == checksum_of(mark, cluster_id, incarnation);
}

static void save_mark(struct kvapp_node *node)
{
    struct dispute_mark mark = node->dispute.mark;
    if (node->shared.stopped_err == KV_ERR_DIVERGED) {
        mark.opponent = 0; /* The next process has no state to protect, and needs a snapshot. */
    }
    mark.checksum = checksum_of(&mark, node->cluster_id, node->incarnation);
    node->machine.record->dispute = mark;
    quarantine_save_record_soon(&node->quarantine);
}

/* ---- beginning and end ---- */

bool dispute_explain(const struct kvapp_node *node, char *text, size_t size)
{
    const struct dispute_mark *mark = &node->dispute.mark;
    if (!dispute_is_open(node)) {
        return false;
    }
    (void)snprintf(
        text, size,
        "nodes %" PRIu64 " and %" PRIu64 " have diverged by entry %" PRIu64
        ", and refuse clients until it is known which is right. Copy both data "
        "directories, restart both servers, and start any stopped member. If this "
        "persists, back up both with `kvapp rewind DIR --to-end`, restore the backups "
        "on test servers, and compare them with `kvapp migrate --verify`. Then stop the "
        "wrong server, and run `kvapp client member remove ID --force` (see RECOVERY.md)",
        node->config.id, mark->opponent, mark->index);
    return true;
}

static void halt(struct kvapp_node *node)
{
    char text[HEALTH_SENTENCE_SIZE];
    node->dispute.notice_ms = 0;
    node->digest.sent_ms = 0; /* A third server may end the dispute within a round trip. */
    node->shared.more_work = true;
    snapshot_stop(node);
    CHECK(dispute_explain(node, text, sizeof text));
    TRACE(&node->trace, TRACE_ERROR, "%s", text);
}

void dispute_start(struct kvapp_node *node)
{
    const struct dispute_mark *saved = &node->machine.record->dispute;
    if (dispute_mark_is_valid(saved, node->cluster_id, node->incarnation)) {
        node->dispute.mark = *saved;
    }
    if (dispute_is_open(node)) {
        halt(node);
    }
}

static void begin(struct kvapp_node *node, uint64_t opponent, uint64_t index)
{
    struct dispute_mark *mark = &node->dispute.mark;
    const bool was_open = dispute_is_open(node);
    mark->opponent = opponent;
    mark->index = larger(mark->index, index);
    save_mark(node);
    if (!was_open) {
        halt(node);
    }
}

static void end(struct kvapp_node *node, uint64_t id, const char *reason)
{
    node->dispute = (struct dispute){.mark.distrusted_index = raft_last_index(node->core.raft)};
    save_mark(node);
    TRACE(&node->trace, TRACE_WARN, "the divergence is resolved: node %" PRIu64 " %s", id, reason);
}

/* An earlier match proves nothing: both servers may still be replaying their logs. */
static bool is_ended_by_match(const struct kvapp_node *node, uint64_t index)
{
    return dispute_is_open(node) && index >= node->dispute.mark.index;
}

static void notify(struct kvapp_node *node, uint64_t id, enum dispute_notice_kind kind,
                   uint64_t index)
{
    struct send_buffer *out = level_send_buffer(&node->shared, id, LEVEL_WITNESS);
    if (out != NULL) {
        dispute_notice_encode(&(struct dispute_notice){index, kind}, send_buffer_begin(out));
        send_buffer_end(out);
    }
}

/* ---- a follower compares ---- */

static bool is_data_voter(const struct kvapp_node *node, uint64_t id)
{
    const struct raft_member *member = node_member(&node->core, id);
    return member != NULL && member->voter && !member_is_witness(node, id);
}

/* A voter that is not connected to this server may be a witness, whatever it was before. */
static bool may_have_witness(const struct kvapp_node *node, uint64_t leader)
{
    const struct raft_membership *members = newest_members(node);
    for (size_t i = 0; i < members->count && level_of(members) >= LEVEL_WITNESS; i++) {
        const uint64_t id = members->members[i].id;
        struct peer_view peer;
        if (members->members[i].voter && id != node->config.id && id != leader &&
            !(shared_find_peer(&node->shared, id, &peer) && peer.is_connected)) {
            return true;
        }
    }
    return witness_voter_count(node) > 0;
}

bool dispute_note_mismatch(struct kvapp_node *node, uint64_t leader, uint64_t index)
{
    /* A leader that is already in a dispute may owe its quorum to its opponent. */
    const bool keeps_quorum = node->dispute.asked_by == leader || may_have_witness(node, leader);
    if (dispute_is_open(node) || (is_data_voter(node, node->config.id) && keeps_quorum)) {
        begin(node, leader, index);
    }
    return dispute_is_open(node);
}

void dispute_note_match(struct kvapp_node *node, uint64_t leader, uint64_t index)
{
    if (node->dispute.asked_by == leader) {
        node->dispute.asked_by = 0;
        notify(node, leader, DISPUTE_AGREES, index);
    }
    if (is_ended_by_match(node, index)) {
        end(node, leader, "has the same state");
    }
}

/* ---- a witness ---- */

static void distrust(struct kvapp_node *node, uint64_t index)
{
    if (index > node->dispute.mark.distrusted_index) {
        node->dispute.mark.distrusted_index = index;
        save_mark(node);
        TRACE(&node->trace, TRACE_WARN,
              "the snapshots up to entry %" PRIu64 " may be those of a diverged server: this "
              "witness does not send them, and replaces them as soon as it can",
              index);
    }
}

static bool is_distrusted(const struct dispute *dispute, uint64_t index)
{
    return index != 0 && index <= dispute->mark.distrusted_index;
}

/* The older snapshot is replaced too, because a restart falls back to it after damage. */
void dispute_step_witness(struct kvapp_node *node)
{
    const struct dispute *dispute = &node->dispute;
    const uint64_t newest = storage_snapshot_newest(node->core.storage);
    if (is_distrusted(dispute, newest) ||
        is_distrusted(dispute, storage_snapshot_oldest(node->core.storage))) {
        snapshot_want(&node->snapshot, larger(newest, dispute->mark.distrusted_index) + 1);
    }
}

/* The opponent's removal may need the vote of a member that is far behind. */
bool dispute_allows_sending(const struct kvapp_node *node, uint64_t to, uint64_t index)
{
    const struct dispute *dispute = &node->dispute;
    if (node->config.is_witness) {
        return !is_distrusted(dispute, index);
    }
    if (!dispute_is_open(node) || member_is_witness(node, to)) {
        return true;
    }
    const struct raft_member *opponent = node_member(&node->core, dispute->mark.opponent);
    return opponent == NULL || (opponent->voter_old && !opponent->voter);
}

/* ---- notices ---- */

void dispute_announce(struct kvapp_node *node, uint64_t to)
{
    if (dispute_is_open(node)) {
        notify(node, to, DISPUTE_OPEN, node->dispute.mark.index);
    }
}

static void give_way(struct kvapp_node *node, uint64_t leader)
{
    shared_stop(&node->shared, KV_ERR_DIVERGED,
                "state digest mismatch at entry %" PRIu64
                ": a third server agrees with the leader, node %" PRIu64
                ". This server is shutting down. After a restart, it moves its log and snapshots "
                "aside and recovers from the other servers",
                node->dispute.mark.index, leader);
    node->shared.more_work = true;
    save_mark(node);
}

static void take_notice(struct kvapp_node *node, uint64_t from, struct dispute_notice notice)
{
    struct dispute *dispute = &node->dispute;
    if (notice.kind == DISPUTE_DIFFERS) {
        begin(node, from, notice.index);
    } else if (notice.kind == DISPUTE_OPEN) {
        dispute->asked_by = from;
    } else if (notice.kind == DISPUTE_AGREES && is_ended_by_match(node, notice.index)) {
        if (from != dispute->mark.opponent) {
            notify(node, dispute->mark.opponent, DISPUTE_OUTVOTED, notice.index);
        }
        end(node, from, "has the same state");
    } else if (notice.kind == DISPUTE_OUTVOTED && dispute_is_open(node)) {
        give_way(node, from);
    }
}

int dispute_received(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct dispute_notice notice;
    const int err = dispute_notice_decode(payload, &notice);
    if (err != 0) {
        return err;
    }
    if (node->config.is_witness && notice.kind == DISPUTE_OPEN) {
        distrust(node, storage_snapshot_newest(node->core.storage));
    } else if (node->config.is_witness && notice.kind == DISPUTE_SETTLED) {
        distrust(node, notice.index);
    } else if (!node->config.is_witness && is_data_voter(node, from)) {
        take_notice(node, from, notice);
    }
    return 0;
}

/* SETTLED is repeated indefinitely, because a witness may be down for any length of time. */
static void send_notices(struct kvapp_node *node)
{
    const struct dispute *dispute = &node->dispute;
    const struct raft_membership *members = newest_members(node);
    for (size_t i = 0; i < members->count; i++) {
        const uint64_t id = members->members[i].id;
        const bool is_witness = member_is_witness(node, id);
        if (dispute_is_open(node) && is_witness) {
            dispute_announce(node, id);
        } else if (dispute_is_open(node) && id == node->core.leader) {
            notify(node, id, DISPUTE_DIFFERS, dispute->mark.index);
        } else if (is_witness) {
            notify(node, id, DISPUTE_SETTLED, dispute->mark.distrusted_index);
        }
    }
}

void dispute_step(struct kvapp_node *node)
{
    struct dispute *dispute = &node->dispute;
    if (!dispute_is_open(node) && dispute->mark.distrusted_index == 0) {
        return;
    }
    if (dispute_is_open(node) && node_member(&node->core, dispute->mark.opponent) == NULL &&
        node->core.commit_index >=
            larger(dispute->mark.index, raft_membership(node->core.raft)->index)) {
        end(node, dispute->mark.opponent, "was removed");
    }
    if (shared_now_ms(&node->shared) >= dispute->notice_ms) {
        dispute->notice_ms = shared_now_ms(&node->shared) + NOTICE_MS;
        send_notices(node);
    }
}
