/* The command `shard move SHARD FROM TO`, which moves a shard's member to another machine. */
#ifndef TOOLS_SHELL_SHARD_ADMIN_SHARD_MOVE_H
#define TOOLS_SHELL_SHARD_ADMIN_SHARD_MOVE_H

#include "tools/shell/commands.h"

enum exit_status shard_move_run(struct cli *cli, const struct cli_call *call);

#endif
