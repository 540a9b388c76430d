/* The command `config`: shows and changes the options of running servers. */
#ifndef TOOLS_SHELL_COMMANDS_CONFIG_H
#define TOOLS_SHELL_COMMANDS_CONFIG_H

#include "tools/shell/commands.h"

enum exit_status commands_config_run(struct cli *cli, const struct cli_call *call);

#endif
