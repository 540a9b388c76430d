/* The headings under which help, man pages and the reference list the options of the server. */
#ifndef CLI_OPTIONS_OPTION_GROUPS_H
#define CLI_OPTIONS_OPTION_GROUPS_H

#include "cli/options/options.h"

/* Returns the heading of a group, or NULL after the last one. */
const char *option_group_title(size_t group);

size_t option_group_of(const struct option *option);

#endif
