/* Search indexes and the FT.* commands. */
#ifndef SEARCH_FEATURE_H
#define SEARCH_FEATURE_H

#include "search/index_access.h"
#include "search/indexer/index_problems.h"
#include "search/indexer/indexer.h"
#include "search/indexer/linker.h"
#include "search/indexer/searches.h"
#include "search/search_front.h"
#include "search/state/definitions/catalog.h"
#include "search/state/index/hold.h"
#include "server/feature.h"
#include "store/feature.h"

#define search_TABLES(TYPE, CALLS)                                                                 \
    TYPE(TYPE_SUGGESTIONS, suggestions_kind)                                                       \
    CALLS(INDEX_DEFINITION_CALLS, index_definition_rows)                                           \
    CALLS(SEARCH_CALLS, search_rows)                                                               \
    CALLS(AGGREGATE_CALLS, aggregate_rows)                                                         \
    CALLS(INDEX_INFO_CALLS, index_info_rows)                                                       \
    CALLS(SUGGESTION_CALLS, suggestion_rows)

static const struct store_feature search_store_feature = {.catalog = &catalog_hooks};

extern const struct command_rows *const search_front_rows[];
extern const struct redis_hooks search_hooks;

static const struct feature search_feature = {
    .cluster = {.delays_apply = indexer_delays_apply,
                .claims_read = hold_is_needed,
                .take_read = searches_take,
                .read_memory = indexer_cursors_memory,
                .reads_fork = searches_are_running,
                .is_rebuilding = indexer_is_rebuilding,
                .check_private_health = index_problems_check,
                .watch_health = index_problems_watch},
    .commands = search_front_rows,
    .redis_hooks = &search_hooks,
    .init = search_front_init,
    .done = search_front_done,
    .cancel = search_front_cancel,
    .is_closed = search_front_is_closed,
    .parts = {{BEFORE_READS, .step = indexer_step, .is_drained = searches_none,
               .stop = searches_stop},
              {AFTER_READS, .step = linker_step}},
    .route.submit = search_front_submit,
    .statistics = &search_statistics,
    .put_finding_details = index_access_put_example,
};

#endif
