/* `kvapp migrate etcd://...` in all its modes. */
#ifndef TOOLS_MIGRATE_FROM_ETCD_ETCD_H
#define TOOLS_MIGRATE_FROM_ETCD_ETCD_H

#include "tools/migrate/from_etcd/follower.h"

/* Returns false after it has printed why. */
bool migrate_etcd(struct migration *migration);

/* Connects to the source, and runs a step such as etcd_follow, which also ends when *stops is set.
 * `stops` may be NULL. Returns false after it has printed why. */
bool etcd_run(struct migration *migration, bool (*step)(struct etcd_follower *follower),
              const atomic_bool *stops);

/* Follows until a cut-over, and retries after transient errors. */
bool etcd_follow(struct etcd_follower *follower);

#endif
