/*
 * Follows the primaries of a Redis Cluster into the shards of a sharded cluster (pairs.h). No two
 * links share a keyspace, so a full sync, a failover or an outage affects only its own pair. Each
 * follower has a thread. The calling thread watches the source's slots: it tells a follower of a
 * new primary, and stops all if a slot moves.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_PAIR_FOLLOWERS_H
#define TOOLS_MIGRATE_FROM_REDIS_PAIR_FOLLOWERS_H

#include "tools/migrate/applier.h"
#include "tools/migrate/from_redis/source.h"

/* The links must exist, except those that are cut over. Returns LINK_REMOVED only if all are
 * gone. */
enum link_end pair_followers_run(struct source *source);

#endif
