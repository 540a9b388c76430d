/* The Redis protocol, with pub/sub, client-side caching and replicas. */
#ifndef REDIS_FEATURE_H
#define REDIS_FEATURE_H

#include "server/feature.h"
#include "store/feature.h"

static const struct store_feature redis_store_feature = {};

static const struct cluster_feature redis_cluster_feature = {};

static const struct feature redis_feature = {
    .cluster = &redis_cluster_feature,
};

#endif
