/* The commands for ranges of keys: list, scan and delete-range. */
#ifndef TOOLS_SHELL_RANGE_COMMANDS_RANGE_H
#define TOOLS_SHELL_RANGE_COMMANDS_RANGE_H

#include "tools/shell/commands.h"

enum exit_status commands_range_list(struct cli *cli, const struct cli_call *call);
enum exit_status commands_range_scan(struct cli *cli, const struct cli_call *call);
enum exit_status commands_range_delete(struct cli *cli, const struct cli_call *call);

#endif
