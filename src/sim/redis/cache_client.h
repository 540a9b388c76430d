/*
 * A client that configures the cluster as a cache, occasionally changes the eviction policy, and
 * writes several times more data than the machines can hold. Each read must agree with the model,
 * which also applies evictions.
 *
 * The client uses separate databases, and eviction is limited to those (eviction.first_database),
 * because the checks of other clients assume that their keys are not evicted.
 */
#ifndef SIM_REDIS_CACHE_CLIENT_H
#define SIM_REDIS_CACHE_CLIENT_H

#include "sim/run.h"

enum { CACHE_FIRST_DATABASE = 4 };

/* After recovery: checks that no write is rejected while there are keys to evict, and that the
 * servers account for the memory of their trees. Does nothing if the cluster is not a cache. */
void cache_client_check(struct simulation *simulation);

#endif
