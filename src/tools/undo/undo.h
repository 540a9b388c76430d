/* kvapp undo: copies keys from a past moment into the running cluster, as new writes. */
#ifndef TOOLS_UNDO_UNDO_H
#define TOOLS_UNDO_UNDO_H

#include "config/options.h"

/* Returns the exit status of the program. */
int undo_main(const struct options *options);

#endif
