/*
 * Chooses the witnesses of a run with --witnesses, and changes roles as an operator would.
 *
 * Witnesses stay a minority of the voters in every membership, so each quorum has a data member.
 * This budget is separate from that for damaged disks (checks/quorums.h).
 */
#ifndef SIM_FAULTS_ROLES_H
#define SIM_FAULTS_ROLES_H

#include <stdint.h>

struct cluster;
struct server;

/* Chooses the witnesses among the initial members. */
void roles_draw(struct cluster *cluster);
/* Chooses the role of a server that is about to be added. The caller checks the budget. */
void roles_draw_joiner(struct server *server);
/* Restarts a random server in the other role, if the budget allows that. */
void roles_change(struct cluster *cluster);
/* Starts the data members that are down and kills the others, so that only witnesses have the
 * newest entries. If none is down, begins a long outage of a server. */
void roles_provoke_hand_over(struct cluster *cluster);
/* Returns the servers that run as witnesses, or will after their next start. */
uint32_t roles_witnesses(const struct cluster *cluster);

#endif
