/*
 * Acknowledged entries are never lost. A server acknowledges an entry, a term or a vote only after
 * its storage has reported it as durable. So there are two checks: at each start, a server must
 * recover everything that it had reported, and when an entry is committed, a quorum must have
 * reported it.
 *
 * A server whose log was quarantined has lost the entries that it had reported. They still count
 * toward the quorum, because the server does not vote until it has recovered the committed ones.
 */
#include "base/memory.h"
#include "raft/membership.h"
#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"

#include <inttypes.h>

/* Whether a server may have lost the end of its log because its disk is damaged: if the damage is
 * in the last write, recovery cannot tell it from a torn tail. A later write reveals the damage. */
static bool excused(const struct server *server, const struct view *before)
{
    const uint64_t damage = sim_disk_damage(server->host);
    return server->may_be_damaged && damage > 0 &&
           (damage != server->damage || before->durable <= server->last_at_damage);
}

static void note_damage(struct server *server)
{
    if (server->damage != sim_disk_damage(server->host)) {
        server->damage = sim_disk_damage(server->host);
        server->last_at_damage = server->view.log_count;
    }
}

static void note_loss(struct server *server, const struct view *before)
{
    struct view *view = &server->view;
    if (before->durable <= view->lost_count) {
        return; /* The server lost its log again while it was being repaired. */
    }
    view->lost_count = before->durable;
    view->lost = memory_grow(view->lost, view->lost_count * sizeof *view->lost);
    for (uint64_t i = 0; i < view->lost_count; i++) {
        view->lost[i] = before->log[i];
    }
}

static bool has_promised(const struct view *view, const struct record *record)
{
    uint64_t index = record->index;
    bool held =
        view->durable >= index && view->log_count >= index && view->log[index - 1] == record;
    return held || (view->lost_count >= index && view->lost[index - 1] == record);
}

/* A server that has discarded its log would lose it in a crash, so a quorum must have committed a
 * later entry without this server. */
static void check_discarded(struct simulation *simulation, const struct server *server)
{
    const struct core *core = &server->node->core;
    if (storage_snapshot_is_missing(core->storage) &&
        raft_last_index(core->raft) >= simulation->reference_log->committed_count) {
        simulation_fail(simulation, "durability",
                        "%s has discarded its log, but a quorum may count on its entry %" PRIu64,
                        server->name, raft_last_index(core->raft));
    }
}

void durability_after_turn(struct simulation *simulation, struct server *server)
{
    struct view *view = &server->view;
    check_discarded(simulation, server);
    note_damage(server);
    server->runs_on_copy = server->runs_on_copy && raft_is_repairing(server->node->core.raft);
    if (view->lost_count == 0 || raft_is_repairing(server->node->core.raft)) {
        return;
    }
    uint64_t lost = view->lost_count;
    view->lost_count = 0;
    for (uint64_t i = 1; i <= lost && i <= simulation->reference_log->committed_count; i++) {
        const struct record *record = simulation->reference_log->committed[i].record;
        if (view->lost[i - 1] == record && !has_promised(view, record)) {
            simulation_fail(simulation, "durability",
                            "%s votes again, but does not have entry %" PRIu64 ":%" PRIu64
                            ", which it had lost",
                            server->name, i, record->term);
            return;
        }
    }
}

void durability_after_recovery(struct simulation *simulation, struct server *server,
                               const struct view *before, uint64_t term, uint64_t voted_for)
{
    const struct view *view = &server->view;
    uint64_t promised = before->durable;
    for (uint64_t i = 0; i < promised && i < raft_base_index(server->node->core.raft); i++) {
        if (before->log[i] != simulation->reference_log->committed[i + 1].record) {
            promised = i; /* The leader's snapshot has another entry here. It replaced the server's
                             entries from here on, so their loss is correct. */
        }
    }
    bool lost = raft_is_repairing(server->node->core.raft);
    if (lost) {
        note_loss(server, before);
    }
    if (lost && server->runs_on_copy) {
        return; /* It has lost its term and vote, too. */
    }
    if (lost && !server->may_be_damaged) {
        simulation_fail(simulation, "durability",
                        "%s believes that its log is lost, but its disk was never damaged",
                        server->name);
        return;
    }
    for (uint64_t i = 0; i < promised && !lost && !excused(server, before); i++) {
        if (i >= view->log_count || view->log[i] != before->log[i]) {
            simulation_fail(simulation, "durability",
                            "%s had reported entries up to %" PRIu64
                            " as durable, but recovers entry %" PRIu64 " %s",
                            server->name, before->durable, i + 1,
                            i >= view->log_count ? "as missing" : "with different contents");
            return;
        }
    }
    if (term < before->durable_term) {
        simulation_fail(simulation, "durability",
                        "%s had reported term %" PRIu64 " as durable, but recovers term %" PRIu64,
                        server->name, before->durable_term, term);
    } else if (term == before->durable_term && before->durable_vote != 0 &&
               voted_for != before->durable_vote) {
        simulation_fail(simulation, "durability",
                        "%s had reported its vote for %" PRIu64 " in term %" PRIu64
                        " as durable, but recovers a vote for %" PRIu64,
                        server->name, before->durable_vote, term, voted_for);
    }
}

/* Returns the servers that have acknowledged the entry. Other members ignore a server whose disk
 * was wiped, but a leader may have counted what it acknowledged before. */
static uint32_t holders_of(const struct cluster *cluster, const struct record *record)
{
    uint32_t holders = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *server = &cluster->servers[i];
        const struct view *view = server->wiped ? &server->before_wipe : &server->view;
        holders |= has_promised(view, record) ? 1u << i : 0;
    }
    return holders;
}

/*
 * The quorum is one of the membership in force at the entry. If the log already contains the next
 * membership, a quorum of that one may have committed the entry, too.
 */
void durability_check_commit(struct simulation *simulation, const struct record *record,
                             const struct server *by)
{
    const struct view *view = &by->view;
    uint32_t holders = holders_of(simulation->cluster, record);
    size_t behind = 0; /* the number of memberships up to the entry */
    while (behind < view->membership_count && view->memberships[behind]->index <= record->index) {
        behind++;
    }
    const struct record *in_force =
        behind == 0 ? &simulation->reference_log->initial : view->memberships[behind - 1];
    bool is_between = record != in_force && behind < view->membership_count;
    if (!quorums_has_majority(in_force->membership, holders) &&
        !(is_between && quorums_has_majority(view->memberships[behind]->membership, holders))) {
        char text[MEMBERSHIP_TEXT_SIZE];
        simulation_fail(simulation, "durability",
                        "entry %" PRIu64 ":%" PRIu64
                        " is committed, but only %d servers have it on disk; the members are %s",
                        record->index, record->term, __builtin_popcount(holders),
                        membership_text(in_force->membership, text));
    }
}
