/* The shell of `kvapp client`. It reads commands from a terminal, a file or a pipe. */
#ifndef TOOLS_SHELL_SHELL_H
#define TOOLS_SHELL_SHELL_H

#include "tools/shell/commands.h"

/*
 * Reads commands from standard input until its end or until `quit`.
 *
 * On a terminal, it has a prompt, a history and completion, and returns EXIT_DONE. Otherwise, it
 * flushes each reply before it reads the next line, so a printed "OK" is an acknowledged write. It
 * returns the highest exit status of all commands, and reads no input if no server is reachable at
 * startup. If the login is rejected, it continues only if the first command logs in again.
 */
enum exit_status shell_run(struct cli *cli);

#endif
