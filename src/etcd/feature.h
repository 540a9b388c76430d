/* etcd's v3 API. */
#ifndef ETCD_FEATURE_H
#define ETCD_FEATURE_H

#include "etcd/etcd_front.h"
#include "etcd/leader/duties.h"
#include "etcd/leader/renewals.h"
#include "etcd/state/calls.h"
#include "etcd/state/keyspace.h"
#include "server/feature.h"
#include "store/feature.h"

extern statistics_rows_fn *const etcd_statistics[SECTION_COUNT];

#define etcd_TABLES(TYPE, CALLS) CALLS(ETCD_IMPORT_CALLS, etcd_import_rows)

static const struct store_feature etcd_store_feature = {
    .internal_call_row = etcd_call_row,
    .databases = &etcd_databases,
};

static const struct feature etcd_feature = {
    .cluster = {.stage = etcd_duties_stage,
                .messages = {FRAME_RENEW_REQUEST, FRAME_RENEW_RESPONSE, FRAME_RENEWAL_SET},
                .take_message = renewals_take_frame},
    .init = etcd_front_init,
    .done = etcd_front_done,
    .parts = {{AFTER_SNAPSHOT, .step = etcd_duties_step, .wake_us = etcd_duties_next_us},
              {RESUME_CLIENTS, etcd_front_step, etcd_front_next_us, etcd_front_is_drained,
               etcd_front_stop}},
    .checks_own_users = etcd_auth_is_enabled,
    .has_own_user = etcd_auth_has_user,
    .statistics = &etcd_statistics,
};

#endif
