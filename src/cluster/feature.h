/*
 * What a feature adds to replication: a part of `struct feature` (server/feature.h).
 * src/features_server.c defines the functions below.
 */
#ifndef CLUSTER_FEATURE_H
#define CLUSTER_FEATURE_H

/* Each hook may be NULL. */
struct cluster_feature {
    const char *name;
};

#endif
