/* Shards: the links between them, routing and splits. */
#ifndef SHARDS_FEATURE_H
#define SHARDS_FEATURE_H

#include "server/feature.h"
#include "store/feature.h"

static const struct store_feature shards_store_feature = {};

static const struct cluster_feature shards_cluster_feature = {};

static const struct feature shards_feature = {
    .cluster = &shards_cluster_feature,
};

#endif
