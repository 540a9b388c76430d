/*
 * Only followers compare digests, so the leader learns everything from their notices. Lost notices
 * are repeated.
 *
 *     follower ── DIFFERS ──► leader ── OPEN ──► all members
 *                                    ◄─ AGREES ─ each data member whose next digest matches
 *              ◄─ OUTVOTED ── if the leader and those that agree are a majority
 *
 * Followers that differ from the leader may also differ from each other. So a leader never
 * concludes that it is wrong: it hands over, and is outvoted like any other follower.
 *
 * A dispute is stored in the crash record, so the disk formats stay the same. That file is not
 * synced, but both servers store the dispute, and the next comparison finds a mismatch again.
 */
#include "cluster/state_machine/dispute.h"

#include "base/hash.h"
#include "base/mutation.h"
#include "cluster/interface/health.h"
#include "cluster/known_members.h"
#include "cluster/members/leadership_transfer.h"
#include "cluster/node.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/snapshots/snapshots.h"
#include "wire/peer_frames/report.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    NOTICE_MS = 500,
    HAND_OVER_MS = 10 * 1000, /* Without a majority for any state, leadership keeps rotating. */
};

const char dispute_sentence[] = "the data of two servers has diverged, so the cluster has stopped "
                                "serving: see `kvapp client health`";

/* ---- the mark ---- */

/* A data member that restarts as a witness keeps its mark, but has no state to dispute. */
bool dispute_is_open(const struct kvapp_node *node)
{
    return node->dispute->mark.opponent != 0 && !node->config.is_witness;
}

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
    struct dispute_mark mark = node->dispute->mark;
    if (node->shared.stopped_err == KV_ERR_DIVERGED) {
        mark.opponent = 0; /* The next process has no state to protect, and needs a snapshot. */
    }
    mark.checksum = checksum_of(&mark, node->cluster_id, node->incarnation);
    node->machine.record->dispute = mark;
    quarantine_save_record_soon(node->quarantine);
}

/* ---- beginning and end ---- */

bool dispute_explain(const struct kvapp_node *node, char *text, size_t size)
{
    const struct dispute_mark *mark = &node->dispute->mark;
    if (!dispute_is_open(node)) {
        return false;
    }
    (void)snprintf(
        text, size,
        "nodes %" PRIu64 " and %" PRIu64 " have diverged by entry %" PRIu64
        ", and refuse clients until a majority shows which is right. Copy both data "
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
    node->dispute->notice_ms = 0;
    node->digest->sent_ms = 0; /* The other servers may end the dispute within a round trip. */
    node->shared.more_work = true;
    snapshot_stop(node);
    CHECK(dispute_explain(node, text, sizeof text));
    TRACE(&node->trace, TRACE_ERROR, "%s", text);
}

void dispute_start(struct kvapp_node *node)
{
    const struct dispute_mark *saved = &node->machine.record->dispute;
    if (dispute_mark_is_valid(saved, node->cluster_id, node->incarnation)) {
        node->dispute->mark = *saved;
    }
    if (dispute_is_open(node)) {
        halt(node);
    }
}

static void begin(struct kvapp_node *node, uint64_t opponent, uint64_t index)
{
    struct dispute_mark *mark = &node->dispute->mark;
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
    node->dispute->mark =
        (struct dispute_mark){.distrusted_index = raft_last_index(node->core.raft)};
    node->dispute->differing_term = 0;
    save_mark(node);
    TRACE(&node->trace, TRACE_WARN, "the divergence is resolved: node %" PRIu64 " %s", id, reason);
}

/* An earlier match proves nothing: both servers may still be replaying their logs. */
static bool is_ended_by_match(const struct kvapp_node *node, uint64_t index)
{
    return dispute_is_open(node) && index >= node->dispute->mark.index;
}

static void notify(struct kvapp_node *node, uint64_t id, enum dispute_notice_kind kind,
                   uint64_t index)
{
    struct send_buffer *out = shared_send_buffer(&node->shared, id);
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

/* A server that has only differed from an earlier leader may agree with the present one. */
static bool differs_from_leader(const struct kvapp_node *node)
{
    return dispute_is_open(node) && node->dispute->differing_term == raft_term(node->core.raft);
}

void dispute_note_mismatch(struct kvapp_node *node, uint64_t leader, uint64_t term, uint64_t index)
{
    if (node->dispute->differing_term != term) {
        node->dispute->differing_term = term;
        node->dispute->notice_ms = 0;
        node->shared.more_work = true;
    }
    begin(node, leader, index);
}

/* A server that needs a snapshot cannot compare digests, and its state is of no further use. */
bool dispute_refuses_snapshot(struct kvapp_node *node, uint64_t from)
{
    if (dispute_is_open(node) && from == node->core.leader) {
        node->dispute->differing_term = raft_term(node->core.raft);
    }
    return dispute_is_open(node);
}

void dispute_note_match(struct kvapp_node *node, uint64_t leader, uint64_t index)
{
    if (node->dispute->asked_by == leader) {
        node->dispute->asked_by = 0;
        notify(node, leader, DISPUTE_AGREES, index);
    }
    if (is_ended_by_match(node, index)) {
        end(node, leader, "has the same state");
    }
}

/* ---- the leader counts ---- */

static struct dispute_tally *current_tally(struct kvapp_node *node)
{
    struct dispute_tally *tally = &node->dispute->tally;
    if (tally->term != raft_term(node->core.raft)) {
        *tally = (struct dispute_tally){.term = raft_term(node->core.raft)};
    }
    return tally;
}

/* Returns the slot for a member's report. There are as many slots as members. */
static struct dispute_report *report_of(struct kvapp_node *node, uint64_t id)
{
    struct dispute_report *unused = NULL;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        struct dispute_report *report = &current_tally(node)->reports[i];
        if (report->id == id) {
            return report;
        }
        if (node_member(&node->core, report->id) == NULL) {
            unused = report;
        }
    }
    CHECK(unused != NULL);
    *unused = (struct dispute_report){0};
    return unused;
}

static bool differs(const struct dispute_report *report)
{
    return report->id != 0 && !report->agrees;
}

/* The reports of the data voters. */
struct count {
    size_t voters;
    size_t agreeing; /* including the leader */
    size_t differing;
    uint64_t index; /* the last entry at which any member is known to differ; 0: none does */
};

static struct count count_reports(struct kvapp_node *node)
{
    const struct raft_membership *members = logged_members(node);
    struct count count = {.index = node->dispute->mark.index};
    for (size_t i = 0; i < members->count; i++) {
        const struct dispute_report *report = report_of(node, members->members[i].id);
        count.index = differs(report) ? larger(count.index, report->index) : count.index;
    }
    for (size_t i = 0; i < members->count; i++) {
        const uint64_t id = members->members[i].id;
        const struct dispute_report *report = report_of(node, id);
        if (is_data_voter(node, id)) {
            count.voters++;
            count.agreeing +=
                id == node->config.id || (report->agrees && report->index >= count.index);
            count.differing += differs(report);
        }
    }
    return count;
}

static void outvote(struct kvapp_node *node, uint64_t index)
{
    struct dispute_tally *tally = current_tally(node);
    tally->confirmed_index = index;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (differs(&tally->reports[i])) {
            notify(node, tally->reports[i].id, DISPUTE_OUTVOTED, index);
        }
        tally->reports[i] = (struct dispute_report){0};
    }
    if (dispute_is_open(node)) {
        end(node, node->config.id, "has the same state as a majority");
    }
}

/* Takes the voters in a cycle, so that leadership reaches a majority's state if there is one. */
static void hand_over(struct kvapp_node *node)
{
    const struct raft_membership *members = logged_members(node);
    const struct raft_member *self = node_member(&node->core, node->config.id);
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (self == NULL || now_ms < node->dispute->hand_over_ms || !leadership_may_pass(node)) {
        return;
    }
    for (size_t i = 1; i < members->count; i++) {
        const struct raft_member *next =
            &members->members[((size_t)(self - members->members) + i) % members->count];
        if (differs(report_of(node, next->id)) && leadership_could_pass_to(node, next) &&
            leadership_transfer_is_caught_up(node, next->id)) {
            TRACE(&node->trace, TRACE_WARN,
                  "a majority differs from this server's state: transfers leadership to node "
                  "%" PRIu64,
                  next->id);
            node->dispute->hand_over_ms = now_ms + HAND_OVER_MS;
            (void)leadership_pass_to(node, next->id);
            return;
        }
    }
}

/* A joint membership has two majorities, so the decision waits for the end of the change. */
static void decide(struct kvapp_node *node)
{
    const struct count count = count_reports(node);
    if (count.index == 0 || logged_members(node)->joint) {
        return;
    }
    const uint64_t opponent = node->dispute->mark.opponent;
    if (2 * count.agreeing > count.voters || MUTATION(outvote_alone)) {
        outvote(node, count.index);
    } else if (2 * count.differing > count.voters) {
        hand_over(node);
    } else if (count.differing == 0 && node_member(&node->core, opponent) != NULL) {
        const struct dispute_report *report = report_of(node, opponent);
        if (report->agrees && is_ended_by_match(node, report->index)) {
            end(node, opponent, "has the same state");
        }
    }
}

static void take_report(struct kvapp_node *node, struct dispute_report report)
{
    if (!report.agrees && report.index <= current_tally(node)->confirmed_index) {
        notify(node, report.id, DISPUTE_OUTVOTED, current_tally(node)->confirmed_index);
        return;
    }
    struct dispute_report *known = report_of(node, report.id);
    if (!report.agrees && differs(known)) {
        return; /* Under load, the other reports would never catch up with a rising index. */
    }
    *known = report;
    if (!report.agrees && is_data_voter(node, report.id)) {
        begin(node, report.id, report.index);
    }
    decide(node);
}

static bool has_differing_member(struct kvapp_node *node)
{
    const struct dispute_tally *tally = current_tally(node);
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (differs(&tally->reports[i]) && node_member(&node->core, tally->reports[i].id) != NULL) {
            return true;
        }
    }
    return false;
}

/* ---- a witness ---- */

static void distrust(struct kvapp_node *node, uint64_t index)
{
    if (index > node->dispute->mark.distrusted_index) {
        node->dispute->mark.distrusted_index = index;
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
    const struct dispute *dispute = node->dispute;
    const uint64_t newest = storage_snapshot_newest(node->core.storage);
    if (is_distrusted(dispute, newest) ||
        is_distrusted(dispute, storage_snapshot_oldest(node->core.storage))) {
        snapshot_want(node->snapshot, larger(newest, dispute->mark.distrusted_index) + 1);
    }
}

/* The opponent's removal may need the vote of a member that is far behind. */
bool dispute_allows_sending(const struct kvapp_node *node, uint64_t to, uint64_t index)
{
    const struct dispute *dispute = node->dispute;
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

/* Version 0.8 discards its state after any mismatch, unless the leader has asked for a report. */
void dispute_announce(struct kvapp_node *node, uint64_t to)
{
    const uint32_t level = level_of_peer(node, to);
    const bool asks = level != 0 && !member_is_witness(node, to) &&
                      (has_differing_member(node) || level < LEVEL_DISPUTES);
    if (dispute_is_open(node) || asks) {
        notify(node, to, DISPUTE_OPEN, node->dispute->mark.index);
    }
}

static void give_way(struct kvapp_node *node, uint64_t leader)
{
    shared_stop(&node->shared, KV_ERR_DIVERGED,
                "state digest mismatch at entry %" PRIu64
                ": a majority agrees with the leader, node %" PRIu64
                ". This server is shutting down. After a restart, it moves its log and snapshots "
                "aside and recovers from the other servers",
                node->dispute->mark.index, leader);
    node->shared.more_work = true;
    save_mark(node);
}

static void take_notice(struct kvapp_node *node, uint64_t from, struct dispute_notice notice)
{
    struct dispute *dispute = node->dispute;
    const bool is_report = notice.kind == DISPUTE_DIFFERS || notice.kind == DISPUTE_AGREES;
    if (is_report && node_leads(node)) {
        take_report(node,
                    (struct dispute_report){from, notice.index, notice.kind == DISPUTE_AGREES});
    } else if (notice.kind == DISPUTE_OPEN) {
        dispute->asked_by = from;
    } else if (notice.kind == DISPUTE_OUTVOTED && from == node->core.leader &&
               differs_from_leader(node)) {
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
    } else if (!node->config.is_witness && node_member(&node->core, from) != NULL) {
        take_notice(node, from, notice);
    }
    return 0;
}

/* SETTLED is repeated indefinitely, because a witness may be down for any length of time. */
static void send_notices(struct kvapp_node *node)
{
    const struct dispute *dispute = node->dispute;
    const struct raft_membership *members = newest_members(node);
    for (size_t i = 0; i < members->count; i++) {
        const uint64_t id = members->members[i].id;
        const bool is_witness = member_is_witness(node, id);
        if (dispute_is_open(node) && is_witness) {
            dispute_announce(node, id);
        } else if (id == node->core.leader && differs_from_leader(node)) {
            notify(node, id, DISPUTE_DIFFERS, dispute->mark.index);
        } else if (is_witness) {
            notify(node, id, DISPUTE_SETTLED, dispute->mark.distrusted_index);
        }
    }
}

void dispute_step(struct kvapp_node *node)
{
    struct dispute *dispute = node->dispute;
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
        if (node_leads(node)) {
            decide(node);
        }
    }
}
