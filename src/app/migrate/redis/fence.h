/* Fencing: makes a source refuse writes, so that only the cluster accepts them. The functions print
 * why they fail. */
#ifndef APP_MIGRATE_REDIS_FENCE_H
#define APP_MIGRATE_REDIS_FENCE_H

#include "app/migrate/redis/source.h"

/* How a primary's writes were blocked. */
struct fence {
    enum { FENCE_NONE, FENCE_BY_SETTING, FENCE_BY_PAUSE, FENCE_BY_LINK } kind;
    char replicas[24]; /* the previous min-replicas-to-write */
};

bool fence_raise(const struct source *source, struct shard *shard, struct fence *ret_fence);

/* Also returns false if there was no fence. */
bool fence_lift(struct shard *shard, const struct fence *fence);

/* Lifts whatever fence any cut-over may have left, and promotes a replica. */
bool fence_lift_all(const struct source *source, struct shard *shard);

/* Makes the source's settings and role survive its restart. Returns false, silently, if the source
 * has no writable configuration file, or forbids CONFIG. */
bool fence_persist(struct shard *shard);

/* Call the first function before the source becomes a replica, and the second one afterwards. They
 * ensure that it refuses writes in that role. */
bool fence_prepare_replica(struct shard *shard);
bool fence_check_replica(struct shard *shard);

#endif
