/* The subcommands `kvapp import` and `kvapp export`: RDB files, to move from Redis and back. */
#ifndef TOOLS_TRANSFER_TRANSFER_H
#define TOOLS_TRANSFER_TRANSFER_H

#include "config/options.h"

enum transfer_exit {
    TRANSFER_DONE = 0,
    TRANSFER_NOT_ALL = 1, /* some keys were left out; or the export failed */
    TRANSFER_USAGE = 2,   /* wrong usage, or the file cannot be read */
    TRANSFER_NO_ANSWER = 3,
};

/* Both return the program's exit status. */
int import_main(const struct options *options);
int export_main(const struct options *options);

#endif
