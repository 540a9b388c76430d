/* Commands of Redis that make no sense here. Their rows have a refusal, which says what to do
 * instead. */
#include "redis/state/handlers.h"

#define REFUSED(...) HANDLER(.refusal = __VA_ARGS__)
#define HAS_NO_MASTER                                                                              \
    "kvapp servers elect their leader. Use FAILOVER to change the leader, `kvapp client member` "  \
    "to change the members, or `kvapp migrate` to copy data from Redis"
#define HAS_NO_MODULES "kvapp does not load modules. Use scripts or functions instead"

#define ROW_DEFAULTS .group = "server"
#define LIKE_MODULE_LOAD                                                                           \
    .arity = -3, .flags = ROW_ADMIN | ROW_NOSCRIPT, .complexity = "O(1)",                          \
    .syntax = "path [arg...]", .redis = REFUSED(HAS_NO_MODULES)
#define LIKE_SLAVEOF                                                                               \
    .arity = 3, .flags = ROW_ADMIN | ROW_NOSCRIPT | ROW_STALE, .complexity = "O(1)",               \
    .syntax = "host port:integer", .redis = REFUSED(HAS_NO_MASTER)

static const struct command_row rows[] = {
    {.name = WITH_DEFAULTS("kv.etcd"),
     .arity = -1,
     .flags = ROW_ADMIN | ROW_NOSCRIPT,
     .since = "0.4",
     .complexity = "O(1)",
     .summary = "Not callable: its name is the ACL permission for the etcd API",
     .syntax = "[KEYS]",
     .redis = REFUSED("the rule +kv.etcd lets a user log in with an etcd client, such as etcdctl")},
    {.name = "migrate",
     .arity = -6,
     .flags = ROW_WRITES | ROW_MOVABLE_KEYS,
     .keys = {3, 3, 1},
     .group = "generic",
     .since = "2.6.0",
     .complexity = "O(1)",
     .summary = "Not supported: use DUMP and RESTORE to copy keys to another server",
     .categories = "keyspace dangerous",
     .redis = REFUSED("kvapp does not connect to addresses that clients specify. Read the keys "
                      "with DUMP, and write them to the other server with RESTORE")},
    {.name = WITH_DEFAULTS("module|load"),
     .since = "4.0.0",
     .summary = "Not supported: the modules are built in",
     LIKE_MODULE_LOAD},
    {.name = WITH_DEFAULTS("module|loadex"),
     .since = "7.0.0",
     .summary = "Not supported: the modules are built in",
     LIKE_MODULE_LOAD},
    {.name = WITH_DEFAULTS("module|unload"),
     .arity = 3,
     .flags = ROW_ADMIN | ROW_NOSCRIPT,
     .since = "4.0.0",
     .complexity = "O(1)",
     .summary = "Not supported: the modules are built in",
     .syntax = "name",
     .redis = REFUSED(HAS_NO_MODULES)},
    {.name = WITH_DEFAULTS("replicaof"),
     .since = "5.0.0",
     .summary = "Not supported: the servers elect their leader",
     LIKE_SLAVEOF},
    {.name = WITH_DEFAULTS("slaveof"),
     .since = "1.0.0",
     .summary = "Not supported: the servers elect their leader",
     LIKE_SLAVEOF},
};

const struct command_rows redis_refused_rows = COMMAND_ROWS(rows);
