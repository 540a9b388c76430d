/*
 * `kvapp cert --install FILE`: reads a renewed configuration file from standard input, and copies
 * its certificates into the file that a server uses. Copying the whole file instead would revert
 * the options that were changed on the server, such as its data directory or a security setting.
 */
#ifndef TOOLS_SETUP_INSTALL_H
#define TOOLS_SETUP_INSTALL_H

#include "config/options.h"

/* Returns the program's exit status. */
int install_main(const struct options *options);

#endif
