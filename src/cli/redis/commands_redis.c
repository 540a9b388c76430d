#include "cli/redis/commands_redis.h"

#include "cli/redis/commands_types.h"

/* The server checks the arguments beyond the first `min`. */
#define ROW(command, type, min, keyspaces, usage, summary)                                         \
    {                                                                                              \
        .name = (command), .arguments = (usage), .help = (summary), .group = (type),               \
        .arguments_min = (min), .arguments_max = SIZE_MAX, .prints_value = true,                   \
        .keys = (keyspaces), .run = commands_types_run                                             \
    }

const struct cli_command commands_redis[] = {
    ROW("ping", "connection", 0, KEYS_NONE, "[<message>]", "Checks that a server replies"),
    ROW("echo", "connection", 1, KEYS_NONE, "<message>", "Returns the message"),
    ROW("client", "connection", 1, KEYS_NONE, "list|kill|info|pause|unpause|unblock ...",
        "Shows or closes the connections of a server"),
    ROW("info", "server", 0, KEYS_NONE, "[<section>...]",
        "Returns facts and statistics of a server"),
    ROW("time", "server", 0, KEYS_NONE, "", "Returns the time of a server"),
    ROW("role", "server", 0, KEYS_NONE, "", "Returns the role of a server"),
    ROW("memory", "server", 1, KEYS_OF_REDIS, "usage|stats|doctor|purge ...",
        "Shows the memory of a key or a server"),
    ROW("slowlog", "server", 1, KEYS_NONE, "get|len|reset ...",
        "Shows the slow requests of a server"),
    ROW("latency", "server", 1, KEYS_NONE, "latest|history|histogram|doctor|reset ...",
        "Shows the latency events of a server"),
    ROW("command", "server", 0, KEYS_NONE, "[count|docs|info|list ...]",
        "Describes the commands of a server"),
    ROW("cluster", "server", 1, KEYS_NONE, "info|nodes|shards|slots ...",
        "Shows the cluster as a Redis Cluster"),
    ROW("sentinel", "server", 1, KEYS_NONE, "masters|replicas|sentinels ...",
        "Shows the cluster as a Sentinel does"),
    ROW("save", "server", 0, KEYS_NONE, "", "Makes a server take a snapshot, and waits for it"),
    ROW("bgsave", "server", 0, KEYS_NONE, "", "Makes a server take a snapshot"),
    ROW("bgrewriteaof", "server", 0, KEYS_NONE, "", "Makes a server take a snapshot"),
    ROW("lastsave", "server", 0, KEYS_NONE, "", "Returns the time of the last save"),
    ROW("failover", "server", 0, KEYS_NONE, "[TO <host> <port>]",
        "Makes another server the leader"),
    ROW("shutdown", "server", 0, KEYS_NONE, "", "Stops a server"),
    ROW("debug", "server", 1, KEYS_OF_REDIS, "<subcommand> ...",
        "Runs a debugging command, if the server allows it"),
    ROW("wait", "server", 2, KEYS_NONE, "<replicas> <timeout>",
        "Returns how many followers have the previous writes"),
    ROW("waitaof", "server", 3, KEYS_NONE, "<local> <replicas> <timeout>",
        "Returns how many servers have synced the previous writes"),
    ROW("eval", "scripting", 2, KEYS_OF_REDIS, "<script> <numkeys> [<key>...] [<arg>...]",
        "Runs a Lua script"),
    ROW("eval_ro", "scripting", 2, KEYS_OF_REDIS, "<script> <numkeys> [<key>...] [<arg>...]",
        "Runs a read-only Lua script"),
    ROW("evalsha", "scripting", 2, KEYS_OF_REDIS, "<sha1> <numkeys> [<key>...] [<arg>...]",
        "Runs a loaded Lua script"),
    ROW("evalsha_ro", "scripting", 2, KEYS_OF_REDIS, "<sha1> <numkeys> [<key>...] [<arg>...]",
        "Runs a loaded read-only Lua script"),
    ROW("fcall", "scripting", 2, KEYS_OF_REDIS, "<function> <numkeys> [<key>...] [<arg>...]",
        "Calls a function"),
    ROW("fcall_ro", "scripting", 2, KEYS_OF_REDIS, "<function> <numkeys> [<key>...] [<arg>...]",
        "Calls a read-only function"),
    ROW("script", "scripting", 1, KEYS_NONE, "load|exists|flush|kill ...",
        "Manages loaded Lua scripts"),
    ROW("function", "scripting", 1, KEYS_NONE, "load|list|delete|dump|restore|flush|kill|stats ...",
        "Manages libraries of functions"),
    ROW("publish", "pubsub", 2, KEYS_NONE, "<channel> <message>", "Sends a message to a channel"),
    ROW("spublish", "pubsub", 2, KEYS_NONE, "<channel> <message>",
        "Sends a message to a shard channel"),
    ROW("pubsub", "pubsub", 1, KEYS_NONE, "channels|numsub|numpat ...",
        "Shows channels and their subscribers"),
};

const size_t commands_redis_count = sizeof commands_redis / sizeof commands_redis[0];
