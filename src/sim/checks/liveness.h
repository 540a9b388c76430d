/*
 * Checks that the cluster recovers once all faults have ended and a majority of the disks is
 * intact. The cluster must have a leader within 10 election timeouts, and all clients must have
 * replies within 20 election timeouts and three client timeouts, not counting the time for
 * snapshots that the quorum needs. Then all followers catch up, all queues are empty and all
 * digests equal. Only a few new terms may begin. Runs the simulation for as long as this takes.
 */
#ifndef SIM_CHECKS_LIVENESS_H
#define SIM_CHECKS_LIVENESS_H

#include "sim/run.h"

void liveness_check(struct simulation *simulation);

/* Returns how long the present snapshot transfer and the next one may take at the run's rate. */
uint64_t liveness_transfers_us(const struct cluster *cluster);

#endif
