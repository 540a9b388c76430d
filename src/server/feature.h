/*
 * What a feature adds to a server. Each feature defines this struct in its feature.h, and
 * src/feature_list.h lists them. src/features_server.c defines the functions below.
 */
#ifndef SERVER_FEATURE_H
#define SERVER_FEATURE_H

#include "cluster/feature.h"

#include <stddef.h>

struct command_rows;
struct redis_hooks;
struct redis_index;

/* Each hook may be NULL. */
struct feature {
    const struct cluster_feature *cluster;

    /* The row tables of the commands that connections execute themselves, terminated by NULL. */
    const struct command_rows *const *commands;
    /* Its hooks into Redis connections. Only the Redis front looks inside. */
    const struct redis_hooks *redis_hooks;
};

enum { FEATURES_MAX = 16 };

/* Fills the index with the commands of the store and of all connections. It needs no server. */
void features_index_commands(struct redis_index *index);

/* Returns the number of features that have `redis_hooks`. */
size_t features_list_redis_hooks(const struct redis_hooks *ret_sets[FEATURES_MAX]);

#endif
