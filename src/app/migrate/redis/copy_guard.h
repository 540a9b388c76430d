/* If the source has lost its data, the cluster's copy may be the only one left. */
#ifndef APP_MIGRATE_REDIS_COPY_GUARD_H
#define APP_MIGRATE_REDIS_COPY_GUARD_H

#include "app/migrate/redis/applier.h"

/* Whether a new copy may replace the cluster's keys. It may not if the source has fewer than half
 * as many, which ends the link. If they cannot be counted, `source` fails instead: reconnect. */
bool copy_guard_allows(struct applier *applier, struct channel *source);

#endif
