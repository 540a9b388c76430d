/*
 * What the commands of `kvapp client` mean in a sharded cluster. Requests for keys need nothing
 * here, because the client library or a server sends them to their owners. For the other commands,
 * one table says where they run. With --shard, every command runs on that shard only.
 */
#ifndef TOOLS_SHELL_SHARD_ADMIN_SCOPE_H
#define TOOLS_SHELL_SHARD_ADMIN_SCOPE_H

#include "tools/shell/commands.h"

/* Runs a command on the shards that it is for. */
enum exit_status scope_run(struct cli *cli, const struct cli_call *call);

/* Returns EXIT_DONE if the command may be queued in a transaction. Otherwise prints why not. The
 * call needs no options. */
enum exit_status scope_admit_queued(struct cli *cli, const struct cli_call *call);

/* Returns EXIT_DONE unless the cluster has shards and none is chosen. Otherwise prints that `what`
 * needs --shard. */
enum exit_status scope_require_shard(struct cli *cli, const char *what);

/* Whether the client has the option --shard. */
bool scope_is_chosen(const struct cli *cli);

/* Finds out whether the cluster has shards, unless that is known. */
enum shard_presence scope_discover(struct cli *cli);

/* The same, but always asks, because a split may have added a shard since the shell started. */
enum shard_presence scope_discover_again(struct cli *cli);

/* If --cluster lists several shards, returns the client of one that has a leader, or NULL if there
 * is none. Otherwise returns NULL without a request. */
struct kvapp_client *scope_serving_client(struct cli *cli);

/* A change of the users or settings has an unknown outcome while any shard is down. Returns true,
 * and prints a warning, if that is why it has failed: shard 0 has applied it. */
bool scope_change_is_spreading(struct cli *cli, const struct kvapp_reply *failure);

/* ---- each shard in turn ---- */

/* Runs a command on the shards of a cluster, as if the user had given --shard each time. */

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
