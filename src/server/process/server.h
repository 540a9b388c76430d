/* The subcommand `kvapp server`: turns options into a node and writes the node's log to standard
 * error. */
#ifndef SERVER_PROCESS_SERVER_H
#define SERVER_PROCESS_SERVER_H

#include "config/options.h"

/* Returns the program's exit status. */
int server_main(const struct options *options);

#endif
