/*
 * Fencing: makes a source refuse writes, so that only the cluster accepts them. The functions print
 * why they fail.
 *
 * The fence encodes the original value of the setting that it overwrites, because a forced rollback
 * must work while the cluster is down.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_FENCE_H
#define TOOLS_MIGRATE_FROM_REDIS_FENCE_H

#include "tools/migrate/from_redis/source.h"

/* Sets shard->fence. Also fences the replicas, in case one is promoted. */
bool fence_raise(struct source *source, struct shard *shard);

/* For FAILOVER, which pauses writes itself. Fences only the replicas and the primary's
 * configuration file, in case the primary restarts before it has saved its new role. */
bool fence_raise_for_restart(struct source *source, struct shard *shard);

/* Checks that the fence is still in place, and that the primary has not restarted or failed
 * over. */
bool fence_prove(struct shard *shard);

/* Whether an earlier command has left a fence in place. Cannot detect a CLIENT PAUSE. */
bool fence_is_raised(const struct source *source, struct shard *shard);

/* Lifts shard->fence, and any persistent fence that a cut-over has left. */
bool fence_lift(struct source *source, struct shard *shard);

/* Lifts the fence of a former primary that is now a read-only replica. Its replicas stay fenced.
 * Prints nothing. */
void fence_lift_at_replica(struct shard *shard);

/* As fence_lift, but also ends a pause or a FAILOVER, and promotes a replica. */
bool fence_lift_all(struct source *source, struct shard *shard);

/* Makes the source's settings and role survive its restart. Returns false, silently, if the source
 * has no writable configuration file, or forbids CONFIG. */
bool fence_persist(struct channel *server);

/* Call the first function before the source becomes a replica, and the second one afterwards. They
 * ensure that it refuses writes in that role. */
bool fence_prepare_replica(struct shard *shard);
bool fence_check_replica(struct shard *shard);

/* Finds the keyspaces of a kvapp source that a cut-over has fenced: bits of followed_keyspace. */
bool fence_find_keyspaces(struct shard *shard, unsigned *ret_keyspaces);

/* Fences a kvapp source that the cluster has taken over from, unless it follows a source already.
 * The channel must be open. */
bool fence_old_site(const struct source *source, struct shard *shard);

/* Makes a fenced kvapp source continue above this revision when it is reopened. */
bool fence_skip_revisions(struct shard *shard, uint64_t revision);

#endif
