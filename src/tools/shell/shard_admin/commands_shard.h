/* The command `shard` of `kvapp client`. */
#ifndef TOOLS_SHELL_SHARD_ADMIN_COMMANDS_SHARD_H
#define TOOLS_SHELL_SHARD_ADMIN_COMMANDS_SHARD_H

#include "tools/shell/commands.h"

enum exit_status commands_shard(struct cli *cli, const struct cli_call *call);

#endif
