/* The subcommands `kvapp import` and `kvapp export`: RDB files, for migrating from and to Redis. */
#ifndef TOOLS_TRANSFER_TRANSFER_H
#define TOOLS_TRANSFER_TRANSFER_H

#include "config/options.h"

/* Both return the program's exit status. */
int import_main(const struct options *options);
int export_main(const struct options *options);

#endif
