/*
 * Redis transactions in the shell. Commands are queued in the client, and nothing is sent before
 * EXEC. They have their Redis meaning, also where the shell has a command of the same name.
 *
 *     closed ── MULTI, even a mistyped one ──► open ── any error ──► aborted
 *        ▲                                      │                       │
 *        └──────────────── EXEC, DISCARD ───────┴───────────────────────┘
 */
#ifndef TOOLS_SHELL_DATA_COMMANDS_MULTI_H
#define TOOLS_SHELL_DATA_COMMANDS_MULTI_H

#include "tools/shell/commands.h"

enum exit_status multi_run_multi(struct cli *cli, const struct cli_call *call);
enum exit_status multi_run_exec(struct cli *cli, const struct cli_call *call);
enum exit_status multi_run_discard(struct cli *cli, const struct cli_call *call);
enum exit_status multi_run_watch(struct cli *cli, const struct cli_call *call);
enum exit_status multi_run_unwatch(struct cli *cli, const struct cli_call *call);

/* Adds a command to the open transaction, or prints why it cannot. */
enum exit_status multi_queue(struct cli *cli, const struct cli_command *command,
                             const struct slice *words, size_t count);

/* Opens a transaction if there is none, and makes its EXEC fail. */
void multi_abort(struct cli *cli);

/* At the end of the input: discards an open transaction and reports that as an error. */
enum exit_status multi_done(struct cli *cli);

#endif
