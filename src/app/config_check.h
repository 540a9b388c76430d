/* The subcommand `kvapp config`: checks a configuration file, or lets a server read it again. */
#ifndef APP_CONFIG_CHECK_H
#define APP_CONFIG_CHECK_H

#include "cli/options/options.h"

/* Returns the program's exit status. */
int config_main(const struct options *options);

#endif
