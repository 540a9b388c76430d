/*
 * Chooses the witnesses of a run with --witnesses, and changes roles as an operator would.
 *
 * Witnesses stay a minority of the voters in every membership, so each quorum has a data member.
 * This budget is separate from that for damaged disks (checks/quorums.h).
 */
#include "sim/faults/faults.h"

#include "sim/checks/quorums.h"
#include "sim/checks/reference_log.h"
#include "sim/cluster.h"
#include "sim/faults/operator.h"

enum { JOINER_PERCENT = 30, DOWN_US_MAX = 4 * 1000 * 1000, OUTAGE_US = 20 * 1000 * 1000 };

uint32_t roles_witnesses(const struct cluster *cluster)
{
    uint32_t witnesses = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        const struct server *server = &cluster->servers[i];
        witnesses |= server->is_witness || server->starts_as_witness ? 1u << i : 0;
    }
    return witnesses;
}

/* A server may be drawn twice, so some clusters of five have only one witness. */
void roles_draw(struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->count / 2; i++) {
        struct server *server = cluster_draw_server(cluster);
        server->is_witness = server->starts_as_witness = true;
    }
}

static bool may_add_witness(const struct simulation *simulation)
{
    return simulation->options->has_witnesses && !simulation->options->calm &&
           !operator_has_unknown_outcome(simulation->operators);
}

void roles_draw_joiner(struct server *server)
{
    struct simulation *simulation = server->simulation;
    server->is_witness = server->starts_as_witness =
        may_add_witness(simulation) && simulation_chance(simulation, JOINER_PERCENT);
}

static void restart_in_other_role(struct server *server)
{
    struct simulation *simulation = server->simulation;
    server->starts_as_witness = !server->starts_as_witness;
    SIMULATION_TRACE(simulation, server->name, "restarts as a %s",
                     server->starts_as_witness ? "witness" : "data member");
    if (simulation_chance(simulation, 50)) {
        sim_server_stop(server);
    } else {
        cluster_crash(server, SIM_CRASH_KILL, simulation_draw_wide(simulation, 1000, DOWN_US_MAX));
    }
}

void roles_provoke_hand_over(struct cluster *cluster)
{
    const uint32_t witnesses = roles_witnesses(cluster);
    uint32_t down = 0;
    for (size_t i = 0; i < cluster->count; i++) {
        down |= heap_holds(&cluster->servers[i].supervisor.node) ? 1u << i : 0;
    }
    if ((down & ~witnesses) == 0) {
        cluster_crash(cluster_draw_server(cluster), SIM_CRASH_KILL, OUTAGE_US);
        return;
    }
    for (size_t i = 0; i < cluster->count; i++) {
        if ((down >> i & 1) != 0) {
            cluster_start(&cluster->servers[i]);
        } else if ((witnesses >> i & 1) == 0) {
            cluster_crash(&cluster->servers[i], SIM_CRASH_KILL, OUTAGE_US);
        }
    }
}

void roles_change(struct cluster *cluster)
{
    struct server *server = cluster_draw_server(cluster);
    if (server->starts_as_witness ||
        (may_add_witness(cluster->simulation) &&
         quorums_is_minority(cluster, roles_witnesses(cluster) | 1u << server->number))) {
        restart_in_other_role(server);
    }
}
