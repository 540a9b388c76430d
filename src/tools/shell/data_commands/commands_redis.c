/* The Redis commands that have no rows in the store's table, and are sent in the Redis protocol. */
#include "tools/shell/data_commands/commands_types.h"
#include "tools/shell/data_commands/multi.h"

/* The server checks the arguments beyond the first `min`. */
#define ROW(command, type, min, usage, summary)                                                    \
    .name = (command), .arguments = (usage), .help = (summary), .group = (type),                   \
    .arguments_min = (min), .arguments_max = SIZE_MAX, .prints_value = true,                       \
    .run = commands_types_run

#define OF_TRANSACTION(command, summary, function)                                                 \
    .name = (command), .arguments = "", .help = (summary), .group = "transactions",                \
    .run = (function)

#define ON_ONE_SERVER                                                                              \
    .target = REDIS_TO_FIRST, .details = "This command goes to the first server in --cluster."
#define ON_LEADER .target = REDIS_TO_LEADER
#define IN_DATABASE .keys = KEYS_OF_REDIS

#define KEYS_AND_ARGUMENTS " <numkeys> [<key>...] [<arg>...]"

const struct cli_command commands_redis[] = {
    {ROW("ping", "connection", 0, "[<message>]", "Checks that a server replies")},
    {ROW("echo", "connection", 1, "<message>", "Returns the message")},
    {.name = "auth",
     .arguments = "[<user>] <password>",
     .help = "Logs the shell in as another user",
     .group = "connection",
     .arguments_min = 1,
     .arguments_max = 2,
     .run = cli_run_auth},
    {ROW("client", "connection", 1, "list|kill|info|pause|unpause|unblock ...",
         "Shows or closes the connections of a server"),
     ON_ONE_SERVER},
    {OF_TRANSACTION("multi", "Starts a transaction in the shell", multi_run_multi),
     .details = "Until EXEC, commands are queued and have their Redis meaning.", .is_local = true,
     IN_DATABASE},
    {OF_TRANSACTION("exec", "Applies the queued commands atomically", multi_run_exec),
     .is_local = true},
    {OF_TRANSACTION("discard", "Discards the queued commands", multi_run_discard),
     .is_local = true},
    {OF_TRANSACTION("unwatch", "Stops watching all keys", multi_run_unwatch)},
    {ROW("info", "server", 0, "[<section>...]", "Returns the state and statistics of a server"),
     ON_ONE_SERVER},
    {ROW("ft.config", "search", 2, "get <option>", "Returns the search settings"), ON_ONE_SERVER},
    {ROW("time", "server", 0, "", "Returns the time of a server"), ON_ONE_SERVER},
    {ROW("role", "server", 0, "", "Returns the role of a server"), ON_ONE_SERVER},
    {ROW("memory", "server", 1, "usage|stats|doctor|purge ...",
         "Shows the memory usage of a key or a server"),
     ON_ONE_SERVER, IN_DATABASE},
    {ROW("slowlog", "server", 1, "get|len|reset ...", "Shows the slow requests of a server"),
     ON_ONE_SERVER},
    {ROW("kv.ticket", "server", 0, "", "Returns the ticket for the console of a server"),
     ON_ONE_SERVER},
    {ROW("latency", "server", 1, "latest|history|histogram|doctor|reset ...",
         "Shows the latency events of a server"),
     ON_ONE_SERVER},
    {ROW("command", "server", 0, "[count|docs|info|list ...]",
         "Describes the commands of a server")},
    {ROW("module", "server", 1, "list", "Lists the Redis modules that are built in")},
    {ROW("cluster", "server", 1, "info|nodes|shards|slots ...",
         "Shows the cluster as a Redis Cluster")},
    {ROW("sentinel", "server", 1, "masters|replicas|sentinels ...",
         "Shows the cluster as a Sentinel does")},
    {ROW("save", "server", 0, "", "Makes a server take a snapshot, and waits for it"),
     ON_ONE_SERVER},
    {ROW("bgsave", "server", 0, "", "Makes a server take a snapshot"), ON_ONE_SERVER},
    {ROW("bgrewriteaof", "server", 0, "", "Makes a server take a snapshot"), ON_ONE_SERVER},
    {ROW("lastsave", "server", 0, "", "Returns the time of the last save"), ON_ONE_SERVER},
    {ROW("failover", "server", 0, "[TO <host> <port>]", "Makes another server the leader"),
     ON_LEADER},
    {ROW("shutdown", "server", 0, "", "Stops a server"), ON_ONE_SERVER},
    {ROW("debug", "server", 1, "<subcommand> ...",
         "Runs a debugging command, if the server allows it"),
     ON_ONE_SERVER, IN_DATABASE},
    {ROW("wait", "server", 2, "<replicas> <timeout>",
         "Returns how many followers have the previous writes")},
    {ROW("waitaof", "server", 3, "<local> <replicas> <timeout>",
         "Returns how many servers have synced the previous writes")},
    {ROW("eval", "scripting", 2, "<script>" KEYS_AND_ARGUMENTS, "Runs a Lua script"), ON_LEADER,
     IN_DATABASE},
    {ROW("eval_ro", "scripting", 2, "<script>" KEYS_AND_ARGUMENTS, "Runs a read-only Lua script"),
     ON_LEADER, IN_DATABASE},
    {ROW("evalsha", "scripting", 2, "<sha1>" KEYS_AND_ARGUMENTS, "Runs a loaded Lua script"),
     ON_LEADER, IN_DATABASE},
    {ROW("evalsha_ro", "scripting", 2, "<sha1>" KEYS_AND_ARGUMENTS,
         "Runs a loaded read-only Lua script"),
     ON_LEADER, IN_DATABASE},
    {ROW("fcall", "scripting", 2, "<function>" KEYS_AND_ARGUMENTS, "Calls a function"), ON_LEADER,
     IN_DATABASE},
    {ROW("fcall_ro", "scripting", 2, "<function>" KEYS_AND_ARGUMENTS, "Calls a read-only function"),
     ON_LEADER, IN_DATABASE},
    {ROW("script", "scripting", 1, "load|exists|flush|kill ...", "Manages loaded Lua scripts"),
     ON_LEADER},
    {ROW("function", "scripting", 1, "load|list|delete|dump|restore|flush|kill|stats ...",
         "Manages libraries of functions"),
     ON_LEADER},
    {ROW("publish", "pubsub", 2, "<channel> <message>", "Sends a message to a channel"), ON_LEADER},
    {ROW("spublish", "pubsub", 2, "<channel> <message>", "Sends a message to a shard channel"),
     ON_LEADER},
    {ROW("pubsub", "pubsub", 1, "channels|numsub|numpat ...",
         "Shows channels and their subscribers")},
};

const size_t commands_redis_count = sizeof commands_redis / sizeof commands_redis[0];
