/* etcd's v3 API. */
#ifndef ETCD_FEATURE_H
#define ETCD_FEATURE_H

#include "server/feature.h"
#include "store/feature.h"

static const struct store_feature etcd_store_feature = {};

static const struct cluster_feature etcd_cluster_feature = {};

static const struct feature etcd_feature = {
    .cluster = &etcd_cluster_feature,
};

#endif
