/*
 * The text of `status` and `health` for all shards. Each shard prints only what matters at a
 * glance, and a line that several shards have in common appears once:
 *
 *     Shards 0-2, 4-15: OK, the shard serves reads and writes
 */
#ifndef TOOLS_SHELL_STATUS_SHARD_SUMMARY_H
#define TOOLS_SHELL_STATUS_SHARD_SUMMARY_H

#include "tools/shell/commands.h"

/* These run the command on all shards, even if some fail, and return the worst exit status. */
enum exit_status shard_summary_status(struct cli *cli, const struct cli_call *call);
enum exit_status shard_summary_health(struct cli *cli, const struct cli_call *call);

#endif
