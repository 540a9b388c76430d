/*
 * The commands `shard split` and `shard cancel`. The parent's leader drives a split
 * (shards/split/README.md), so the command only begins it, writes files, and watches:
 *
 *     plan ─► preview ─► checks ─► confirmation ─► PREPARE, SPLIT ─► files ─► progress
 *
 * If it finds its split under way, it continues with the files.
 */
#ifndef TOOLS_SHELL_SPLIT_JOB_SPLIT_H
#define TOOLS_SHELL_SPLIT_JOB_SPLIT_H

#include "tools/shell/commands.h"

enum exit_status split_run(struct cli *cli, const struct cli_call *call);
enum exit_status split_cancel(struct cli *cli, const struct cli_call *call);

#endif
