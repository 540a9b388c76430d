/* Lua scripts and functions. */
#ifndef SCRIPTS_FEATURE_H
#define SCRIPTS_FEATURE_H

#include "server/feature.h"
#include "store/feature.h"

static const struct store_feature scripts_store_feature = {};

static const struct cluster_feature scripts_cluster_feature = {};

static const struct feature scripts_feature = {
    .cluster = &scripts_cluster_feature,
};

#endif
