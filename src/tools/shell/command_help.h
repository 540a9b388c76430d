/* The command `help`, and suggestions for unknown commands. */
#ifndef TOOLS_SHELL_COMMAND_HELP_H
#define TOOLS_SHELL_COMMAND_HELP_H

#include "tools/shell/commands.h"

/* Prints the list of all commands. `program` goes before the command in an example: "kvapp client "
 * or "". */
void command_help_print_list(FILE *out, const char *program);

/* Prints the usage, the options and the details of a command. */
void command_help_print(FILE *out, const struct cli_command *command, const char *program);

enum exit_status command_help_run(struct cli *cli, const struct cli_call *call);

/* Returns the command that a mistyped word or one of another tool means, with its arguments, such
 * as "put <key> <value>" for SET. Returns NULL if there is none. */
const char *command_help_suggest(struct slice name);

/* Reports an unknown command and suggests a similar one. */
enum exit_status command_help_reject(struct cli *cli, struct slice name);

#endif
