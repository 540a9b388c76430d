/*
 * The faults of a run. The seed decides which kinds of faults occur, how often, and how severe they
 * are. Each run enables a different subset (swarm testing), because a run with few kinds reaches
 * states that a run with all kinds never would. The fault budget (quorums.h) keeps the cluster
 * recoverable.
 */
#ifndef SIM_FAULTS_FAULTS_H
#define SIM_FAULTS_FAULTS_H

#include "sim/run.h"

struct faults *faults_new(struct simulation *simulation);
void faults_free(struct faults *faults);

/* Returns the kinds of faults that the seed chose, as a set of 1 << enum simulation_fault. */
uint32_t faults_drawn(const struct faults *faults);

/* Ends all faults and starts all servers that are down. */
void faults_heal(struct faults *faults);

#endif
