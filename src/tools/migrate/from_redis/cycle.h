/* A cluster must not follow itself: it would replay its own FLUSHALL, and lose all keys. */
#ifndef TOOLS_MIGRATE_FROM_REDIS_CYCLE_H
#define TOOLS_MIGRATE_FROM_REDIS_CYCLE_H

#include "tools/migrate/from_redis/source.h"

/* Fails with a message if the source is the cluster itself, or replicates directly from it. */
bool source_check_no_cycle(struct source *source);

#endif
