/* Calls the features' hooks for the state machine. */
#include "feature_list.h"
#include "store/feature.h"

#define ADDRESS(name) &name##_store_feature,
[[maybe_unused]] static const struct store_feature *const features[] = {FEATURES(ADDRESS)};
