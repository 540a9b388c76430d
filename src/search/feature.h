/* Search indexes and the FT.* commands. */
#ifndef SEARCH_FEATURE_H
#define SEARCH_FEATURE_H

#include "server/feature.h"
#include "store/feature.h"

static const struct store_feature search_store_feature = {};

static const struct cluster_feature search_cluster_feature = {};

static const struct feature search_feature = {
    .cluster = &search_cluster_feature,
};

#endif
