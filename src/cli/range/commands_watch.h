/* The command watch: follows the stream of changes (values/changes.h). */
#ifndef CLI_RANGE_COMMANDS_WATCH_H
#define CLI_RANGE_COMMANDS_WATCH_H

#include "cli/commands.h"

enum exit_status commands_watch_run(struct cli *cli, const struct cli_call *call);

#endif
