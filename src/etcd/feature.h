/* etcd's v3 API. */
#ifndef ETCD_FEATURE_H
#define ETCD_FEATURE_H

#include "etcd/leader/duties.h"
#include "etcd/leader/renewals.h"
#include "server/feature.h"
#include "store/feature.h"

static const struct store_feature etcd_store_feature = {};

static const struct cluster_feature etcd_cluster_feature = {
    .stage = etcd_duties_stage,
    .messages = {FRAME_RENEW_REQUEST, FRAME_RENEW_RESPONSE, FRAME_RENEWAL_SET},
    .take_message = renewals_take_frame,
};

static const struct feature etcd_feature = {
    .cluster = &etcd_cluster_feature,
};

#endif
