/*
 * Some lines mean one thing to this client and another to redis-cli, such as `EXPIRE key 60`. Where
 * the author may have meant either, the line is refused before it changes anything. The error names
 * the unambiguous spellings. --redis-syntax chooses redis-cli's meaning for all lines.
 */
#ifndef TOOLS_SHELL_DATA_COMMANDS_AMBIGUITY_H
#define TOOLS_SHELL_DATA_COMMANDS_AMBIGUITY_H

#include "tools/shell/commands.h"

/* Returns EXIT_DONE, or prints an error and returns EXIT_USAGE. */
enum exit_status ambiguity_check(struct cli *cli, const struct cli_call *call);

#endif
