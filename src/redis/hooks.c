/* The table of hook sets. They check a request in this order. */
#include "redis/hooks.h"

extern const struct redis_hooks rights_hooks;
extern const struct redis_hooks uploads_hooks;
extern const struct redis_hooks monitor_hooks;
extern const struct redis_hooks replication_hooks;
extern const struct redis_hooks pause_hooks;
extern const struct redis_hooks debug_hooks;
extern const struct redis_hooks cluster_config_hooks;
extern const struct redis_hooks shard_routing_hooks;
extern const struct redis_hooks shard_search_hooks;
extern const struct redis_hooks client_limits_hooks;
extern const struct redis_hooks sentinel_hooks;
extern const struct redis_hooks tracking_hooks;
extern const struct redis_hooks transactions_hooks;
extern const struct redis_hooks pubsub_hooks;
extern const struct redis_hooks login_hooks;
extern const struct redis_hooks script_hooks;
extern const struct redis_hooks replicas_hooks;
extern const struct redis_hooks slowlog_hooks;
extern const struct redis_hooks stats_hooks;
extern const struct redis_hooks large_replies_hooks;
extern const struct redis_hooks reply_streams_hooks;
extern const struct redis_hooks key_touches_hooks;
extern const struct redis_hooks request_job_hooks;

const struct redis_hooks *const redis_hook_sets[HOOK_SETS_MAX + 1] = {
    &rights_hooks,         /* rejects what the user may not do */
    &uploads_hooks,        /* rejects a request whose large value did not reach the store */
    &monitor_hooks,        /* MONITOR */
    &replication_hooks,    /* PSYNC and SYNC */
    &pause_hooks,          /* CLIENT PAUSE */
    &debug_hooks,          /* DEBUG SLEEP, and the DEBUG commands that are scripts */
    &cluster_config_hooks, /* the CONFIG SET that is a write */
    &shard_routing_hooks,  /* MOVED and CROSSSLOT */
    &shard_search_hooks,   /* searches and indexes, with shards */
    &client_limits_hooks,  /* closes idle and large connections */
    &sentinel_hooks,       /* tells of a new leader */
    &tracking_hooks,       /* CLIENT TRACKING */
    &transactions_hooks,   /* MULTI; later sets do not see a queued request */
    &pubsub_hooks,         /* its step also sends the earlier sets' messages */
    &login_hooks,          /* AUTH, HELLO, and what shows users */
    &script_hooks,         /* SCRIPT KILL */
    &replicas_hooks,       /* WAIT */
    &slowlog_hooks,        /* SLOWLOG and LATENCY */
    &stats_hooks,          /* the rates in INFO */
    &large_replies_hooks,  /* sends large strings piece by piece */
    &reply_streams_hooks,  /* renders large replies as fast as their clients read */
    &key_touches_hooks,    /* what a cache should keep */
    &request_job_hooks,    /* libraries, long scripts and large requests */
};

size_t hooks_listened(const struct redis_connection *redis, char ret_letters[HOOK_SETS_MAX])
{
    size_t count = 0;
    ret_letters[0] = '\0';
    for (const struct redis_hooks *const *at = redis_hook_sets; *at != NULL; at++) {
        if ((*at)->listens != NULL && (*at)->listens(redis) != 0) {
            ret_letters[count++] = (*at)->listens(redis);
            ret_letters[count] = '\0';
        }
    }
    return count;
}

bool hooks_may_listen(const struct redis_connection *redis, const struct account *account)
{
    for (const struct redis_hooks *const *at = redis_hook_sets; *at != NULL; at++) {
        if ((*at)->may_listen != NULL && !(*at)->may_listen(redis, account)) {
            return false;
        }
    }
    return true;
}

bool hooks_may_use_batch(struct client_connection *connection)
{
    for (const struct redis_hooks *const *at = redis_hook_sets; *at != NULL; at++) {
        if ((*at)->may_use_batch != NULL && !(*at)->may_use_batch(connection)) {
            return false;
        }
    }
    return true;
}
