/*
 * The parent's part: its leader adds the new servers, and decides when to freeze and how that ends.
 *
 * The pause includes the time that the new servers need to apply their backlog. So the leader
 * measures that time with probes, and freezes after a fast one. Each slow probe raises the
 * tolerance, because a distant or busy server may never be fast.
 */
#include "shards/split/driver.h"

#include "base/amounts.h"
#include "base/mutation.h"
#include "cluster/disk/disk_full.h"
#include "cluster/disk/small_disk.h"
#include "cluster/known_members.h"
#include "cluster/members/membership.h"
#include "cluster/members/membership_plan.h"
#include "cluster/node.h"
#include "cluster/propose/propose.h"
#include "cluster/quarantine/quarantine.h"
#include "store/values/links.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    HANDOVER_SIZE = LIMIT(64 * 1024, 0), /* of the log, from FREEZE to the first sweeps */
    PROBE_PARTS = 5,       /* The tolerance begins at this part of a heartbeat, and grows by it. */
    FREEZE_ELECTIONS = 3,  /* election timeouts after which a freeze is aborted */
    RETRY_FREEZES = 4,     /* The parent then serves for this many times as long. */
    ABSENCE_ELECTIONS = 10 /* A new server that is away for longer is reported. */
};

static uint64_t heartbeat_ms(const struct kvapp_node *node)
{
    return node->config.timing.heartbeat_ms;
}

static void send_to_all(struct kvapp_node *node, const struct split_driver *driver,
                        struct split_notice notice)
{
    const struct raft_membership *logged = logged_members(node);
    for (size_t i = 0; i < logged->count; i++) {
        if (logged->members[i].child == driver->child) {
            split_send(node, logged->members[i].id, notice);
        }
    }
}

/* The replies to heartbeats make the core send the entries that it had to hold back. */
static void send_entries(struct kvapp_node *node)
{
    (void)step_event(node, (struct raft_event){.type = RAFT_HEARTBEAT_ASKED});
}

/* ---- the membership ---- */

static void propose_members(struct kvapp_node *node, const struct raft_membership *wanted)
{
    /* If another change is in progress, a later turn tries again. */
    (void)step_event(node,
                     (struct raft_event){.type = RAFT_MEMBERSHIP_PROPOSED, .membership = wanted});
}

void split_parent_remove_servers(struct kvapp_node *node)
{
    if (node->core.hides_new_servers) {
        const struct raft_membership wanted = *newest_members(node);
        propose_members(node, &wanted);
    }
}

/* Whether the membership has exactly the servers of the child's row as new servers. */
static bool are_added(const struct kvapp_node *node, const struct split_driver *driver)
{
    const struct shard_row *row = &driver->row;
    bool are_all = logged_members(node)->count == newest_members(node)->count + row->member_count;
    for (size_t i = 0; are_all && i < row->member_count; i++) {
        const struct raft_member *member = node_member(&node->core, row->members[i].id);
        are_all = member != NULL && member->child == driver->child &&
                  strcmp(member->address, row->members[i].address) == 0;
    }
    return are_all;
}

static bool can_add(const struct kvapp_node *node, const struct shard_row *row)
{
    const struct raft_membership *own = newest_members(node);
    bool has_room = own->count + row->member_count <= RAFT_MEMBERS_MAX;
    for (size_t i = 0; i < row->member_count; i++) {
        has_room &= raft_find_member(own, row->members[i].id) == NULL;
    }
    return has_room;
}

static void add_servers(struct kvapp_node *node, const struct split_driver *driver)
{
    if (node->core.hides_new_servers) { /* They belong to an earlier split. */
        split_parent_remove_servers(node);
        return;
    }
    if (!can_add(node, &driver->row)) {
        return;
    }
    struct raft_membership wanted = *newest_members(node);
    for (size_t i = 0; i < driver->row.member_count; i++) {
        const struct shard_member *listed = &driver->row.members[i];
        struct raft_member *member = &wanted.members[wanted.count++];
        *member = (struct raft_member){.id = listed->id,
                                       .keep_learner = true,
                                       .witness = listed->is_witness,
                                       .child = (uint8_t)driver->child};
        memcpy(member->address, listed->address, sizeof member->address);
    }
    propose_members(node, &wanted);
}

/* ---- copying ---- */

void split_parent_take_progress(struct split_driver *driver, uint64_t from,
                                const struct split_notice *notice)
{
    const struct shard_member *member = shard_row_member(&driver->row, from);
    if (member != NULL) {
        driver->attempt.reports[member - driver->row.members] =
            (struct new_server_report){.is_heard = true,
                                       .is_repairing = notice->kind == SPLIT_REPAIRING,
                                       .index = notice->index,
                                       .capacity = notice->value,
                                       .disk_capacity = notice->disk_capacity};
    }
}

static bool is_too_small(const struct kvapp_node *node, const struct new_server_report *report)
{
    return memory_is_too_small(report->capacity, kv_memory(node_kv(node)),
                               memory_of_whole_indexes(&node->memory),
                               memory_reports(&node->memory)->nearest.memory.state_max);
}

static bool lacks_disk(const struct kvapp_node *node, const struct new_server_report *report)
{
    return report->disk_capacity != 0 && report->disk_capacity < small_disk_needed(node);
}

static bool has_wrong_role(const struct kvapp_node *node, const struct shard_member *listed)
{
    return member_is_witness(node, listed->id) != listed->is_witness;
}

static bool all_have_room(const struct kvapp_node *node, const struct split_driver *driver)
{
    bool have_room = true;
    for (size_t i = 0; have_room && i < driver->row.member_count; i++) {
        const struct new_server_report *report = &driver->attempt.reports[i];
        have_room = report->is_heard && !is_too_small(node, report) && !lacks_disk(node, report) &&
                    !has_wrong_role(node, &driver->row.members[i]);
    }
    return have_room;
}

static bool has_probe_ended(const struct split_driver *driver)
{
    bool has_ended = driver->attempt.probe_index != 0;
    for (size_t i = 0; i < driver->row.member_count; i++) {
        has_ended &= driver->attempt.reports[i].index >= driver->attempt.probe_index;
    }
    return has_ended;
}

/* A full disk takes no puts, but still the few entries of a handover. */
static bool has_log_room(const struct kvapp_node *node)
{
    return disk_full_has_room(node->disk_full, HANDOVER_SIZE) &&
           disk_full_quorum(node->disk_full) != PEER_DISK_PACKED;
}

/* The child's first membership must be final, and the child would miss a later VOID. */
static bool may_freeze(const struct kvapp_node *node, const struct split_driver *driver)
{
    const struct raft_logged_membership *logged = raft_membership(node->core.raft);
    bool is_settled = logged->index <= node->core.commit_index && !logged->membership.joint &&
                      !dispute_is_open(node) && !quarantine_is_held(node->quarantine) &&
                      has_log_room(node) && !level_is_rising(node) &&
                      raft_transfer_target(node->core.raft) == 0 &&
                      links_allow_split(kv_map(node_kv(node))) &&
                      !links_are_being_cut_over(kv_map(node_kv(node)));
    for (size_t i = 0; i < driver->row.member_count; i++) {
        const struct raft_member *member = node_member(&node->core, driver->row.members[i].id);
        is_settled &=
            member->incarnation != 0 && member->witness == driver->row.members[i].is_witness;
    }
    return is_settled;
}

static void freeze(struct kvapp_node *node, const struct split_driver *driver)
{
    const uint64_t generation = raft_term(node->core.raft) >> RAFT_GENERATION_SHIFT;
    split_log(node, "freeze", 2, (uint64_t[]){driver->row.identity, generation});
    propose_hold(node->proposer, true);
}

static void copy(struct kvapp_node *node, struct split_driver *driver)
{
    struct split_attempt *attempt = &driver->attempt;
    const uint64_t now_ms = shared_now_ms(&node->shared);
    const bool is_disk_busy = split_awaits_idle_disk(node);
    if (has_probe_ended(driver)) {
        const uint64_t tolerance_ms = heartbeat_ms(node) * (1 + attempt->slow_probes) / PROBE_PARTS;
        const bool is_fast = now_ms - attempt->probe_ms <= tolerance_ms;
        attempt->slow_probes += !is_fast;
        attempt->probe_index = 0;
        if (is_fast && !is_disk_busy && now_ms >= attempt->retry_ms &&
            all_have_room(node, driver) && may_freeze(node, driver)) {
            freeze(node, driver);
            return;
        }
    }
    if (now_ms < driver->notice_ms) {
        return;
    }
    driver->notice_ms = now_ms + heartbeat_ms(node);
    if (attempt->probe_index == 0) {
        attempt->probe_index = kv_applied_index(node_kv(node));
        attempt->probe_ms = now_ms;
        for (size_t i = 0; i < driver->row.member_count; i++) {
            attempt->reports[i].index = 0; /* An idle shard probes the same index again. */
        }
        send_entries(node);
    }
    send_to_all(node, driver, (struct split_notice){SPLIT_PROBE, attempt->probe_index, 0, 0});
}

/* ---- the outcome ---- */

static void announce(struct kvapp_node *node, struct split_driver *driver, uint64_t time_ms)
{
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if (now_ms >= driver->notice_ms) {
        driver->notice_ms = now_ms + heartbeat_ms(node);
        send_to_all(node, driver,
                    (struct split_notice){SPLIT_RELEASE, driver->split.index, time_ms, 0});
    }
}

static void abort_freeze(struct kvapp_node *node, struct split_driver *driver, uint64_t limit_ms)
{
    TRACE(&node->trace, TRACE_WARN,
          "the new servers of shard %u did not store the last writes in time: this shard accepts "
          "writes again, and tries the split later",
          driver->child);
    driver->attempt.retry_ms = shared_now_ms(&node->shared) + RETRY_FREEZES * limit_ms;
    split_log(node, "abort", 1, &driver->split.index);
}

/* Waits briefly for all new servers, because one that lacks FREEZE delays the child's start. */
static void decide(struct kvapp_node *node, struct split_driver *driver)
{
    struct split_attempt *attempt = &driver->attempt;
    const uint64_t index = driver->split.index;
    if (attempt->frozen_index != index) {
        attempt->frozen_index = index;
        attempt->frozen_ms = shared_now_ms(&node->shared);
        send_entries(node);
    }
    size_t stored = 0;
    for (size_t i = 0; i < driver->row.member_count; i++) {
        stored += raft_match_index(node->core.raft, driver->row.members[i].id) >= index;
    }
    const uint64_t waited_ms = shared_now_ms(&node->shared) - attempt->frozen_ms;
    const uint64_t limit_ms = FREEZE_ELECTIONS * (uint64_t)node->config.timing.election_max_ms;
    const size_t needed = waited_ms < heartbeat_ms(node) ? driver->row.member_count
                                                         : driver->row.member_count / 2 + 1;
    const bool lacks_decision = decisions_commit_limit(node->core.decisions, index) < index;
    if ((stored >= needed || MUTATION(release_early)) && !lacks_decision) {
        TRACE(&node->trace, TRACE_INFO, "handing slots to shard %u after entry %" PRIu64,
              driver->child, index);
        split_log(node, "release", 1, &index);
    } else if (waited_ms >= limit_ms) {
        abort_freeze(node, driver, limit_ms);
    }
    if (MUTATION(announce_unapplied) && stored >= needed) {
        driver->notice_ms = 0;
        announce(node, driver, kv_time_ms(node_kv(node)));
    }
}

/* ---- the turn ---- */

static uint64_t send_limit(const struct kvapp_node *node, const struct split_driver *driver)
{
    if (driver->split.phase != SPLIT_COPYING) {
        return driver->split.index;
    }
    if (!node_leads(node) || !all_have_room(node, driver)) {
        return 0;
    }
    return MUTATION(send_unapplied) ? UINT64_MAX : kv_applied_index(node_kv(node));
}

void split_parent_step(struct kvapp_node *node, struct split_driver *driver)
{
    const uint64_t term = raft_term(node->core.raft);
    if (driver->attempt.term != term) {
        driver->attempt =
            (struct split_attempt){.term = term, .began_ms = shared_now_ms(&node->shared)};
    }
    new_servers_set_limit(node->new_servers, driver->child, send_limit(node, driver));
    if (driver->split.phase == SPLIT_RELEASED) {
        announce(node, driver, driver->split.time_ms);
        return;
    }
    if (!node_leads(node) || propose_has_first(node)) {
        return;
    }
    if (node->core.applied_term != term) {
        if (MUTATION(both_outcomes) && driver->split.phase == SPLIT_FROZEN) {
            abort_freeze(node, driver, 0);
        }
    } else if (driver->split.phase == SPLIT_FROZEN) {
        decide(node, driver);
    } else if (are_added(node, driver)) {
        copy(node, driver);
    } else {
        add_servers(node, driver);
    }
}

/* ---- health ---- */

static bool explain_server(const struct kvapp_node *node, const struct split_driver *driver,
                           size_t place, struct buf *out)
{
    const struct shard_member *member = &driver->row.members[place];
    const struct new_server_report *report = &driver->attempt.reports[place];
    const uint64_t patience_ms = ABSENCE_ELECTIONS * (uint64_t)node->config.timing.election_max_ms;
    buf_clear(out);
    buf_print(out, "node %" PRIu64 " at %s ", member->id, member->address);
    if (!member_takes_part(&node->shared, member->id)) {
        buf_print(out,
                  "is not connected, or has lost its data directory: start it with --shard %u, and "
                  "--join or --replace-lost",
                  driver->child);
        return shared_now_ms(&node->shared) >= driver->attempt.began_ms + patience_ms;
    }
    if (has_wrong_role(node, member)) {
        buf_print(out, "must be started %s --witness", member->is_witness ? "with" : "without");
        return true;
    }
    if (report->is_repairing) {
        buf_print(out, "is repairing its log: if that does not end, restart this shard's leader");
        return true;
    }
    if (lacks_disk(node, report)) {
        buf_print(out,
                  "has %" PRIu64 " MB of disk space, but needs %" PRIu64
                  " MB for this shard's snapshots and log: free or add disk space",
                  report->disk_capacity >> 20, small_disk_needed(node) >> 20);
        return true;
    }
    buf_print(out,
              "has room for %" PRIu64 " MB, but must hold all %" PRIu64
              " MB of this shard's keys and indexes until the split ends: give it more memory",
              report->capacity >> 20,
              (kv_memory(node_kv(node)) + memory_of_whole_indexes(&node->memory)) >> 20);
    return report->is_heard && is_too_small(node, report);
}

bool split_explain(const struct kvapp_node *node, char *sentence, size_t sentence_size)
{
    const struct split_driver *driver = split_of(node)->driver;
    if (driver == NULL || !node_leads(node) || driver->split.phase != SPLIT_COPYING ||
        driver->row.cluster_id != node->cluster_id) {
        return false;
    }
    struct buf cause = {0};
    bool is_stuck = !can_add(node, &driver->row);
    buf_print(&cause,
              newest_members(node)->count + driver->row.member_count > RAFT_MEMBERS_MAX
                  ? "this shard has too many members to add the new servers: remove one"
                  : "a member of this shard has the id of a new server: replace that member");
    for (size_t i = 0; !is_stuck && i < driver->row.member_count; i++) {
        is_stuck = explain_server(node, driver, i, &cause);
    }
    (void)snprintf(
        sentence, sentence_size,
        "the split into shard %u waits, because %.*s, or run `kvapp client shard cancel`",
        driver->child, (int)cause.size, (const char *)cause.data);
    buf_done(&cause);
    return is_stuck;
}
