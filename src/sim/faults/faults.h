/*
 * The faults of a run. The seed decides which kinds of faults occur, how often, and how severe they
 * are. Each run enables a different subset (swarm testing), because a run with few kinds reaches
 * states that a run with all kinds never would. The fault budget (quorums.h) keeps the cluster
 * recoverable.
 */
#ifndef SIM_FAULTS_FAULTS_H
#define SIM_FAULTS_FAULTS_H

#include "sim/run.h"

struct server;

struct faults *faults_new(struct simulation *simulation);
void faults_free(struct faults *faults);

/* Returns the kinds of faults that the seed chose, as a set of 1 << enum simulation_fault. */
uint32_t faults_drawn(const struct faults *faults);

/* Whether a client may inject a fault of this kind now, to aim it at its own requests. */
static inline bool faults_may_inject(const struct simulation *simulation,
                                     enum simulation_fault kind)
{
    return !simulation->healed && !simulation->quiet &&
           (simulation->options->faults & 1u << kind) != 0;
}

struct network_faults *faults_network(const struct faults *faults);

/* Whether the server's disk is slow, stalled, limited or failing now. */
bool faults_affect_disk(const struct faults *faults, const struct server *server);
/* Whether the disk has had a fault, or a limit on its space, within the last `age_us`. */
bool faults_affected_disk(const struct faults *faults, const struct server *server,
                          uint64_t age_us);
bool faults_limited_disk(const struct faults *faults, const struct server *server, uint64_t age_us);

/* Ends all faults and starts all servers that are down. */
void faults_heal(struct faults *faults);

/* ---- rot.c ---- */

/* Damages a stored bit in a log file or a snapshot of a running server. */
void rot_inject(struct simulation *simulation, struct server *server);

#endif
