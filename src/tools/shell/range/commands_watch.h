/* The command `watch`: follows the change stream (store/values/changes.h). */
#ifndef TOOLS_SHELL_RANGE_COMMANDS_WATCH_H
#define TOOLS_SHELL_RANGE_COMMANDS_WATCH_H

#include "tools/shell/commands.h"

enum exit_status commands_watch_run(struct cli *cli, const struct cli_call *call);

#endif
