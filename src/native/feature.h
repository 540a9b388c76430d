/* The native protocol, which every server has. */
#ifndef NATIVE_FEATURE_H
#define NATIVE_FEATURE_H

#include "server/feature.h"
#include "store/feature.h"

static const struct store_feature native_store_feature = {};

static const struct cluster_feature native_cluster_feature = {};

static const struct feature native_feature = {
    .cluster = &native_cluster_feature,
};

#endif
