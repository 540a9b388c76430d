/* Network faults: partitions of all shapes, clients without a connection to some servers, and bad
 * connections. */
#ifndef SIM_FAULTS_NETWORK_FAULTS_H
#define SIM_FAULTS_NETWORK_FAULTS_H

#include "sim/run.h"

struct network_faults *network_faults_new(struct simulation *simulation);

/* Starts a network fault of this kind, which ends automatically after a while. */
void network_faults_inject(struct network_faults *faults, enum simulation_fault kind);

/* Lets the delay from one host to another grow to `delay_us`, slowly enough that heartbeats keep
 * arriving in time. That takes `delay_us`, and the fault ends two seconds later. */
void network_faults_congest(struct network_faults *faults, struct sim_host *from,
                            struct sim_host *to, uint32_t delay_us);

/* Whether the link between two hosts has a fault now, in either direction. */
bool network_faults_affect(const struct sim_host *a, const struct sim_host *b);

void network_faults_heal(struct network_faults *faults);

#endif
