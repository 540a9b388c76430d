/* Lua scripts and functions. */
#ifndef SCRIPTS_FEATURE_H
#define SCRIPTS_FEATURE_H

#include "scripts/runner/script_runner.h"
#include "scripts/state/publish.h"
#include "server/feature.h"
#include "store/feature.h"

#define scripts_TABLES(TYPE, CALLS) CALLS(FUNCTION_CALLS, function_rows)

static const struct store_feature scripts_store_feature = {.install_library =
                                                               library_install_published};

extern const struct command_rows *const scripts_front_rows[];
extern const struct redis_hooks script_hooks;
extern statistics_rows_fn *const scripts_statistics[SECTION_COUNT];

static const struct feature scripts_feature = {
    .cluster = {.runner = {.run = script_runner_batch,
                           .may_continue = script_runner_may_continue,
                           .cancel = script_runner_cancel,
                           .kill = script_runner_kill,
                           .is_busy = script_runner_is_busy,
                           .shares_state = script_runner_shares_state}},
    .commands = scripts_front_rows,
    .redis_hooks = &script_hooks,
    .init = script_runner_init,
    .done = script_runner_done,
    .statistics = &scripts_statistics,
    .parts = {{BEFORE_PROPOSAL, .step = script_runner_step, .is_drained = script_runner_is_drained,
               .stop = script_runner_stop}},
};

#endif
