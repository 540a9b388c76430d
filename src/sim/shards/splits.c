/*
 * Follows a split in the servers' states. The first server that applies RELEASE decides who owns
 * the slots from then on. Faults are aimed at the moments in between, which are too short for
 * chance.
 */
#include "sim/shards/run.h"

#include "base/amounts.h"
#include "cluster/known_members.h"
#include "cluster/members/membership.h"
#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "store/slots/records.h"

#include <stdlib.h>

enum { STRIKE_PERCENT = 70, LOSS_PERCENT = 25, OUTAGE_PERCENT = 25, OUTAGE_US_MAX = 6 * SECOND_US };

bool splits_has_owned(const struct sharded *run, unsigned shard, unsigned slot)
{
    const unsigned first = run->simulation.options->shards;
    for (unsigned count = first == 0 ? 1 : first; count <= run->count; count++) {
        if (run->owners_with[count][slot] == shard) {
            return true;
        }
    }
    return false;
}

static void strike(struct sharded *run)
{
    for (int i = 0; i < 2 && sharded_chance(run, STRIKE_PERCENT); i++) {
        shard_faults_strike(run, NULL);
    }
}

/* The child must work without any one of its servers. */
static void look_at_new_servers(struct sharded *run)
{
    struct group *child = run->child;
    size_t stored = 0;
    for (size_t i = 0; i < child->count; i++) {
        const struct kvapp_node *node = child->nodes[i].base.node;
        const bool is_up = node != NULL && node->core.raft != NULL;
        stored += !is_up || raft_last_index(node->core.raft) >= run->freeze_index;
        if (is_up && node->core.skip_count > 0) {
            simulation_reached(&run->simulation, REACHED_SPLIT_SNAPSHOT);
        }
    }
    if (stored < child->count) {
        simulation_reached(&run->simulation, REACHED_SPLIT_STRAGGLER);
    }
    if (child->count == GROUP_SIZE_MAX && sharded_chance(run, LOSS_PERCENT) &&
        (run->simulation.options->faults & 1u << FAULT_WIPE) != 0) {
        struct shard_node *server = &child->nodes[sharded_draw(run, 0, child->count - 1)];
        SIMULATION_TRACE(&run->simulation, "faults", "%s is destroyed", server->base.name);
        simulation_reached(&run->simulation, REACHED_SPLIT_LOSS);
        shard_node_crash(server, SIM_CRASH_POWER, 0);
        server->is_destroyed = true;
    }
}

/* Meanwhile the parent takes snapshots and compacts its log, which the new servers must not get. */
static void delay_child(struct sharded *run)
{
    if (run->simulation.healed || (run->simulation.result->faults & 1u << FAULT_POWER) == 0 ||
        !sharded_chance(run, OUTAGE_PERCENT)) {
        return;
    }
    SIMULATION_TRACE(&run->simulation, "faults", "all new servers lose power before the cut");
    for (size_t i = 0; i < run->child->count; i++) {
        shard_node_crash(&run->child->nodes[i], SIM_CRASH_POWER,
                         sharded_draw(run, 0, OUTAGE_US_MAX));
    }
}

static void take_release(struct shard_node *server, const struct map *map,
                         const struct shard_directory *directory)
{
    struct sharded *run = server->group->run;
    const unsigned parent = server->group->shard;
    if (run->child == NULL || server->group != run->child->parent ||
        directory->count != run->count + 1) {
        simulation_fail(&run->simulation, "ownership", "%s knows of a shard before its RELEASE",
                        server->base.name);
        return;
    }
    SIMULATION_TRACE(&run->simulation, "faults", "shard %u has its slots", run->count);
    if (server->base.node->core.applied_term != run->freeze_term) {
        simulation_reached(&run->simulation, REACHED_SPLIT_FAILOVER);
    }
    run->release_ms = shard_stored_split(map).time_ms;
    run->count++;
    memcpy(run->owners, directory->owners, sizeof run->owners);
    memcpy(run->owners_with[run->count], run->owners, sizeof run->owners);
    keys_split(run, parent);
    users_inherit(run, run->count - 1, map);
    if (run->migrator != NULL) {
        migrator_split(run, map);
    } else {
        cluster_clients_split(run, parent);
        subscribers_add(run, run->count - 1);
    }
    look_at_new_servers(run);
    delay_child(run);
    strike(run);
}

void splits_observe(struct shard_node *server, const struct map *map)
{
    struct sharded *run = server->group->run;
    struct shard_directory *directory = shard_directory_decode(shard_stored_directory(map));
    const struct shard_split split = shard_stored_split(map);
    const bool is_parent = run->child != NULL && server->group == run->child->parent;
    if (is_parent && split.phase == SPLIT_FROZEN && split.index > run->freeze_index) {
        run->freeze_index = split.index;
        run->freeze_term = server->base.node->core.applied_term;
        strike(run);
    } else if (is_parent && split.phase == SPLIT_COPYING && split.index != 0) {
        simulation_reached(&run->simulation, REACHED_SPLIT_ABORTED);
    }
    if (directory != NULL && directory->count > run->count) {
        take_release(server, map, directory);
    }
    if (server->group == run->child && run->child->parent != NULL && map->shard.is_set &&
        map->shard.number == run->child->shard && map->time_ms < run->release_ms) {
        simulation_fail(&run->simulation, "expiry", "the clock of %s is before the parent's",
                        server->base.name);
    }
    free(directory);
}

/* ---- the rules of src/shards/split/README.md ---- */

static void check_parent(struct shard_node *server)
{
    struct sharded *run = server->group->run;
    const struct kvapp_node *node = server->base.node;
    const struct map *map = server->base.is_witness ? NULL : view_map(node);
    if (map == NULL || map->shard.phase == SPLIT_NONE) {
        return;
    }
    const uint64_t index = map->shard.phase == SPLIT_COPYING ? view_of(node).applied_index
                                                             : shard_stored_split(map).index;
    run->sendable_index = larger(run->sendable_index, index);
    for (size_t i = 0; i < node->peers->outbound_count; i++) {
        const struct snapshot_send *transfer = &node->peers->snapshot_sends[i];
        const struct raft_member *member = node_member(&node->core, transfer->outbound.id);
        if (member != NULL && member->child == run->child->shard &&
            transfer->state == SNAPSHOT_SEND_CONNECTING &&
            snapshot_send_index(transfer) > run->sendable_index) {
            simulation_fail(&run->simulation, "split", "%s offers a snapshot from after FREEZE",
                            server->base.name);
        }
    }
    if (map->shard.phase == SPLIT_FROZEN && view_is_leader(node) &&
        raft_last_index(node->core.raft) > index && index > run->outcome_index) {
        run->outcome_index = index;
        if (sharded_chance(run, STRIKE_PERCENT)) {
            shard_faults_strike(run, server);
        }
    }
}

static void check_new_server(const struct shard_node *server)
{
    struct sharded *run = server->group->run;
    const struct raft *raft = server->base.node->core.raft;
    if (raft_last_index(raft) <= run->sendable_index) {
        return;
    }
    if (run->count == run->child->shard || new_servers_include_self(server->base.node)) {
        simulation_fail(&run->simulation, "split",
                        "%s has an entry that its parent has not applied, or that follows FREEZE",
                        server->base.name);
    }
    const struct group *parent = run->child->parent;
    for (size_t i = 0; i < parent->count; i++) {
        const struct kvapp_node *other = parent->nodes[i].base.node;
        if (other != NULL && other->core.raft != NULL &&
            raft_term(other->core.raft) >= raft_term(raft)) {
            simulation_fail(&run->simulation, "split", "%s shares its terms with %s",
                            server->base.name, parent->nodes[i].base.name);
        }
    }
}

void splits_after_turn(struct shard_node *server)
{
    const struct sharded *run = server->group->run;
    if (!splitter_is_busy(run) || server->base.node->core.raft == NULL) {
        return;
    }
    if (server->group == run->child) {
        check_new_server(server);
    } else if (server->group == run->child->parent) {
        check_parent(server);
    }
}
