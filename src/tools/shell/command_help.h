/* The command `help`, and suggestions for unknown commands. */
#ifndef TOOLS_SHELL_COMMAND_HELP_H
#define TOOLS_SHELL_COMMAND_HELP_H

#include "tools/shell/commands.h"

/* What precedes a command on the command line. */
#define CLIENT_PROGRAM "kvapp client "

/* Prints the usage, the options and the details of a command. */
void command_help_print(FILE *out, const struct cli_command *command, const char *program);

enum exit_status command_help_run(struct cli *cli, const struct cli_call *call);

/* Suggests a command for a typo or for another tool's command, such as "put <key> <value>" for SET.
 * Returns NULL if there is no suggestion. */
const char *command_help_suggest(struct slice name);

/* Reports an unknown command and suggests a similar one. */
enum exit_status command_help_reject(struct cli *cli, struct slice name);

#endif
