/* The subcommand `kvapp restore`: makes a data directory from a backup. */
#ifndef TOOLS_RECOVERY_RESTORE_H
#define TOOLS_RECOVERY_RESTORE_H

#include "config/options.h"

/* Returns the program's exit status. */
int restore_main(const struct options *options);

#endif
