/* The confirmation that a flush needs in the interactive shell, and that a harmful command needs if
 * its cluster is unnamed (common/unnamed_cluster.h). */
#ifndef TOOLS_SHELL_CONFIRMATION_H
#define TOOLS_SHELL_CONFIRMATION_H

#include "tools/shell/commands.h"

/* Returns EXIT_DONE if the command may run; otherwise it has printed an error. A refusal also ends
 * a file of commands, because its other lines are meant for the same cluster. */
enum exit_status confirmation_get(struct cli *cli, const struct cli_call *call);

#endif
