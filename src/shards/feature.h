/* Shards: the links between them, routing and splits. */
#ifndef SHARDS_FEATURE_H
#define SHARDS_FEATURE_H

#include "server/feature.h"
#include "shards/overview.h"
#include "shards/shards.h"
#include "shards/split/split.h"
#include "store/feature.h"

#define shards_TABLES(TYPE, CALLS)

static const struct store_feature shards_store_feature = {};

extern const struct command_rows *const shards_front_rows[];
extern const struct redis_hooks shards_hooks;

static const struct feature shards_feature = {
    .cluster = {.messages = {FRAME_SPLIT_NOTICE, FRAME_RECEIPTS},
                .take_message = shards_take_message,
                .take_link = shards_accept,
                .shard_directory = shards_directory,
                .check_health = shard_health_check},
    .commands = shards_front_rows,
    .redis_hooks = &shards_hooks,
    .init = shards_init,
    .done = shards_done,
    .close = shards_close,
    .is_closed = shards_are_closed,
    .parts = {{AFTER_APPLY, .step = split_step, .wake_us = split_next_us},
              {RESUME_SERVERS, shards_step, shards_next_us, shards_are_drained, shards_stop},
              {WITNESS_AFTER_STORE, .step = split_step},
              {WITNESS_RESUME, .step = shards_step}}, /* closes the links that it has refused */
    .on_replies_sent = shards_flush,
    .route = {.expect_split = shards_expect_split,
              .refresh = shards_refresh,
              .admit = shards_admit,
              .explain_move = shards_explain_move,
              .submit = shards_submit_native,
              .submit_own = shards_submit_own},
    .statistics = &shards_statistics,
};

#endif
