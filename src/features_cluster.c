/* Calls the features' hooks for replication. */
#include "cluster/feature.h"
#include "feature_list.h"

#define ADDRESS(name) &name##_cluster_feature,
[[maybe_unused]] static const struct cluster_feature *const features[] = {FEATURES(ADDRESS)};
