/* Runs a command on the shards of a cluster, as if the user had given --shard each time. */
#ifndef TOOLS_SHELL_SHARD_ADMIN_EACH_SHARD_H
#define TOOLS_SHELL_SHARD_ADMIN_EACH_SHARD_H

#include "tools/shell/commands.h"

/* The command must not replace cli->client. */
enum exit_status each_shard_run_one(struct cli *cli, unsigned shard, const struct cli_call *call);

/*
 * Runs the command on all shards, even if some fail, and returns the worst exit status. A shard on
 * which the command found nothing counts only if all are like that. Text has a heading for each
 * shard. In JSON, each shard's usual object is an element of one array:
 *
 *     {"ok":true,"shards":[{"shard":0,...},{"shard":1,...}]}
 */
enum exit_status each_shard_run(struct cli *cli, const struct cli_call *call);

#endif
