/* The command `user`, which gives a user a random password and prints how to connect with it. */
#ifndef TOOLS_SHELL_COMMANDS_LOGIN_H
#define TOOLS_SHELL_COMMANDS_LOGIN_H

#include "tools/shell/commands.h"

enum exit_status commands_login_run(struct cli *cli, const struct cli_call *call);

#endif
