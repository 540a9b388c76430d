/* The subcommand `kvapp config`: checks a configuration file, or makes a server reload it. */
#ifndef TOOLS_CONFIG_CHECK_CONFIG_CHECK_H
#define TOOLS_CONFIG_CHECK_CONFIG_CHECK_H

#include "config/options.h"

/* Returns the program's exit status. */
int config_main(const struct options *options);

#endif
