/* The headings under which help, man pages and the reference list the options of the server. */
#ifndef CONFIG_OPTION_GROUPS_H
#define CONFIG_OPTION_GROUPS_H

#include "config/options.h"

/* Returns the heading of a group, or NULL after the last one. */
const char *option_group_title(size_t group);

size_t option_group_of(const struct option *option);

#endif
