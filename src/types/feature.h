/* Collections, bitmaps, JSON, Bloom filters, and the RDB format. */
#ifndef TYPES_FEATURE_H
#define TYPES_FEATURE_H

#include "server/feature.h"
#include "store/feature.h"

static const struct store_feature types_store_feature = {};

static const struct cluster_feature types_cluster_feature = {};

static const struct feature types_feature = {
    .cluster = &types_cluster_feature,
};

#endif
