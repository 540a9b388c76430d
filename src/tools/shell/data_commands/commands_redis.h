/* The Redis commands that have no rows in the store's table, and are sent in the Redis protocol. */
#ifndef TOOLS_SHELL_DATA_COMMANDS_COMMANDS_REDIS_H
#define TOOLS_SHELL_DATA_COMMANDS_COMMANDS_REDIS_H

#include "tools/shell/commands.h"

extern const struct cli_command commands_redis[];
extern const size_t commands_redis_count;

#endif
