/* kvapp console: serves the web console on this machine, and relays its requests to a cluster. */
#ifndef CONSOLE_PROXY_CONSOLE_H
#define CONSOLE_PROXY_CONSOLE_H

#include "config/options.h"

/* Returns the exit status of the program. */
int console_main(const struct options *options);

#endif
