/*
 * Checks that a lagging member can catch up. While the member receives a snapshot, the leader must
 * retain the log after that snapshot. While it receives the log, the leader must retain the entries
 * after its match index. Otherwise the member would need one snapshot after another.
 */
#include "sim/checks/server_checks.h"

#include "base/amounts.h"
#include "cluster/known_members.h"
#include "cluster/snapshots/compaction.h"
#include "sim/cluster.h"

#include <inttypes.h>

/* Returns the last entry of the snapshot that the server is receiving from this leader; 0 if it
 * receives none. It may not know yet that the leader has ended the transfer. */
static uint64_t received_from(const struct server *server, const struct kvapp_node *leader)
{
    const struct kvapp_node *node = server->node;
    if (node == NULL || node->peers->snapshot_receive.state == SNAPSHOT_RECEIVE_IDLE ||
        node->peers->snapshot_receive.inbound == NULL) {
        return 0;
    }
    const struct snapshot_offer *offer = &node->peers->snapshot_receive.offer;
    return offer->from == leader->config.id && offer->term == raft_term(leader->core.raft)
               ? offer->index
               : 0;
}

/* Whether the leader is sending the member a snapshot, even if the member does not know yet. */
static bool has_snapshot_for(const struct kvapp_node *leader, uint64_t id)
{
    for (size_t i = 0; i < leader->peers->outbound_count; i++) {
        if (leader->peers->outbounds[i].id == id) {
            return snapshot_send_index(&leader->peers->snapshot_sends[i]) != 0;
        }
    }
    return false;
}

void catch_up_check(struct simulation *simulation, struct server *server)
{
    const struct kvapp_node *leader = server->node;
    struct cluster *cluster = server->cluster;
    uint64_t before = server->view.base;
    uint64_t base = raft_base_index(leader->core.raft);
    bool gave_up = leader->compaction->given_up != server->view.given_up;
    server->view.base = base;
    server->view.given_up = leader->compaction->given_up;
    if (base <= before || gave_up || raft_role(leader->core.raft) != RAFT_LEADER) {
        return;
    }
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *member = &cluster->servers[i];
        if (member == server || node_member(&leader->core, i + 1) == NULL) {
            continue;
        }
        uint64_t index = 0;
        if (has_snapshot_for(leader, i + 1)) {
            index = received_from(member, leader);
            if (index > 0) { /* A witness or a held member may have later entries already. */
                index = larger(index, raft_match_index(leader->core.raft, i + 1));
            }
        } else if (inbound_is_connected(leader->peers, i + 1)) {
            index = raft_match_index(leader->core.raft, i + 1);
        }
        if (index > 0 && before <= index && index < base) {
            simulation_fail(simulation, "catch-up",
                            "%s compacts its log up to %" PRIu64
                            ", but %s is catching up and needs it from %" PRIu64 " on",
                            server->name, base, member->name, index + 1);
            return;
        }
    }
}
