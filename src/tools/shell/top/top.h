/* The command `top`: shows the client activity of all servers, and their memory use. */
#ifndef TOOLS_SHELL_TOP_TOP_H
#define TOOLS_SHELL_TOP_TOP_H

#include "tools/shell/commands.h"

enum exit_status top_run(struct cli *cli, const struct cli_call *call);

#endif
