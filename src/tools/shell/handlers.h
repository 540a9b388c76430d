/* The functions that the table of commands.c runs, and those that these commands share, by file. */
#ifndef TOOLS_SHELL_HANDLERS_H
#define TOOLS_SHELL_HANDLERS_H

#include "tools/shell/commands.h"

/* ---- commands_keys.c ---- */

enum exit_status commands_keys_get(struct cli *cli, const struct cli_call *call);
/* delete, and delete-if with its second argument */
enum exit_status commands_keys_delete(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_put(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_put_if(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_incr(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_append(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_expire(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_ttl(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_outcome(struct cli *cli, const struct cli_call *call);
enum exit_status commands_keys_cancel(struct cli *cli, const struct cli_call *call);

/* ---- range/commands_range.c ---- */

enum exit_status commands_range_list(struct cli *cli, const struct cli_call *call);
enum exit_status commands_range_scan(struct cli *cli, const struct cli_call *call);
enum exit_status commands_range_delete(struct cli *cli, const struct cli_call *call);

/* ---- range/commands_watch.c ---- */

enum exit_status commands_watch_run(struct cli *cli, const struct cli_call *call);

/* ---- commands_cluster.c ---- */

enum exit_status commands_cluster_found(struct cli *cli, const struct cli_call *call);
enum exit_status commands_cluster_leader(struct cli *cli, const struct cli_call *call);
enum exit_status commands_cluster_snapshot(struct cli *cli, const struct cli_call *call);
enum exit_status commands_cluster_upgrade(struct cli *cli, const struct cli_call *call);

/* ---- commands_config.c ---- */

enum exit_status commands_config_run(struct cli *cli, const struct cli_call *call);

/* ---- commands_login.c ---- */

enum exit_status commands_login_run(struct cli *cli, const struct cli_call *call);

/* ---- top/top.c ---- */

enum exit_status top_run(struct cli *cli, const struct cli_call *call);

/* Shows the sums of all shards, as text. */
enum exit_status top_run_on_all_shards(struct cli *cli, const struct cli_call *call);

/* ---- tools/backup/commands_backup.c ---- */

enum exit_status commands_backup_run(struct cli *cli, const struct cli_call *call);

/* ---- commands_users.c ---- */

enum exit_status commands_users_run(struct cli *cli, const struct cli_call *call);

/* Finds out whether the user exists, or prints an error. */
enum exit_status commands_users_find(struct cli *cli, struct slice user, bool *ret_exists);

/* ---- machine_list.c ---- */

enum exit_status machines_run_list(struct cli *cli, const struct cli_call *call);

/* ---- commands_revoke.c ---- */

enum exit_status commands_revoke_run(struct cli *cli, const struct cli_call *call);

/* Before a user is created: revokes and deletes the certificate of an earlier user of that name. */
enum exit_status commands_revoke_predecessor(struct cli *cli, const char *user);

#endif
