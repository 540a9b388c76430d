/* The address of a Redis Cluster's primary, which one thread updates after a failover for the
 * thread of its follower. */
#ifndef TOOLS_MIGRATE_FROM_REDIS_CURRENT_PRIMARY_H
#define TOOLS_MIGRATE_FROM_REDIS_CURRENT_PRIMARY_H

#include "base/limits.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

struct current_primary {
    pthread_mutex_t lock;
    char address[ADDRESS_SIZE_MAX];
    atomic_bool has_changed; /* since the last current_primary_take */
};

static inline void current_primary_set(struct current_primary *primary,
                                       const char address[ADDRESS_SIZE_MAX])
{
    (void)pthread_mutex_lock(&primary->lock);
    if (strcmp(primary->address, address) != 0) {
        memcpy(primary->address, address, ADDRESS_SIZE_MAX);
        atomic_store(&primary->has_changed, true);
    }
    (void)pthread_mutex_unlock(&primary->lock);
}

static inline void current_primary_take(struct current_primary *primary,
                                        char ret_address[ADDRESS_SIZE_MAX])
{
    (void)pthread_mutex_lock(&primary->lock);
    memcpy(ret_address, primary->address, ADDRESS_SIZE_MAX);
    atomic_store(&primary->has_changed, false);
    (void)pthread_mutex_unlock(&primary->lock);
}

#endif
