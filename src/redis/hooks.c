/* The table of hook sets. They check a request in this order. */
#include "redis/hooks.h"

#include "redis/execute.h"
#include "server/feature.h"

extern const struct redis_hooks rights_hooks;
extern const struct redis_hooks uploads_hooks;
extern const struct redis_hooks monitor_hooks;
extern const struct redis_hooks replication_hooks;
extern const struct redis_hooks pause_hooks;
extern const struct redis_hooks debug_hooks;
extern const struct redis_hooks cluster_config_hooks;
extern const struct redis_hooks sentinel_hooks;
extern const struct redis_hooks tracking_hooks;
extern const struct redis_hooks transactions_hooks;
extern const struct redis_hooks pubsub_hooks;
extern const struct redis_hooks login_hooks;
extern const struct redis_hooks slowlog_hooks;
extern const struct redis_hooks stats_hooks;
extern const struct redis_hooks large_replies_hooks;
extern const struct redis_hooks reply_streams_hooks;
extern const struct redis_hooks key_touches_hooks;
extern const struct redis_hooks request_job_hooks;

static const struct redis_hooks *const own_sets[] = {
    &rights_hooks,         /* rejects what the user may not do */
    &uploads_hooks,        /* rejects a request whose large value did not reach the store */
    &monitor_hooks,        /* MONITOR */
    &replication_hooks,    /* PSYNC and SYNC */
    &pause_hooks,          /* CLIENT PAUSE */
    &debug_hooks,          /* DEBUG SLEEP, and the DEBUG commands that are scripts */
    &cluster_config_hooks, /* the CONFIG SET that is a write */
    &client_limits_hooks,  /* closes idle and large connections */
    &sentinel_hooks,       /* tells of a new leader */
    &tracking_hooks,       /* CLIENT TRACKING */
    &transactions_hooks,   /* MULTI; later sets do not see a queued request */
    &pubsub_hooks,         /* its step also sends the earlier sets' messages */
    &login_hooks,          /* AUTH, HELLO, and what shows users */
    &replicas_hooks,       /* WAIT */
    &slowlog_hooks,        /* SLOWLOG and LATENCY */
    &stats_hooks,          /* the rates in INFO */
    &large_replies_hooks,  /* sends large strings piece by piece */
    &reply_streams_hooks,  /* renders large replies as fast as their clients read */
    &key_touches_hooks,    /* what a cache should keep */
    &request_job_hooks,    /* prepares requests that would block the server */
};

void hooks_list(const struct redis_hooks *ret_sets[HOOK_SETS_MAX + 1])
{
    const struct redis_hooks *added[FEATURES_MAX];
    const size_t added_count = features_list_redis_hooks(added);
    const size_t own_count = sizeof own_sets / sizeof own_sets[0];
    CHECK(own_count + added_count <= HOOK_SETS_MAX);
    size_t count = 0;
    for (size_t own = 0; own < own_count; own++) {
        for (size_t i = 0; i < added_count; i++) {
            if (added[i]->precedes == own_sets[own]) {
                ret_sets[count++] = added[i];
            }
        }
        ret_sets[count++] = own_sets[own];
    }
    CHECK(count == own_count + added_count);
    ret_sets[count] = NULL;
}

size_t hooks_listened(const struct redis_connection *redis, char ret_letters[HOOK_SETS_MAX])
{
    size_t count = 0;
    EACH_HOOK (redis->connection->front, set, listens) {
        ret_letters[count] = (*set)->listens(redis);
        count += ret_letters[count] != 0;
    }
    ret_letters[count] = '\0';
    return count;
}

bool hooks_may_listen(const struct redis_connection *redis, const struct account *account)
{
    EACH_HOOK (redis->connection->front, set, may_listen) {
        if (!(*set)->may_listen(redis, account)) {
            return false;
        }
    }
    return true;
}

bool hooks_may_use_batch(struct client_connection *connection)
{
    EACH_HOOK (connection->front, set, may_use_batch) {
        if (!(*set)->may_use_batch(connection)) {
            return false;
        }
    }
    return true;
}

bool hooks_as_config_set(const struct handler_call *call, struct resp_request *ret_request)
{
    EACH_HOOK (call->front, set, as_config_set) {
        if ((*set)->as_config_set(call, ret_request)) {
            return true;
        }
    }
    return false;
}

bool hooks_redirect_batch(struct client_connection *connection)
{
    EACH_HOOK (connection->front, set, redirect_batch) {
        if ((*set)->redirect_batch(connection)) {
            return true;
        }
    }
    return false;
}
