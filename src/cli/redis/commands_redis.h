/* Redis's commands that a server executes for its connection, and that the store has no rows for.
 */
#ifndef CLI_REDIS_COMMANDS_REDIS_H
#define CLI_REDIS_COMMANDS_REDIS_H

#include "cli/commands.h"

extern const struct cli_command commands_redis[];
extern const size_t commands_redis_count;

#endif
