/*
 * The invariants of a witness, in addition to those of every server (checks/server_checks.h):
 *
 *   - It applies nothing. The clients' checks would notice a reply from its empty state.
 *   - As leader it logs only no-ops and memberships. checks/liveness.c checks that it hands over.
 *   - A data member took each of its snapshots, and the newest one reaches up to its log.
 *   - Correct data members never open a dispute (cluster/state_machine/dispute.h).
 *   - Its log is bounded once the faults have ended.
 */
#include "sim/checks/server_checks.h"

#include "base/amounts.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/state_machine/dispute.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"

#include <inttypes.h>

void witness_check_entry(struct simulation *simulation, const struct server *server,
                         const struct record *record)
{
    const struct raft *raft = server->node->core.raft;
    const uint8_t kind = record->entry.kind;
    if (server->is_witness && raft_role(raft) == RAFT_LEADER && record->term == raft_term(raft) &&
        kind != ENTRY_NOOP && kind != ENTRY_MEMBERSHIP) {
        simulation_fail(simulation, "witness", "%s, a witness, logs entry %" PRIu64 " of kind %u",
                        server->name, record->index, kind);
    }
}

static void check_snapshot(struct simulation *simulation, const struct server *server)
{
    const struct reference_log *log = simulation->reference_log;
    const struct core *core = &server->node->core;
    const uint64_t newest = storage_snapshot_newest(core->storage);
    if (newest > log->committed_count || (newest > 0 && !log->committed[newest].has_snapshot)) {
        simulation_fail(simulation, "witness",
                        "%s, a witness, has a snapshot at entry %" PRIu64
                        ", where no data member took one",
                        server->name, newest);
    } else if ((newest < raft_base_index(core->raft) ||
                storage_snapshot_is_missing(core->storage)) &&
               !discard_forbids_votes(server->node)) {
        simulation_fail(
            simulation, "witness",
            "%s, a witness, may vote with neither a snapshot nor the log for entry %" PRIu64,
            server->name, raft_base_index(core->raft));
    }
}

static void count_branches(struct simulation *simulation, struct server *server)
{
    const struct kvapp_node *node = server->node;
    struct view *view = &server->view;
    const uint64_t newest = storage_snapshot_newest(node->core.storage);
    const struct snapshot_offer *offer = &node->peers->snapshot_receive.offer;
    if (newest > view->snapshot && newest == offer->index) {
        if (simulation->cluster->servers[offer->from - 1].is_witness) {
            simulation_reached(simulation, REACHED_WITNESS_SENT);
        } else if (server->is_witness) {
            simulation_reached(simulation, REACHED_WITNESS_COPY);
        }
    }
    view->snapshot = newest;
}

void witness_check_turn(struct simulation *simulation, struct server *server)
{
    const struct kvapp_node *node = server->node;
    struct reference_log *log = simulation->reference_log;
    server->is_witness = node->config.is_witness; /* It may overrule its option: role_choose. */
    count_branches(simulation, server);
    if (dispute_is_open(node)) {
        simulation_fail(simulation, "witness", "%s disputes a correct state", server->name);
    } else if (!server->is_witness) {
        log->committed[node->snapshot->index].has_snapshot = true;
    } else if (kvapp_node_applied_index(node) != 0) {
        simulation_fail(simulation, "witness", "%s, a witness, applies entries", server->name);
    } else {
        check_snapshot(simulation, server);
    }
}

bool witness_has_caught_up(const struct kvapp_node *witness, const struct kvapp_node *leader)
{
    const struct storage *storage = witness->core.storage;
    const uint64_t newest = storage_snapshot_newest(storage);
    const uint64_t log_size_max =
        larger(witness->options.snapshot_bytes, storage_snapshot_newest_size(storage));
    return kvapp_node_commit_index(witness) == kvapp_node_last_index(leader) &&
           raft_base_index(witness->core.raft) >= storage_snapshot_oldest(storage) &&
           (newest >= storage_snapshot_newest(leader->core.storage) ||
            storage_log_size(storage, newest + 1) <= log_size_max);
}
