/*
 * A migration into a sharded cluster. Slots cannot move there, so the source must be a Redis
 * Cluster whose primaries have the same slots as the shards. Each primary and its shard form a
 * *pair*, with a link of its own that is stored in the shard. Users and settings go from the first
 * primary to shard 0. The functions print why they fail.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_PAIRS_H
#define TOOLS_MIGRATE_FROM_REDIS_PAIRS_H

#include "tools/migrate/applier.h"
#include "tools/migrate/from_redis/slot_map.h"
#include "tools/migrate/from_redis/source.h"

/* Refuses any source but a Redis Cluster. */
bool pairs_check_source(const struct source *source);

/* Connects to all shards, checks the slots, and sets source->is_paired. */
bool pairs_open(struct source *source);

/* Checks that each primary has the slots of its shard, and that none is moving. */
bool pairs_check_slots(struct source *source);

/* Checks that no slot of the map has moved since pairs_open. */
bool pairs_check_unmoved(const struct source *source, const struct slot_map *map);

/* ---- following ---- */

/*
 * Follows the primaries of a Redis Cluster into the shards of a sharded cluster (pairs.h). No two
 * links share a keyspace, so a full sync, a failover or an outage affects only its own pair. Each
 * follower has a thread. The calling thread watches the source's slots: it tells a follower of a
 * new primary, and stops all if a slot moves.
 */

/* The links must exist, except those that are cut over. Returns LINK_REMOVED only if all are
 * gone. */
enum link_end pair_followers_run(struct source *source);

#endif
