/*
 * During FAILOVER, Redis connects to the cluster, and rejects writes for as long as it keeps
 * trying. A trial login with Redis's own settings detects the usual mistakes without that outage.
 */
#ifndef TOOLS_MIGRATE_REDIS_TRIAL_LOGIN_H
#define TOOLS_MIGRATE_REDIS_TRIAL_LOGIN_H

#include "tools/migrate/redis/source.h"

/* Returns false, after printing a warning, if the source cannot log in to this server of the
 * cluster. Returns true if that cannot be determined, as when the source forbids CONFIG GET. */
bool source_can_log_in(struct source *source, const char *server);

#endif
