/* The web console. */
#ifndef CONSOLE_FEATURE_H
#define CONSOLE_FEATURE_H

#include "server/feature.h"
#include "store/feature.h"

static const struct store_feature console_store_feature = {};

static const struct cluster_feature console_cluster_feature = {};

static const struct feature console_feature = {
    .cluster = &console_cluster_feature,
};

#endif
