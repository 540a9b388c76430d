/* A run with several shards: README.md. */
#ifndef SIM_SHARDS_SHARDED_H
#define SIM_SHARDS_SHARDED_H

#include "sim/sim.h"

void sharded_simulate(const struct simulation_options *options,
                      struct simulation_result *ret_result);

#endif
