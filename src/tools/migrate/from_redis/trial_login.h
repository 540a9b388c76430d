/*
 * During FAILOVER, Redis connects to the cluster, and rejects writes for as long as it keeps
 * trying. A trial login with Redis's own settings detects the usual mistakes without that outage.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_TRIAL_LOGIN_H
#define TOOLS_MIGRATE_FROM_REDIS_TRIAL_LOGIN_H

#include "tools/migrate/from_redis/source.h"

enum trial_result {
    TRIAL_PASSED,
    TRIAL_DOUBTFUL, /* A setting looks wrong, or cannot be read. */
    TRIAL_FAILED,   /* The login was refused. */
};

/* Prints a warning unless the source can log in to this server of the cluster, and replicate. */
enum trial_result source_try_login(struct source *source, const char *server);

#endif
