/* The confirmation that FLUSHALL and FLUSHDB need at a terminal. */
#ifndef TOOLS_SHELL_FLUSH_PROMPT_H
#define TOOLS_SHELL_FLUSH_PROMPT_H

#include "tools/shell/commands.h"

/* Asks before a flush in the interactive shell, or on a command line with an implicit cluster.
 * Returns EXIT_DONE if the command may run; otherwise it has printed an error. */
enum exit_status flush_prompt_confirm(struct cli *cli, const struct cli_command *command);

#endif
