/* The web console. */
#ifndef CONSOLE_FEATURE_H
#define CONSOLE_FEATURE_H

#include "console/dashboard/dashboard.h"
#include "console/site.h"
#include "server/feature.h"
#include "store/feature.h"

#define console_TABLES(TYPE, CALLS)

static const struct store_feature console_store_feature = {};

static const struct feature console_feature = {
    .init = console_site_init,
    .done = console_site_done,
    .parts = {{AFTER_ACTIVITY, .step = history_step}},
    .put_report = panels_put_own,
};

#endif
