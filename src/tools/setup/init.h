/* The subcommand `kvapp init`, which creates the files of a new cluster (cluster_directory.h). */
#ifndef TOOLS_SETUP_INIT_H
#define TOOLS_SETUP_INIT_H

#include "config/options.h"

/* Returns the program's exit status. */
int init_main(const struct options *options);

#endif
