/* Shards: the links between them, routing and splits. */
#ifndef SHARDS_FEATURE_H
#define SHARDS_FEATURE_H

#include "server/feature.h"
#include "shards/shard_health.h"
#include "shards/shards.h"
#include "store/feature.h"

static const struct store_feature shards_store_feature = {};

static const struct cluster_feature shards_cluster_feature = {
    .messages = {FRAME_SPLIT_NOTICE},
    .take_message = split_received,
    .take_link = shards_accept,
    .shard_directory = shards_directory,
    .check_health = shard_health_check,
};

extern const struct command_rows *const shards_front_rows[];
extern const struct redis_hooks shards_hooks;

static const struct feature shards_feature = {
    .cluster = &shards_cluster_feature,
    .commands = shards_front_rows,
    .redis_hooks = &shards_hooks,
};

#endif
