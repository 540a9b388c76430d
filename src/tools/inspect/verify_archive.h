/* kvapp verify for an archive: reads every backup and every log object. */
#ifndef TOOLS_INSPECT_VERIFY_ARCHIVE_H
#define TOOLS_INSPECT_VERIFY_ARCHIVE_H

#include "config/options.h"

/* Prints the problems and the restorable ranges. Returns an exit status. */
int verify_archive(const char *word, const struct options *options);

#endif
