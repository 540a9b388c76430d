/* Network faults: partitions of all shapes, clients without a connection to some servers, and bad
 * connections. */
#ifndef SIM_FAULTS_NETWORK_FAULTS_H
#define SIM_FAULTS_NETWORK_FAULTS_H

#include "sim/run.h"

struct network_faults *network_faults_new(struct simulation *simulation);
void network_faults_free(struct network_faults *faults);

/* Starts a network fault of this kind, which ends automatically after a while. */
void network_faults_inject(struct network_faults *faults, enum simulation_fault kind);

void network_faults_heal(struct network_faults *faults);

#endif
