/* The command `backup`: finds out what its argument means, and runs one job or a schedule. */
#ifndef TOOLS_BACKUP_COMMANDS_BACKUP_H
#define TOOLS_BACKUP_COMMANDS_BACKUP_H

#include "tools/shell/commands.h"

enum exit_status commands_backup_run(struct cli *cli, const struct cli_call *call);

#endif
