/* The command `shard check`: what would fail with shards, as all servers have counted it. */
#ifndef TOOLS_SHELL_SHARD_ADMIN_SHARD_CHECK_H
#define TOOLS_SHELL_SHARD_ADMIN_SHARD_CHECK_H

#include "tools/shell/commands.h"

/* With `resets`, the servers first forget their findings. */
enum exit_status shard_check_run(struct cli *cli, bool resets);

/* Refuses to split `parent` if it has an obstacle, or a finding that is not in the list `accepted`,
 * which may be NULL. Only a cluster without shards has findings. */
enum exit_status shard_check_admit_split(struct cli *cli, struct kvapp_client *parent,
                                         bool has_shards, const char *accepted);

#endif
