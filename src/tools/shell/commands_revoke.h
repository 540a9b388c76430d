/*
 * The command `revoke`. It records the keys in the administrator's directory first, then issues new
 * ones, and then tells the cluster. So after any failure, `revoke reapply` completes it.
 */
#ifndef TOOLS_SHELL_COMMANDS_REVOKE_H
#define TOOLS_SHELL_COMMANDS_REVOKE_H

#include "tools/shell/commands.h"

enum exit_status commands_revoke_run(struct cli *cli, const struct cli_call *call);

/* Before a user is created: revokes and deletes the certificate of an earlier user of that name. */
enum exit_status commands_revoke_predecessor(struct cli *cli, const char *user);

#endif
