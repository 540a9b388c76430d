/*
 * Checks that the cluster recovers once all faults have ended, provided that a majority of the
 * disks is intact. The cluster must elect a leader within 10 election timeouts. All clients must
 * get their replies within 20 election timeouts plus three client timeouts, not counting the time
 * to transfer snapshots that the quorum needs. After that, all followers must catch up, all queues
 * must drain and all digests must match. Only a few new terms are allowed. The check advances the
 * simulation for as long as this takes.
 */
#ifndef SIM_CHECKS_LIVENESS_H
#define SIM_CHECKS_LIVENESS_H

#include "sim/run.h"

enum { LEADER_ELECTIONS = 10 }; /* election timeouts within which a quorum must have a leader */

void liveness_check(struct simulation *simulation);

/* Returns how long the current and the next snapshot transfer may take at the run's rate limit. */
uint64_t liveness_transfers_us(const struct cluster *cluster);

#endif
