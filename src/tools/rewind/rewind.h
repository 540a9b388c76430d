/* kvapp rewind: writes a backup of a past moment. */
#ifndef TOOLS_REWIND_REWIND_H
#define TOOLS_REWIND_REWIND_H

#include "config/options.h"

/* Returns the exit status of the program. */
int rewind_main(const struct options *options);

#endif
