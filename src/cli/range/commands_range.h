/* The commands for ranges of keys: list, scan and delete-range. */
#ifndef CLI_RANGE_COMMANDS_RANGE_H
#define CLI_RANGE_COMMANDS_RANGE_H

#include "cli/commands.h"

enum exit_status commands_range_list(struct cli *cli, const struct cli_call *call);
enum exit_status commands_range_scan(struct cli *cli, const struct cli_call *call);
enum exit_status commands_range_delete(struct cli *cli, const struct cli_call *call);

#endif
