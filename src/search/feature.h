/* Search indexes and the FT.* commands. */
#ifndef SEARCH_FEATURE_H
#define SEARCH_FEATURE_H

#include "search/indexer/index_problems.h"
#include "search/indexer/indexer.h"
#include "search/state/index/hold.h"
#include "server/feature.h"
#include "store/feature.h"

static const struct store_feature search_store_feature = {};

static const struct cluster_feature search_cluster_feature = {
    .delays_apply = indexer_delays_apply,
    .claims_read = hold_is_needed,
    .take_read = searches_take,
    .read_memory = indexer_cursors_memory,
    .is_rebuilding = indexer_is_rebuilding,
    .check_private_health = index_problems_check,
    .watch_health = index_problems_watch,
};

extern const struct command_rows *const search_front_rows[];
extern const struct redis_hooks search_hooks;

static const struct feature search_feature = {
    .cluster = &search_cluster_feature,
    .commands = search_front_rows,
    .redis_hooks = &search_hooks,
};

#endif
