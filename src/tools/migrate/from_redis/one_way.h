/*
 * Finds out whether a cut-over can be rolled back without loss, before it changes anything.
 * --check and --cut-over print the same findings, each with its remedy.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_ONE_WAY_H
#define TOOLS_MIGRATE_FROM_REDIS_ONE_WAY_H

#include "tools/migrate/from_redis/source.h"

enum way_back {
    WAY_BACK_OPEN,
    WAY_BACK_DOUBTFUL,    /* The source may be unable to connect to the cluster. */
    WAY_BACK_NO_ROLLBACK, /* It may become a replica, but a rollback may fail. */
    WAY_BACK_NO_LOGIN,    /* The source cannot log in to the cluster. */
    WAY_BACK_NONE,        /* The source must not become a replica of the cluster. */
};

/* Prints the reason on failure. */
bool source_find_way_back(struct source *source, bool uses_scan, enum way_back *ret_way);

#endif
