/*
 * A client that makes the cluster a cache, changes its policy now and then, and writes several
 * times as much as the machines can hold. Each read must return what the model has, which knows
 * evictions.
 *
 * Its keys are in databases of their own, and only these are evicted (eviction.first_database): the
 * checks of other clients count on their keys.
 */
#ifndef SIM_CACHE_CACHE_CLIENT_H
#define SIM_CACHE_CACHE_CLIENT_H

#include "sim/run.h"

enum { CACHE_FIRST_DATABASE = 4 };

/* After recovery: checks that no write is refused while keys could go, and that servers have
 * counted the memory of their trees. Does nothing if the cluster is no cache. */
void cache_client_check(struct simulation *simulation);

#endif
