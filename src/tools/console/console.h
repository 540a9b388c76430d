/* kvapp console: serves the web console on this machine, and relays its requests to a cluster. */
#ifndef TOOLS_CONSOLE_CONSOLE_H
#define TOOLS_CONSOLE_CONSOLE_H

#include "config/options.h"

/* Returns the exit status of the program. */
int console_main(const struct options *options);

#endif
