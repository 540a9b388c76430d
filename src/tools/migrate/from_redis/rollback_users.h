/*
 * Copies the cluster's users to the source during a rollback, as rollback_plan.h decides. All
 * differences that will remain are printed before the first change. The baseline is updated last,
 * so a rerun completes whatever an interrupted rollback has left undone.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_ROLLBACK_USERS_H
#define TOOLS_MIGRATE_FROM_REDIS_ROLLBACK_USERS_H

#include "tools/migrate/from_redis/source.h"

enum rollback_users_mode {
    USERS_CHECK,       /* Changes nothing. */
    USERS_ALL_OR_NONE, /* Changes nothing if there is a loss that nobody has accepted. */
    USERS_BEST_EFFORT,
    USERS_REPORT_ONLY, /* The source accepts writes already, so its users may be the newer ones. */
};

/* Adds the users that cannot be copied to source->unstored. Prints any other failure. */
bool rollback_users(struct source *source, enum rollback_users_mode mode);

#endif
