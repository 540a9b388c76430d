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

#include "base/bytes.h"
#include "sim/run.h"

enum { CACHE_FIRST_DATABASE = 4 };

/* `room`: the bytes of state that a machine can hold. */
struct cache_client *cache_client_new(struct simulation *simulation, uint64_t room);
void cache_client_free(struct cache_client *client); /* Takes NULL. */

/* Called after the model has applied a committed entry. Returns whether the client or an eviction
 * has caused it. Takes NULL. */
bool cache_client_applied(struct cache_client *client, struct slice command);

/* After recovery: checks that no write is refused while keys could go, and that servers have
 * counted the memory of their trees. Takes NULL. */
void cache_client_check(struct cache_client *client);

#endif
