/*
 * What a feature adds to a server. Each feature defines this struct in its feature.h, and
 * src/feature_list.h lists them. src/features_server.c defines the functions below.
 */
#ifndef SERVER_FEATURE_H
#define SERVER_FEATURE_H

#include "cluster/feature.h"

/* Each hook may be NULL. */
struct feature {
    const struct cluster_feature *cluster;
};

#endif
