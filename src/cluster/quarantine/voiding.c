#include "cluster/quarantine/voiding.h"

#include "base/mutation.h"
#include "cluster/cluster_clock.h"
#include "cluster/disk/disk_full.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "cluster/quarantine/explain.h"
#include "wire/native_frames/admin.h"

#include <inttypes.h>

/* ---- what the members report ---- */

static void hear(const struct kvapp_node *node, uint64_t id, uint64_t index, uint64_t hold_index,
                 struct testimony *testimony)
{
    struct quarantine_report report;
    if (!quarantine_find_report(node, id, &report)) {
        testimony->absent = MUTATION(void_unasked) ? 0 : id;
        return;
    }
    testimony->applied_by = report.applied_index >= index ? id : testimony->applied_by;
    testimony->finished_by = report.finished_index >= index ? id : testimony->finished_by;
    testimony->doubtful = (report.doubts & DOUBT_OWN) != 0 ? id : testimony->doubtful;
    testimony->covers_removed |=
        report.finished_index + 1 >= index && (report.doubts & DOUBT_REMOVED) == 0;
    testimony->lacks_hold = report.hold_index != hold_index ? id : testimony->lacks_hold;
}

struct testimony voiding_testimony(const struct kvapp_node *node, uint64_t index,
                                   uint64_t hold_index)
{
    const struct raft *raft = node->core.raft;
    struct testimony testimony = {0};
    if (index <= raft_base_index(raft)) {
        testimony.applied_by = node->config.id;
        testimony.finished_by = testimony.applied_by;
        return testimony;
    }
    const struct raft_membership *heard = NULL;
    const uint64_t newest = raft_membership(raft)->index;
    for (uint64_t at = index; at == index || at <= newest; at++) {
        const struct raft_membership *members = raft_membership_at(raft, at);
        for (size_t i = 0; members != heard && i < members->count; i++) {
            if (members->members[i].child == 0) { /* A new server gets only applied entries. */
                hear(node, members->members[i].id, index, hold_index, &testimony);
            }
        }
        heard = members;
    }
    return testimony;
}

/* Whether a majority of the data voters is held at the entry, or with `counts_absent` may be. Each
 * witness lets the cluster run without one data voter, which then does not count. */
static bool is_majority_held(const struct kvapp_node *node, uint64_t index, bool counts_absent)
{
    const struct raft_membership *members = newest_members(node);
    size_t voters = 0;
    size_t held = 0;
    size_t absent = 0;
    size_t witnesses = 0;
    for (size_t i = 0; i < members->count; i++) {
        const struct raft_member *member = &members->members[i];
        struct quarantine_report report;
        const bool reports = quarantine_find_report(node, member->id, &report);
        if (member->voter && member_is_witness(node, member->id)) {
            witnesses += reports;
        } else if (member->voter) {
            voters++;
            absent += !reports;
            /* A server that is still replaying its log does not know yet. */
            const bool knows =
                reports && (report.held_index != 0 || report.applied_index + 1 >= index);
            held += knows ? report.held_index == index : counts_absent;
        }
    }
    return 2 * held > voters - (counts_absent ? 0 : least(absent, witnesses));
}

bool voiding_has_majority(const struct kvapp_node *node, uint64_t index)
{
    return is_majority_held(node, index, false) &&
           voiding_testimony(node, index, 0).applied_by == 0;
}

bool voiding_is_possible(const struct quarantine *quarantine)
{
    const struct held_entry *held = &quarantine->held;
    return held_entry_is_read(held) && held->has_command &&
           decisions_find_void(&quarantine->decisions, held->index, UINT64_MAX) == NULL;
}

/* ---- decisions ---- */

static void propose(struct kvapp_node *node, const struct decision *decision)
{
    struct buf payload = {0};
    decision_encode(decision, &payload);
    if (raft_room(node->core.raft) > 0 && disk_full_has_room(node->disk_full, payload.size)) {
        const struct entry entry = {
            .index = raft_last_index(node->core.raft) + 1,
            .term = raft_term(node->core.raft),
            .time_ms = cluster_clock_now_ms(node),
            .kind = ENTRY_DECISION,
            .payload = buf_slice(&payload),
        };
        storage_append(node->core.storage, &entry);
        disk_full_staged(node->disk_full, payload.size);
        CHECK(decisions_add(&node->quarantine->decisions, entry.index, entry.payload) == 0);
        CHECK(step_event(node, (struct raft_event){.type = RAFT_PROPOSED, .propose_count = 1}) ==
              0);
        TRACE(&node->trace, TRACE_INFO,
              "logging the decision to %s entry %" PRIu64 " as entry %" PRIu64,
              decision_name(decision->kind), decision->ranges[0].first, entry.index);
    }
    buf_done(&payload);
}

static void propose_range(struct kvapp_node *node, enum decision_kind kind, uint64_t first,
                          uint64_t last)
{
    propose(node, &(struct decision){.kind = kind, .range_count = 1, .ranges = {{first, last}}});
}

/* With proof, nobody has seen any later entry either. Voiding all of them also removes every retry,
 * and every other request that would hit the same bug. An operator's VOID may lose acknowledged
 * writes, so it is as small as possible. */
static void end_hold(struct kvapp_node *node, const struct logged_decision *hold)
{
    const struct held_entry *held = &node->quarantine->held;
    const uint64_t index = decision_subject(hold);
    const struct testimony testimony = voiding_testimony(node, index, hold->index);
    const bool is_forced = node->quarantine->forced_index == index;
    const bool all_obey = testimony.lacks_hold == 0;
    const bool has_recovered =
        !testimony_is_proof(&testimony) && !is_majority_held(node, index, true);
    if (testimony.applied_by != 0 ||
        (!is_forced && (testimony.finished_by != 0 || has_recovered))) {
        propose_range(node, DECISION_RELEASE, index, index);
    } else if (all_obey && testimony_is_proof(&testimony)) {
        propose_range(node, DECISION_VOID, index, raft_last_index(node->core.raft));
    } else if (all_obey && is_forced && held->index == index && held->next > hold->index) {
        propose(node, &held->dependents.decision);
    }
}

void voiding_step(struct kvapp_node *node)
{
    const struct quarantine *quarantine = node->quarantine;
    const struct logged_decision *hold =
        decisions_open_hold(&quarantine->decisions, kv_applied_index(node_kv(node)), UINT64_MAX);
    if (hold != NULL) {
        end_hold(node, hold);
        return;
    }
    const struct decisions *decisions = &quarantine->decisions;
    const bool is_deciding =
        decisions->count > 0 && decisions->at[decisions->count - 1].index > node->core.commit_index;
    if (is_deciding || node->level.used < LEVEL_FLOOR || !voiding_is_possible(quarantine)) {
        return;
    }
    const uint64_t index = quarantine->held.index;
    const struct testimony testimony = voiding_testimony(node, index, 0);
    if (quarantine->forced_index == index
            ? testimony.applied_by == 0
            : testimony_is_proof(&testimony) && is_majority_held(node, index, false)) {
        propose_range(node, DECISION_HOLD, index, index);
    }
}

/* ---- an operator's request ---- */

/* An operator's request to void the held entry (ADMIN_VOID). It only waives the proof that no
 * server has applied the entry; the functions above log the decisions. */

static const struct logged_decision *void_of(const struct quarantine *quarantine, uint64_t index)
{
    const struct logged_decision *logged =
        decisions_find_void(&quarantine->decisions, index, UINT64_MAX);
    return logged != NULL && decision_subject(logged) == index ? logged : NULL;
}

bool quarantine_serve_void(struct kvapp_node *node, const struct admin_request *request,
                           int *ret_status, struct buf *text)
{
    const struct logged_decision *logged = void_of(node->quarantine, request->target);
    if (logged != NULL) {
        *ret_status = 0;
        buf_print(text, "entry %" PRIu64 " is void", request->target);
        return logged->index <= node->core.commit_index;
    }
    *ret_status = quarantine_plan_void(node, request->target, request->force, text);
    if (*ret_status == KV_ERR_BUSY) {
        /* The leader must also read its own HOLD. If the request lapsed meanwhile, the leader would
         * release an entry that was applied before, and start over forever. */
        if (request->force && !request->dry_run &&
            node->quarantine->held.index == request->target) {
            node->quarantine->forced_index = request->target;
        }
        return false;
    }
    if (*ret_status != 0 || request->dry_run) {
        return true;
    }
    buf_clear(text);
    node->quarantine->forced_index = request->target;
    return false;
}
