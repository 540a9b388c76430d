/*
 * `kvapp cert --install FILE`: puts the certificates of a renewed file, which comes from standard
 * input, into the copy that a server uses. Copying the whole file instead would revert the options
 * that were changed on the server, such as its data directory or a protection.
 */
#ifndef TOOLS_SETUP_INSTALL_H
#define TOOLS_SETUP_INSTALL_H

#include "config/options.h"

/* Returns the program's exit status. */
int install_main(const struct options *options);

#endif
