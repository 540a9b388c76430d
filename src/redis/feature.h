/* The Redis protocol, with pub/sub, client-side caching and replicas. */
#ifndef REDIS_FEATURE_H
#define REDIS_FEATURE_H

#include "redis/connection.h"
#include "redis/contacts.h"
#include "redis/pubsub/pubsub.h"
#include "redis/replicas/replication.h"
#include "server/feature.h"
#include "store/feature.h"

#define redis_TABLES(TYPE, CALLS)

static const struct store_feature redis_store_feature = {};

extern statistics_rows_fn *const redis_statistics[SECTION_COUNT];
extern const struct command_rows *const redis_front_rows[];

static const struct feature redis_feature = {
    .cluster = {.messages = {FRAME_SUBSCRIPTIONS, FRAME_PUBLICATION, FRAME_PUBSUB_PROGRESS,
                             FRAME_CONTACT},
                .take_message = redis_take_peer_message,
                .on_peer_connected = redis_peer_connected,
                .on_peer_disconnected = redis_peer_disconnected,
                .on_peer_lost = redis_peer_lost,
                .check_private_health = replication_check_health},
    .commands = redis_front_rows,
    .init = redis_server_init,
    .done = redis_server_done,
    .parts = {{RESUME_CLIENTS, redis_resume, redis_next_us, redis_is_drained, redis_stop}},
    .statistics = &redis_statistics,
    .client_memory = pubsub_memory,
};

#endif
