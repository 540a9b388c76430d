/* The native protocol, which every server has. */
#ifndef NATIVE_FEATURE_H
#define NATIVE_FEATURE_H

#include "native/native.h"
#include "server/feature.h"
#include "store/feature.h"

#define native_TABLES(TYPE, CALLS)

static const struct store_feature native_store_feature = {};

static const struct feature native_feature = {
    .init = native_init,
    .done = native_done,
    .parts = {{BEFORE_SNAPSHOT, .step = backups_step}, {BEFORE_SNAPSHOT, .step = log_slots_step}},
    .on_replies_sent = native_stats_end_turn,
};

#endif
