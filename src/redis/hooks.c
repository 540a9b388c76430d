/* The table of features (feature.h). They check a request in this order. */
#include "redis/hooks.h"

extern const struct redis_feature rights_feature;
extern const struct redis_feature uploads_feature;
extern const struct redis_feature monitor_feature;
extern const struct redis_feature replication_feature;
extern const struct redis_feature pause_feature;
extern const struct redis_feature debug_feature;
extern const struct redis_feature cluster_config_feature;
extern const struct redis_feature shard_routing_feature;
extern const struct redis_feature shard_search_feature;
extern const struct redis_feature client_limits_feature;
extern const struct redis_feature sentinel_feature;
extern const struct redis_feature tracking_feature;
extern const struct redis_feature transactions_feature;
extern const struct redis_feature pubsub_feature;
extern const struct redis_feature login_feature;
extern const struct redis_feature script_hooks;
extern const struct redis_feature replicas_feature;
extern const struct redis_feature slowlog_feature;
extern const struct redis_feature stats_feature;
extern const struct redis_feature large_replies_feature;
extern const struct redis_feature reply_streams_feature;
extern const struct redis_feature key_touches_feature;
extern const struct redis_feature request_job_feature;

const struct redis_feature *const redis_features[FEATURES_MAX + 1] = {
    &rights_feature,         /* rejects what the user may not do */
    &uploads_feature,        /* rejects a request whose large value did not reach the store */
    &monitor_feature,        /* MONITOR */
    &replication_feature,    /* PSYNC and SYNC */
    &pause_feature,          /* CLIENT PAUSE */
    &debug_feature,          /* DEBUG SLEEP, and the DEBUG commands that are scripts */
    &cluster_config_feature, /* the CONFIG SET that is a write */
    &shard_routing_feature,  /* MOVED and CROSSSLOT */
    &shard_search_feature,   /* searches and indexes, with shards */
    &client_limits_feature,  /* closes idle and large connections */
    &sentinel_feature,       /* tells of a new leader */
    &tracking_feature,       /* CLIENT TRACKING */
    &transactions_feature,   /* MULTI; the features behind it check no request that is queued */
    &pubsub_feature,         /* its step also sends the earlier features' messages */
    &login_feature,          /* AUTH, HELLO, and what shows users */
    &script_hooks,           /* SCRIPT KILL */
    &replicas_feature,       /* WAIT */
    &slowlog_feature,        /* SLOWLOG and LATENCY */
    &stats_feature,          /* the rates in INFO */
    &large_replies_feature,  /* sends large strings piece by piece */
    &reply_streams_feature,  /* renders large replies as fast as their clients read */
    &key_touches_feature,    /* what a cache should keep */
    &request_job_feature,    /* libraries, long scripts and large requests */
};

size_t features_listened(const struct redis_connection *redis, char ret_letters[FEATURES_MAX])
{
    size_t count = 0;
    ret_letters[0] = '\0';
    for (const struct redis_feature *const *at = redis_features; *at != NULL; at++) {
        if ((*at)->listens != NULL && (*at)->listens(redis) != 0) {
            ret_letters[count++] = (*at)->listens(redis);
            ret_letters[count] = '\0';
        }
    }
    return count;
}

bool features_may_listen(const struct redis_connection *redis, const struct account *account)
{
    for (const struct redis_feature *const *at = redis_features; *at != NULL; at++) {
        if ((*at)->may_listen != NULL && !(*at)->may_listen(redis, account)) {
            return false;
        }
    }
    return true;
}

bool features_may_use_batch(struct client_connection *connection)
{
    for (const struct redis_feature *const *at = redis_features; *at != NULL; at++) {
        if ((*at)->may_use_batch != NULL && !(*at)->may_use_batch(connection)) {
            return false;
        }
    }
    return true;
}
