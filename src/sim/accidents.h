/*
 * A run in which any subset of the disks is wiped, hidden, copied or returned at any time, above
 * all while the cluster is founded (cluster/founding.h). No fault budget applies, so the cluster
 * may have to stop. These properties still hold:
 *
 *     one-founding   A ticket yields at most one cluster that acknowledges a write.
 *     all-empty      A server prepares a cluster only if it has found all others without data.
 *     all-vote       A cluster's first leader has the vote of every server.
 *     recorded       No write is acknowledged before every voter knows all data directories.
 *     durability     A leader has every write that a cluster with its id has acknowledged.
 *     liveness       Crashes do not keep a founding from finishing. A cluster that has
 *                    acknowledged a write serves again when a majority has its disks back.
 */
#ifndef SIM_ACCIDENTS_H
#define SIM_ACCIDENTS_H

#include "sim/sim.h"

void accidents_simulate(const struct simulation_options *options,
                        struct simulation_result *ret_result);

#endif
