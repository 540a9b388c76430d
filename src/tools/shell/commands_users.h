/* The command `acl`: shows and changes the users of the cluster. */
#ifndef TOOLS_SHELL_COMMANDS_USERS_H
#define TOOLS_SHELL_COMMANDS_USERS_H

#include "tools/shell/commands.h"

enum exit_status commands_users_run(struct cli *cli, const struct cli_call *call);

/* Finds out whether the user exists, or prints an error. */
enum exit_status commands_users_find(struct cli *cli, struct slice user, bool *ret_exists);

#endif
