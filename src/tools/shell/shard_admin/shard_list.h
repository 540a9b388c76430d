/* The command `shard list`: a line for each shard, with its slots, members, size and load. */
#ifndef TOOLS_SHELL_SHARD_ADMIN_SHARD_LIST_H
#define TOOLS_SHELL_SHARD_ADMIN_SHARD_LIST_H

#include "tools/shell/commands.h"

enum exit_status shard_list_run(struct cli *cli);

#endif
