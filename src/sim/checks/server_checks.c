#include "sim/checks/server_checks.h"

#include "base/memory.h"
#include "cluster/apply/apply.h"
#include "cluster/reads/reads.h"
#include "cluster/snapshots/compaction.h"
#include "cluster/state_machine/replay.h"
#include "raft/membership.h"
#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/faults/faults.h"
#include "sim/internals.h"

#include <inttypes.h>
#include <stdlib.h>

void view_done(struct view *view)
{
    free(view->log);
    free(view->lost);
    free(view->memberships);
    *view = (struct view){0};
}

static void push(struct view *view, const struct record *record)
{
    view->log =
        memory_make_room(view->log, view->log_count, &view->log_capacity, sizeof *view->log);
    view->log[view->log_count++] = record;
    if (record->membership == NULL) {
        return;
    }
    view->memberships = memory_make_room(view->memberships, view->membership_count,
                                         &view->membership_capacity, sizeof *view->memberships);
    view->memberships[view->membership_count++] = record;
}

/* Removes all entries after `count`. */
static void cut(struct view *view, uint64_t count)
{
    view->log_count = count;
    while (view->membership_count > 0 &&
           view->memberships[view->membership_count - 1]->index > count) {
        view->membership_count--;
    }
}

static uint64_t term_in_view(const struct view *view, uint64_t index)
{
    return index == 0 ? 0 : view->log[index - 1]->term;
}

/* ---- the log ---- */

/*
 * Checks the start of a server's log. If it begins after a snapshot, the entries before must be
 * committed, and the view takes them from the reference log.
 */
static bool check_base(struct simulation *simulation, struct server *server)
{
    struct view *view = &server->view;
    const struct reference_log *log = simulation->reference_log;
    const struct raft *raft = server->node->core.raft;
    uint64_t base = raft_base_index(raft);
    uint64_t term = raft_term_at(raft, base);
    if (base > log->committed_count || (base > 0 && term != log->committed[base].record->term)) {
        simulation_fail(simulation, "snapshot",
                        "%s has a log that begins after entry %" PRIu64 ":%" PRIu64
                        ", which was never committed",
                        server->name, base, term);
        return false;
    }
    if (!view->fresh && base > view->log_count) {
        simulation_reached(simulation, view->log_count == 0 && server->joins
                                           ? REACHED_JOINED_BY_SNAPSHOT
                                           : REACHED_INSTALLED);
    }
    if (base > view->log_count && log->committed[base].has_uploads) {
        simulation_reached(simulation, REACHED_PARTS_IN_SNAPSHOT);
    }
    view->told_members = base > 0;
    if (raft_membership_at(raft, base)->joint) {
        simulation_reached(simulation, REACHED_SNAPSHOT_IN_CHANGE);
    }
    for (uint64_t index = view->commit + 1; index <= base; index++) {
        const struct record *record = log->committed[index].record;
        if (index > view->log_count) {
            push(view, record);
        } else if (view->log[index - 1] != record) {
            cut(view, index - 1); /* The snapshot has replaced another entry here, and all entries
                                     after it. */
            push(view, record);
        }
    }
    return true;
}

/* A server reserves memory for any part of its state that it has not counted as allocated. */
static void check_state_is_counted(struct simulation *simulation, const struct server *server)
{
    if (kv_memory(server->node->machine.kv) > 0 && server->node->memory.trees == 0) {
        simulation_fail(simulation, "memory", "%s has not counted the state that it loaded",
                        server->name);
    }
}

/* Recovery may only find entries that some server has written. Their contents are compared later,
 * when they are read. */
void server_checks_after_recovery(struct simulation *simulation, struct server *server)
{
    struct view *view = &server->view;
    const struct raft *raft = server->node->core.raft;
    if (raft == NULL || server->node->core.storage == NULL) {
        return;
    }
    struct storage_recovered restored;
    storage_recovered(server->node->core.storage, &restored);
    check_state_is_counted(simulation, server);
    server->founder = restored.initial_members.size > 0;
    struct view before = *view;
    view->log = NULL;
    view->log_count = 0;
    view->log_capacity = 0;
    view->membership_count = 0;
    view->membership_seen = NULL;
    view->commit = 0;
    if (!check_base(simulation, server)) {
        free(before.log);
        return;
    }
    for (uint64_t index = view->log_count + 1; index <= raft_last_index(raft); index++) {
        uint64_t term = raft_term_at(raft, index);
        const struct record *record = reference_log_find(simulation->reference_log, index, term);
        if (record == NULL || record->previous_term != term_in_view(view, index - 1)) {
            simulation_fail(simulation, "durability",
                            "%s recovers entry %" PRIu64 ":%" PRIu64
                            ", which no server wrote after an entry of term %" PRIu64,
                            server->name, index, term, term_in_view(view, index - 1));
            break;
        }
        push(view, record);
    }
    view->fresh = false;
    if (view->incarnation != restored.incarnation) {
        view->incarnation = restored.incarnation;
        view->applied_before = 0;
    } else if (view->applied > view->applied_before) {
        view->applied_before = view->applied;
    }
    view->applied = 0;
    if (!simulation_failed(simulation)) {
        durability_after_recovery(simulation, server, &before, raft_term(raft),
                                  raft_voted_for(raft));
    }
    view->term = raft_term(raft);
    view->voted_for = raft_voted_for(raft);
    free(before.log);
}

static void check_log(struct simulation *simulation, struct server *server)
{
    struct view *view = &server->view;
    const struct kvapp_node *node = server->node;
    if (!check_base(simulation, server)) {
        return;
    }
    uint64_t base = raft_base_index(node->core.raft);
    uint64_t last = raft_last_index(node->core.raft);
    uint64_t keep = view->log_count < last ? view->log_count : last;
    while (keep > base && view->log[keep - 1]->term != raft_term_at(node->core.raft, keep)) {
        keep--;
    }
    if (keep < view->log_count) {
        simulation_reached(simulation, REACHED_TRUNCATED);
        if (keep < view->commit) {
            simulation_fail(simulation, "commit",
                            "%s truncates entry %" PRIu64 ", which it had committed", server->name,
                            keep + 1);
            return;
        }
        cut(view, keep);
    }
    while (view->log_count < last) {
        uint64_t index = view->log_count + 1;
        struct slice encoded;
        if (storage_get(node->core.storage, index, &encoded) != 0) {
            simulation_fail(simulation, "durability",
                            "%s recovers entry %" PRIu64 ":%" PRIu64 ", which no server wrote",
                            server->name, index, raft_term_at(node->core.raft, index));
            return;
        }
        const struct record *record = reference_log_add(
            simulation->reference_log, encoded, index, term_in_view(view, index - 1), server->name);
        if (record == NULL) {
            return;
        }
        witness_check_entry(simulation, server, record);
        push(view, record);
    }
    view->durable = raft_durable_index(node->core.raft);
}

/* ---- term, vote, role ---- */

static void check_term(struct simulation *simulation, struct server *server)
{
    struct view *view = &server->view;
    const struct raft *raft = server->node->core.raft;
    uint64_t term = raft_term(raft);
    uint64_t voted_for = raft_voted_for(raft);
    if (term < view->term) {
        simulation_fail(simulation, "term", "%s goes back from term %" PRIu64 " to %" PRIu64,
                        server->name, view->term, term);
    } else if (term == view->term && view->voted_for != 0 && voted_for != view->voted_for) {
        simulation_fail(simulation, "vote",
                        "%s votes for %" PRIu64 " in term %" PRIu64 ", but had voted for %" PRIu64,
                        server->name, voted_for, term, view->voted_for);
    } else if (raft_is_repairing(raft) && voted_for != 0 && voted_for != view->voted_for) {
        simulation_fail(simulation, "vote",
                        "%s votes for %" PRIu64 " in term %" PRIu64 ", although its log is lost",
                        server->name, voted_for, term);
    }
    view->term = term;
    view->voted_for = voted_for;
    if (internals_term_is_durable(raft)) {
        view->durable_term = term;
        view->durable_vote = voted_for;
    } else if (server->node->core.storage != NULL) {
        /* In one turn, a vote may become durable and the next term may begin. */
        uint64_t on_disk;
        uint64_t vote_on_disk;
        internals_durable_vote(server->node->core.storage, &on_disk, &vote_on_disk);
        if (on_disk > view->durable_term) {
            view->durable_term = on_disk;
            view->durable_vote = vote_on_disk;
        }
    }
}

static void check_leader_completeness(struct simulation *simulation, const struct server *server)
{
    const struct reference_log *log = simulation->reference_log;
    const struct view *view = &server->view;
    for (uint64_t index = 1; index <= log->committed_count; index++) {
        const struct committed *committed = &log->committed[index];
        const struct record *record = committed->record;
        if (committed->term > view->term) {
            break; /* Later leaders need the entry, but this one was elected in an earlier term, by
                      a late vote. */
        }
        if (index > view->log_count || view->log[index - 1] != record) {
            simulation_fail(simulation, "leader-completeness",
                            "%s leads term %" PRIu64 " without the committed entry %" PRIu64
                            ":%" PRIu64,
                            server->name, view->term, index, record->term);
            return;
        }
    }
}

/*
 * Checks that a quorum has voted for the new leader, with votes that are on disk. The vote of a
 * server that is in a later term, or whose disk was replaced, is no longer known and counts as
 * given.
 */
static void check_elected(struct simulation *simulation, const struct server *server)
{
    const struct cluster *cluster = simulation->cluster;
    const struct record *newest = quorums_newest_membership(simulation->reference_log, server);
    uint32_t granted = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct view *voter = &cluster->servers[i].view;
        bool votes =
            voter->durable_term == server->view.term && voter->durable_vote == server->number + 1;
        if (votes || voter->durable_term > server->view.term || cluster->servers[i].wiped ||
            cluster->servers[i].runs_on_copy) {
            granted |= 1u << i;
        }
    }
    if (newest == NULL || !quorums_has_majority(newest->membership, granted)) {
        char text[MEMBERSHIP_TEXT_SIZE] = "nobody";
        simulation_fail(simulation, "election-safety",
                        "%s leads term %" PRIu64 " without the votes of a majority of %s",
                        server->name, server->view.term,
                        newest == NULL ? text : membership_text(newest->membership, text));
    }
}

static void check_role(struct simulation *simulation, struct server *server)
{
    struct view *view = &server->view;
    const struct raft *raft = server->node->core.raft;
    enum raft_role role = raft_role(raft);
    size_t *leader = reference_log_leader(simulation->reference_log, view->term);
    if (role != RAFT_LEADER || view->led_term == view->term) {
        return;
    }
    view->led_term = view->term;
    simulation->result->elections++;
    SIMULATION_TRACE(simulation, server->name, "leads term %" PRIu64, view->term);
    if (*leader != 0 && *leader != server->number + 1) {
        simulation_fail(simulation, "election-safety", "%s and server %zu both lead term %" PRIu64,
                        server->name, *leader, view->term);
        return;
    }
    *leader = server->number + 1;
    check_elected(simulation, server);
    check_leader_completeness(simulation, server);
}

/* While a leader has a lease, no other server can become leader. */
static void check_lease(struct simulation *simulation, const struct server *server)
{
    const struct kvapp_node *node = server->node;
    if (!raft_lease_holds(node->core.raft, shared_now_ms(&node->shared))) {
        return;
    }
    simulation_reached(simulation, REACHED_LEASE);
    struct reference_log *log = simulation->reference_log;
    for (uint64_t term = server->view.term + 1; term <= log->term_max; term++) {
        if (*reference_log_leader(log, term) != 0) {
            simulation_fail(
                simulation, "lease",
                "%s has a lease in term %" PRIu64 ", but server %zu leads term %" PRIu64,
                server->name, server->view.term, *reference_log_leader(log, term), term);
            return;
        }
    }
}

/* ---- commit and apply ---- */

static void check_commit(struct simulation *simulation, struct server *server)
{
    struct reference_log *log = simulation->reference_log;
    struct view *view = &server->view;
    uint64_t commit = server->node->core.commit_index;
    if (commit < view->commit || commit > view->log_count) {
        simulation_fail(simulation, "commit",
                        "%s moves its commit index from %" PRIu64 " to %" PRIu64
                        " with a log up to %" PRIu64,
                        server->name, view->commit, commit, view->log_count);
        return;
    }
    bool rises = commit > log->committed_count;
    if (rises && raft_role(server->node->core.raft) == RAFT_LEADER) {
        if (view->log[commit - 1]->term != view->term) {
            simulation_fail(simulation, "commit",
                            "%s, leader of term %" PRIu64 ", commits up to %" PRIu64
                            ", an entry of term %" PRIu64,
                            server->name, view->term, commit, view->log[commit - 1]->term);
            return;
        }
        if (view->log[log->committed_count]->term != view->term) {
            simulation_reached(simulation, REACHED_OLD_TERM_COMMITTED);
        }
    }
    for (uint64_t index = view->commit + 1; index <= commit; index++) {
        const struct record *record = view->log[index - 1];
        if (index > log->committed_count) {
            reference_log_commit(log, record, server);
        } else if (log->committed[index].record != record) {
            simulation_fail(simulation, "commit",
                            "%s commits %" PRIu64 ":%" PRIu64
                            ", but the committed entry is %" PRIu64 ":%" PRIu64,
                            server->name, index, record->term, index,
                            log->committed[index].record->term);
        }
        if (simulation_failed(simulation)) {
            return;
        }
    }
    view->commit = commit;
}

/* ---- membership ---- */

/* Checks that every member has run a version that understands the new feature level. */
static void check_level(struct simulation *simulation, const struct record *newest)
{
    const struct raft_membership *membership = newest->membership;
    for (size_t i = 0; i < membership->count && membership->level > LEVEL_FLOOR; i++) {
        const struct server *member = &simulation->cluster->servers[membership->members[i].id - 1];
        if (!member->was_new && !member->joins) {
            simulation_fail(simulation, "level",
                            "entry %" PRIu64 " sets the feature level %" PRIu32
                            ", which %s has never supported",
                            newest->index, membership->level, member->name);
            return;
        }
    }
}

static void check_membership(struct simulation *simulation, struct server *server)
{
    struct view *view = &server->view;
    const struct raft *raft = server->node->core.raft;
    const struct raft_logged_membership *own = raft_membership(raft);
    const struct record *newest = quorums_newest_membership(simulation->reference_log, server);
    if (newest == view->membership_seen && own->index == view->membership_index) {
        return;
    }
    view->membership_seen = newest;
    view->membership_index = own->index;
    char text[MEMBERSHIP_TEXT_SIZE];
    if (newest == NULL ? own->membership.count != 0
                       : !membership_equal(&own->membership, newest->membership)) {
        simulation_fail(simulation, "membership",
                        "%s uses the members \"%s\", which are not the newest ones in its log",
                        server->name, membership_text(&own->membership, text));
        return;
    }
    size_t count = view->membership_count;
    if (newest == NULL) {
        return;
    }
    if (count > 1 &&
        view->memberships[count - 2]->index > simulation->reference_log->committed_count) {
        simulation_fail(simulation, "membership",
                        "%s has the membership %" PRIu64 " after the membership %" PRIu64
                        ", which is not committed",
                        server->name, newest->index, view->memberships[count - 2]->index);
        return;
    }
    check_level(simulation, newest);
    if (count > 0 && raft_role(raft) == RAFT_LEADER && newest->term == view->term &&
        (view->commit == 0 || view->log[view->commit - 1]->term != view->term)) {
        simulation_fail(simulation, "membership",
                        "%s changes the members with entry %" PRIu64
                        " before an entry of its term %" PRIu64 " is committed",
                        server->name, newest->index, view->term);
    }
}

static void check_applied(struct simulation *simulation, struct server *server)
{
    struct view *view = &server->view;
    uint64_t applied = kvapp_node_applied_index(server->node);
    if (applied == view->applied) {
        return;
    }
    if (applied < view->applied || applied > view->commit) {
        simulation_fail(simulation, "apply",
                        "%s has applied up to %" PRIu64 ", after %" PRIu64
                        ", and committed up to %" PRIu64,
                        server->name, applied, view->applied, view->commit);
        return;
    }
    view->applied = applied;
    crash_faults_applied(simulation->crashes, applied);
    reference_log_catch_up(simulation->reference_log);
    uint64_t digest = kvapp_node_digest(server->node);
    if (digest != simulation->reference_log->committed[applied].digest) {
        simulation_fail(
            simulation, "apply",
            "%s has the digest %016" PRIx64 " at %" PRIu64 ", but the reference has %016" PRIx64,
            server->name, digest, applied, simulation->reference_log->committed[applied].digest);
    }
}

static void check_restart(struct simulation *simulation, const struct server *server)
{
    const struct view *view = &server->view;
    const struct kvapp_node *node = server->node;
    const bool is_done = !server->is_witness && replay_is_done(node->replay);
    if (view->applied < view->applied_before && (is_done || node->reads->stale_served)) {
        simulation_fail(simulation, "restart",
                        "%s serves the state of entry %" PRIu64 ", but had applied entry %" PRIu64
                        " before its restart",
                        server->name, view->applied, view->applied_before);
    }
    if (view->applied_before == 0 || server->heard_leader) {
        return;
    }
    if (node->reads->stale_served) {
        simulation_reached(simulation, REACHED_STALE_ALONE);
    }
    if (view->applied >= node->replay->marked_index && node->replay->marked_index > 0) {
        simulation_reached(simulation, is_done ? REACHED_REPLAYED_ALONE : REACHED_REPLAY_AWAITED);
    }
}

/* ---- rare branches ---- */

static void check_branches(struct simulation *simulation, const struct server *server)
{
    const struct kvapp_node *node = server->node;
    if (node->apply->is_reading) {
        simulation_reached(simulation, REACHED_READ_FROM_DISK);
    }
    for (size_t i = 0; i < node->peers->outbound_count; i++) {
        if (node->peers->outbounds[i].is_reading) {
            simulation_reached(simulation, REACHED_FED_FROM_DISK);
        }
    }
    struct storage_stats stats;
    storage_stats(node->core.storage, &stats);
    if (stats.segment_count > 2) { /* One file is in use, and the next one is preallocated. */
        simulation_reached(simulation, REACHED_SEGMENT_CHANGED);
    }
    if (internals_window_is_full(node->core.raft)) {
        simulation_reached(simulation, REACHED_WINDOW_FULL);
    }
    if (node->compaction->withheld) {
        simulation_reached(simulation, REACHED_LOG_WITHHELD);
    }
    if (kv_is_suspended(node->machine.kv) && !state_machine_lacks_memory(&node->machine)) {
        simulation_reached(simulation, REACHED_LONG_COMMAND);
    }
    if (!list_empty(&node->front->clients->stuck) || !list_empty(&node->front->clients->clogged)) {
        simulation_reached(simulation, REACHED_CLIENT_PAUSED);
    }
}

/* The liveness check needs this count. Log lines would not do: repeated ones are suppressed. */
static void count_transfer(struct simulation *simulation, struct server *server)
{
    const struct raft *raft = server->node->core.raft;
    if (raft_transfer_target(raft) != 0 && server->view.transfer_term != raft_term(raft)) {
        server->view.transfer_term = raft_term(raft);
        simulation_reached(simulation, REACHED_TRANSFERRED);
        if (server->is_witness) {
            simulation_reached(simulation, REACHED_WITNESS_HANDED_OVER);
        }
    }
}

/* In pressure runs, a cancelled script may need several slices to finish writing a huge value or to
 * free its Lua memory. */
static bool may_have_huge_value(const struct server *server, const struct task *task)
{
    return server->simulation->options->has_pressure && strcmp(task->kind->name, "a script") == 0;
}

/* The two rules of io/task.h. */
static void check_tasks(struct simulation *simulation, const struct server *server)
{
    const struct list *tasks = &server->node->shared.scheduler.tasks;
    for (const struct list *at = tasks->next; at != tasks; at = at->next) {
        const struct task *task = CONTAINER_OF(at, struct task, link);
        if (task->is_overdue && !may_have_huge_value(server, task)) {
            simulation_fail(simulation, "tasks",
                            "on %s, %s outlasts the slice after its cancellation", server->name,
                            task->kind->name);
        } else if (task->awaited != NULL && task->kind->holds_log &&
                   !task->awaited->kind->holds_log) {
            simulation_fail(simulation, "tasks", "on %s, %s holds up the log while it waits for %s",
                            server->name, task->kind->name, task->awaited->kind->name);
        }
    }
}

void server_checks_after_turn(struct simulation *simulation, struct server *server)
{
    struct kvapp_node *node = server->node;
    if (server->view.fresh || node->core.storage == NULL) {
        return;
    }
    if (!simulation_failed(simulation)) {
        check_log(simulation, server);
    }
    if (!simulation_failed(simulation)) {
        check_term(simulation, server);
        check_role(simulation, server);
        durability_after_turn(simulation, server);
        check_lease(simulation, server);
        check_tasks(simulation, server);
    }
    if (!simulation_failed(simulation)) {
        check_commit(simulation, server);
    }
    if (!simulation_failed(simulation)) {
        check_membership(simulation, server);
    }
    if (!simulation_failed(simulation)) {
        check_applied(simulation, server);
        check_restart(simulation, server);
        witness_check_turn(simulation, server);
        catch_up_check(simulation, server);
        check_branches(simulation, server);
        count_transfer(simulation, server);
    }
}
