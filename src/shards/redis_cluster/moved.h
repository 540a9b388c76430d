/* MOVED, also for the clients whose slots a split takes after their requests were accepted. */
#ifndef SHARDS_REDIS_CLUSTER_MOVED_H
#define SHARDS_REDIS_CLUSTER_MOVED_H

#include "redis/connection.h"

void moved_put_error(const struct client_connection *connection, unsigned slot,
                     const struct resp_writer *writer);

/* The store has refused the connection's batch with KV_ERR_WRONG_SHARD, and executed nothing.
 * Redirects the requests whose keys have moved. Returns false if this server knows of none yet. */
bool moved_redirect_batch(struct client_connection *connection);

/* After a split, redirects blocked clients, ends subscriptions to the shard channels that have
 * moved, and flushes client-side caches. */
void moved_step(struct front *front);

#endif
