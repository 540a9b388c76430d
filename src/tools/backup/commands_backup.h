/* The command `backup`: resolves the destination, and takes one backup or runs a schedule. */
#ifndef TOOLS_BACKUP_COMMANDS_BACKUP_H
#define TOOLS_BACKUP_COMMANDS_BACKUP_H

#include "tools/shell/commands.h"

enum exit_status commands_backup_run(struct cli *cli, const struct cli_call *call);

#endif
