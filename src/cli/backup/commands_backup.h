/* The command `backup`: finds out what its argument means, and runs one job or a schedule. */
#ifndef CLI_BACKUP_COMMANDS_BACKUP_H
#define CLI_BACKUP_COMMANDS_BACKUP_H

#include "cli/commands.h"

enum exit_status commands_backup_run(struct cli *cli, const struct cli_call *call);

#endif
