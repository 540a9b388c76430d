/* The command `shard` of `kvapp client`, and its subcommands. */
#ifndef TOOLS_SHELL_SHARD_ADMIN_COMMANDS_SHARD_H
#define TOOLS_SHELL_SHARD_ADMIN_COMMANDS_SHARD_H

#include "store/encoding/shard_assembly.h"
#include "tools/shell/commands.h"

enum exit_status commands_shard(struct cli *cli, const struct cli_call *call);

/* ---- shard_list.c ---- */

enum exit_status shard_list_run(struct cli *cli);

/* ---- shard_move.c ---- */

enum exit_status shard_move_run(struct cli *cli, const struct cli_call *call);

/* ---- shard_check.c ---- */

/* With `resets`, the servers first forget their findings. */
enum exit_status shard_check_run(struct cli *cli, bool resets);

/* Returns the rules that the cluster lacks, by what the servers have counted. */
enum exit_status shard_check_propose(struct cli *cli, struct pin_rules *ret_proposed);

/* Refuses to split `parent` if it has an obstacle, or a finding that is not in the list `accepted`,
 * which may be NULL. Only a cluster without shards has findings. `added` are rules that it is
 * about to get. */
enum exit_status shard_check_admit_split(struct cli *cli, struct kvapp_client *parent,
                                         bool has_shards, const char *accepted,
                                         const struct pin_rules *added);

/* ---- assemble.c ---- */

/* Gives each new or restored shard its slots, and waits until it serves them. `options` has --force
 * and the prefix rules. */
enum exit_status shards_assemble(struct cli *cli, const struct options *options);

/* Asks a cluster for its report, cluster id and members. The caller frees the directory. */
int shards_describe(struct kvapp_client *client, struct shard_candidate *candidate);

/* ---- tools/shell/split_job/split.c ---- */

enum exit_status split_run(struct cli *cli, const struct cli_call *call);
enum exit_status split_cancel(struct cli *cli, const struct cli_call *call);

/* Sets direct-port-offset in a cluster that is about to become shard 0, unless the operator has. */
int shards_choose_direct_port(struct kvapp_client *client);

#endif
