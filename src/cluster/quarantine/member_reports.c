/*
 * The reports that servers exchange. A held server sends its report to all members several times a
 * second, and they reply with theirs. Suspects are repeated once a second, so that servers which
 * restart or join learn them. A healthy cluster sends nothing.
 */
#include "cluster/node.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/snapshots/catch_up.h"
#include "cluster/snapshots/snapshots.h"
#include "raft/repair.h"

enum {
    HELD_PERIOD_MS = 100,
    SUSPECTS_PERIOD_MS = 1000,
    CLEARED_MS = 5000,         /* how long to report a success, since older reports may undo it */
    VALID_MS = 2000,           /* A member that has not reported for this long counts as absent. */
    SNAPSHOT_PERIOD_MS = 5000, /* between two offers to a held member */
};

/* The timing modes for demonstrations run a turn only once a period. */
static uint64_t valid_ms(const struct kvapp_node *node)
{
    return VALID_MS + (uint64_t)node->config.timing.election_max_ms;
}

static bool is_recent(const struct kvapp_node *node, const struct heard_report *member)
{
    return member->id != 0 && shared_now_ms(&node->shared) - member->heard_ms < valid_ms(node);
}

/* Returns the recent report of another member, or NULL. */
static const struct quarantine_report *find_heard(const struct kvapp_node *node, uint64_t id)
{
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (node->quarantine->reports[i].id == id &&
            is_recent(node, &node->quarantine->reports[i])) {
            return &node->quarantine->reports[i].report;
        }
    }
    return NULL;
}

/* Whether this server's log ends before the entry at which the reporting server is held. */
static bool lacks_held_entry(const struct kvapp_node *node, const struct quarantine_report *report)
{
    return raft_last_index(node->core.raft) <= report->applied_index;
}

bool quarantine_needs_decision(const struct kvapp_node *node)
{
    const struct quarantine_report *leader = find_heard(node, node->core.leader);
    return (leader != NULL && leader->hold_index != 0 && !lacks_held_entry(node, leader)) ||
           decisions_open_hold(&node->quarantine->decisions, kv_applied_index(node_kv(node)),
                               node->core.commit_index) != NULL;
}

/* A server reports a HOLD only if it can neither lose it nor still finish the held entry. */
static uint64_t obeyed_hold(const struct kvapp_node *node, uint64_t applied)
{
    /* A learner that skips the log cannot store the HOLD. README.md says why it need not. */
    const struct quarantine_report *leader = find_heard(node, node->core.leader);
    if (catch_up_awaits_snapshot(node) && leader != NULL && lacks_held_entry(node, leader)) {
        return leader->hold_index;
    }
    const struct logged_decision *hold =
        decisions_open_hold(&node->quarantine->decisions, applied, node->core.commit_index);
    const bool obeys = hold != NULL && hold->index <= node->core.commit_index &&
                       hold->index <= raft_durable_index(node->core.raft) &&
                       (state_machine_paused_call(&node->machine) != STATE_CALL_APPLY ||
                        state_machine_entry_index(&node->machine) < decision_subject(hold));
    return obeys ? hold->index : 0;
}

struct quarantine_report quarantine_own_report(const struct kvapp_node *node)
{
    const uint64_t applied = kv_applied_index(node_kv(node));
    const uint64_t snapshot = storage_snapshot_newest(node->core.storage);
    const uint64_t finished = node->quarantine->record->finished_index;
    /* The record keeps this doubt until the server has the cluster's feature level. */
    const uint32_t resolved = node->quarantine->knows_own_past ? DOUBT_OWN : 0;
    return (struct quarantine_report){
        .held_index = quarantine_own_hold(node),
        .applied_index = snapshot > applied ? snapshot : applied,
        .finished_index = snapshot > finished ? snapshot : finished,
        .hold_index = obeyed_hold(node, applied),
        .doubts = (node->quarantine->record->doubts & ~resolved) |
                  (snapshot > finished ? DOUBT_REMOVED : 0),
        .wants_snapshot = quarantine_wants_snapshot(node, UINT64_MAX) && snapshot <= applied,
    };
}

bool quarantine_find_report(const struct kvapp_node *node, uint64_t id,
                            struct quarantine_report *ret_report)
{
    if (id == node->config.id) {
        *ret_report = quarantine_own_report(node);
        return true;
    }
    const struct quarantine_report *heard = find_heard(node, id);
    if (heard != NULL) {
        *ret_report = *heard;
    }
    return heard != NULL;
}

/* ---- sending ---- */

static void send_report(const struct shared *shared, uint64_t to,
                        const struct quarantine_report *report)
{
    struct send_buffer *out = shared_send_buffer(shared, to);
    if (out != NULL) {
        quarantine_report_encode(report, send_buffer_begin(out));
        send_buffer_end(out);
    }
}

void quarantine_send_reports(struct kvapp_node *node)
{
    struct quarantine *quarantine = node->quarantine;
    const struct shared *shared = &node->shared;
    const uint64_t now_ms = shared_now_ms(shared);
    const uint64_t since_ms = now_ms - quarantine->reported_ms;
    const bool is_urgent = quarantine_is_held(quarantine) || now_ms < quarantine->asked_until_ms ||
                           quarantine_own_hold(node) != 0;
    if (is_urgent ? since_ms < HELD_PERIOD_MS
                  : since_ms < SUSPECTS_PERIOD_MS ||
                        quarantine->record->suspects.count + quarantine->cleared.count == 0) {
        return;
    }
    /* A copy gets no entries while the leader is held, so the leader must not wait for it. */
    if (repair_awaits_term(node->core.raft)) {
        return;
    }
    quarantine->reported_ms = now_ms;
    struct quarantine_report report = quarantine_own_report(node);
    suspects_report(&quarantine->record->suspects, io_wall_ms(shared->io), &report);
    for (size_t i = 0; i < quarantine->cleared.count && report.suspect_count < SUSPECTS_MAX; i++) {
        report.suspects[report.suspect_count++] =
            (struct reported_suspect){.fingerprint = quarantine->cleared.at[i].fingerprint};
    }
    const struct raft_membership *members = newest_members(node);
    for (size_t i = 0; i < members->count; i++) {
        send_report(shared, members->members[i].id, &report);
    }
    /* A learner that skips the log may not know its leader as a member. */
    if (catch_up_awaits_snapshot(node) && node->core.leader != 0 &&
        raft_find_member(members, node->core.leader) == NULL) {
        send_report(shared, node->core.leader, &report);
    }
}

static void remove_cleared(struct quarantine *quarantine)
{
    for (size_t i = 0; i < quarantine->cleared.count; i++) {
        suspects_remove(&quarantine->record->suspects, quarantine->cleared.at[i].fingerprint);
    }
}

void quarantine_clear(struct kvapp_node *node, const struct evidence *evidence)
{
    evidence_add_to(evidence, &node->quarantine->cleared, io_wall_ms(node->io) + CLEARED_MS);
    remove_cleared(node->quarantine);
    node->quarantine->reported_ms = 0;
    quarantine_send_reports(node);
}

/* The client retries at another server as soon as its connection breaks, long before this server
 * has restarted. The state machine may be corrupt, so the report proves nothing about it. */
void quarantine_send_warning(const struct kvapp_node *node, const struct suspects *suspects)
{
    struct quarantine_report report = {.doubts = DOUBTS_ALL};
    suspects_report(suspects, io_wall_ms(node->io), &report);
    uint8_t bytes[QUARANTINE_REPORT_SIZE_MAX];
    struct buf frame = {.data = bytes, .capacity = sizeof bytes}; /* The heap may be corrupt. */
    quarantine_report_encode(&report, &frame);
    const struct raft_membership *members = newest_members(node);
    for (size_t i = 0; i < members->count && report.suspect_count > 0; i++) {
        const uint64_t id = members->members[i].id;
        struct send_buffer *out = shared_send_buffer(&node->shared, id);
        if (out != NULL) {
            io_send_before_crash(node->io, out->stream, buf_slice(&frame));
        }
    }
}

/* ---- receiving ---- */

/* Returns the member's slot, or else the one that was heard of least recently. */
static struct heard_report *slot_of(struct quarantine *quarantine, uint64_t id)
{
    struct heard_report *oldest = &quarantine->reports[0];
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        struct heard_report *member = &quarantine->reports[i];
        if (member->id == id) {
            return member;
        }
        oldest = member->heard_ms < oldest->heard_ms ? member : oldest;
    }
    *oldest = (struct heard_report){.id = id};
    return oldest;
}

int quarantine_received(struct kvapp_node *node, uint64_t from, struct slice payload)
{
    struct quarantine_report report;
    const int err = quarantine_report_decode(payload, &report);
    if (err != 0) {
        return err;
    }
    struct heard_report *member = slot_of(node->quarantine, from);
    member->report = report;
    member->heard_ms = shared_now_ms(&node->shared);
    if (report.held_index != 0 || report.hold_index != 0) {
        node->quarantine->asked_until_ms = member->heard_ms + valid_ms(node);
    }
    suspects_learn(&node->quarantine->record->suspects, io_wall_ms(node->io), &report);
    remove_cleared(node->quarantine);
    return 0;
}

/* ---- a fault of one server ---- */

bool quarantine_has_snapshot_for(const struct kvapp_node *node, uint64_t id)
{
    struct quarantine_report report;
    const uint64_t newest = storage_snapshot_newest(node->core.storage);
    return quarantine_find_report(node, id, &report) && report.wants_snapshot &&
           report.held_index <= newest && dispute_allows_sending(node, id, newest);
}

void quarantine_offer_snapshots(struct kvapp_node *node)
{
    const uint64_t now_ms = shared_now_ms(&node->shared);
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        struct heard_report *member = &node->quarantine->reports[i];
        if (is_recent(node, member) && member->report.wants_snapshot &&
            now_ms >= member->snapshot_ms &&
            (!node->config.is_witness || quarantine_has_snapshot_for(node, member->id)) &&
            snapshot_offer_to(node, member->id, member->report.held_index)) {
            member->snapshot_ms = now_ms + SNAPSHOT_PERIOD_MS;
        }
    }
}

/* An entry that waits for memory cannot be abandoned, and the snapshot would not fit either. */
bool quarantine_wants_snapshot(const struct kvapp_node *node, uint64_t index)
{
    const uint64_t held = quarantine_own_hold(node);
    return held != 0 && held <= index &&
           state_machine_paused_call(&node->machine) == STATE_CALL_NONE;
}
