/* The commands that only have subcommands, and the HELP of each, which cmd_command.c answers. */
#include "redis/state/handlers.h"

/* In both macros, the other arguments are the group, the version, and other fields of the row. */
#define HELP_ROW(container, ...)                                                                   \
    {.name = container "|help",                                                                    \
     .arity = 2,                                                                                   \
     .flags = ROW_ANY_TIME,                                                                        \
     .complexity = "O(1)",                                                                         \
     .summary = "Lists the subcommands",                                                           \
     .redis = HANDLER(.describe = redis_describe_container),                                       \
     __VA_ARGS__}

#define CONTAINER_ROW(container, ...)                                                              \
    {.name = container,                                                                            \
     .arity = -2,                                                                                  \
     .flags = ROW_CONTAINER,                                                                       \
     .complexity = "depends on the subcommand",                                                    \
     .redis = HANDLER(.id = REDIS_OTHER),                                                          \
     __VA_ARGS__}

static const struct command_row rows[] = {
    CONTAINER_ROW("acl", .group = "server", .since = "6.0.0",
                  .summary = "Groups the subcommands for users and permissions"),
    CONTAINER_ROW("client", .group = "connection", .since = "2.4.0",
                  .summary = "Groups the subcommands for client connections"),
    CONTAINER_ROW("cluster", .group = "cluster", .since = "3.0.0",
                  .summary = "Groups the subcommands for the cluster"),
    CONTAINER_ROW("config", .group = "server", .since = "2.0.0",
                  .summary = "Groups the subcommands for server settings"),
    CONTAINER_ROW("function", .group = "scripting", .since = "7.0.0",
                  .summary = "Groups the subcommands for function libraries"),
    CONTAINER_ROW("latency", .group = "server", .since = "2.8.13",
                  .summary = "Groups the subcommands for latency monitoring"),
    CONTAINER_ROW("memory", .group = "server", .since = "4.0.0",
                  .summary = "Groups the subcommands for memory"),
    CONTAINER_ROW("module", .group = "server", .since = "4.0.0",
                  .summary = "Groups the subcommands for modules"),
    CONTAINER_ROW("object", .group = "generic", .since = "2.2.3",
                  .summary = "Groups the subcommands that report how a value is stored"),
    CONTAINER_ROW("pubsub", .group = "pubsub", .since = "2.8.0",
                  .summary = "Groups the subcommands for subscriptions"),
    CONTAINER_ROW("script", .group = "scripting", .since = "2.6.0",
                  .summary = "Groups the subcommands for cached scripts"),
    {.name = "sentinel",
     .arity = -2,
     .flags = ROW_ADMIN | ROW_CONTAINER,
     .group = "sentinel",
     .since = "2.8.4",
     .complexity = "depends on the subcommand",
     .summary = "Groups the subcommands for clients that discover the primary",
     .categories = "connection",
     .redis = HANDLER(.id = REDIS_OTHER)},
    CONTAINER_ROW("slowlog", .group = "server", .since = "2.2.12",
                  .summary = "Groups the subcommands for the slow log"),
    CONTAINER_ROW("xgroup", .group = "stream", .since = "5.0.0",
                  .summary = "Groups the subcommands for consumer groups"),
    CONTAINER_ROW("xinfo", .group = "stream", .since = "5.0.0",
                  .summary = "Groups the subcommands that describe a stream"),

    HELP_ROW("acl", .group = "server", .since = "6.0.0"),
    HELP_ROW("client", .group = "connection", .since = "5.0.0"),
    HELP_ROW("cluster", .group = "cluster", .since = "5.0.0"),
    HELP_ROW("command", .group = "server", .since = "5.0.0", .categories = "connection"),
    HELP_ROW("config", .group = "server", .since = "5.0.0"),
    HELP_ROW("function", .group = "scripting", .since = "7.0.0"),
    HELP_ROW("latency", .group = "server", .since = "2.8.13"),
    HELP_ROW("memory", .group = "server", .since = "4.0.0"),
    HELP_ROW("module", .group = "server", .since = "5.0.0"),
    HELP_ROW("object", .group = "generic", .since = "6.2.0"),
    HELP_ROW("pubsub", .group = "pubsub", .since = "6.2.0"),
    HELP_ROW("script", .group = "scripting", .since = "5.0.0"),
    HELP_ROW("sentinel", .group = "sentinel", .since = "6.2.0", .categories = "connection"),
    HELP_ROW("slowlog", .group = "server", .since = "6.2.0"),
    HELP_ROW("xgroup", .group = "stream", .since = "5.0.0"),
    HELP_ROW("xinfo", .group = "stream", .since = "5.0.0"),
};

const struct command_rows redis_container_rows = COMMAND_ROWS(rows);
