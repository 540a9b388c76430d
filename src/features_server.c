/* Calls the features' hooks for the server. */
#include "feature_list.h"
#include "server/feature.h"

#define ADDRESS(name) &name##_feature,
[[maybe_unused]] static const struct feature *const features[] = {FEATURES(ADDRESS)};
