/* The subcommand `kvapp recover`: makes a new cluster of one server after a majority was lost. */
#ifndef TOOLS_RECOVERY_RECOVER_H
#define TOOLS_RECOVERY_RECOVER_H

#include "config/options.h"

/* Returns the program's exit status. */
int recover_main(const struct options *options);

#endif
