/*
 * The Redis commands in the store's table (store/commands/call.h). A new row there automatically
 * becomes a command of `kvapp client`, with help and completion. commands_redis.c has the other
 * Redis commands.
 */
#ifndef TOOLS_SHELL_DATA_COMMANDS_COMMANDS_TYPES_H
#define TOOLS_SHELL_DATA_COMMANDS_COMMANDS_TYPES_H

#include "tools/shell/commands.h"

/* Returns the command with this index, or NULL after the last one. */
const struct cli_command *commands_types_at(size_t index, struct cli_row_command *scratch);

/* Finds a command by its name, in any letter case. Returns NULL if there is none. */
const struct cli_command *commands_types_find(struct slice name, struct cli_row_command *scratch);

/* Writes a clause that says which command reads the key, after a command for values of `group` has
 * failed with KV_ERR_WRONG_TYPE. Leaves `clause` unchanged unless this key is known to have the
 * wrong type. */
void commands_types_explain(struct cli *cli, const char *group, struct slice key, char *clause,
                            size_t clause_size);

/* Executes a command, natively or over a Redis connection. */
enum exit_status commands_types_run(struct cli *cli, const struct cli_call *call);

/* The same for a subcommand in the store's table, such as ACL SETUSER. */
enum exit_status commands_types_run_subcommand(struct cli *cli, const struct cli_call *call);

/* ---- commands_redis.c ---- */

extern const struct cli_command commands_redis[];
extern const size_t commands_redis_count;

#endif
