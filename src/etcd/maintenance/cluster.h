/* The services that are about servers, and not about keys. */
#ifndef ETCD_MAINTENANCE_CLUSTER_H
#define ETCD_MAINTENANCE_CLUSTER_H

#include "cluster/interface/health.h"
#include "etcd/call.h"

/* The etcd version that this server reports. Clients use it to choose features. */
#define ETCD_VERSION "3.6.11"
#define ETCD_CLUSTER_VERSION "3.6.0"

/* Whether a finding is etcd's alarm NOSPACE: puts are refused for lack of memory or disk space. */
static inline bool etcd_is_nospace(const struct health_finding *finding)
{
    return finding->problem == HEALTH_MEMORY_FULL || finding->problem == HEALTH_DISK_FULL;
}

/* Status and the metrics report the whole state as the database, including the Redis keys, because
 * all keys share the same memory. The quota is 0 if it is unknown. */
uint64_t etcd_database_size(const struct front *front);
uint64_t etcd_database_quota(const struct front *front);

uint64_t etcd_count_watchers(const struct front *front);
/* Returns 0 if nothing was compacted. */
uint64_t etcd_compacted_revision(const struct map *map);

/* See put_panels in server/connections/connections.h. */
void etcd_put_panels(struct front *front, struct buf *out);

extern const struct etcd_service etcd_cluster_service;
extern const struct etcd_service etcd_maintenance_service;
extern const struct etcd_service etcd_snapshot_service;
extern const struct etcd_service etcd_health_service;

#endif
