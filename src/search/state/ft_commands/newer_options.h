/* Recognizes the options of FT.CREATE that need its second number. The client library has the rows
 * but not the parser of definitions, so it needs this separate scan. */
#ifndef SEARCH_STATE_FT_COMMANDS_NEWER_OPTIONS_H
#define SEARCH_STATE_FT_COMMANDS_NEWER_OPTIONS_H

#include "base/bytes.h"

/* Whether the arguments, which begin with the index, have LANGUAGE chinese. */
bool create_has_newer_option(struct reader arguments);

#endif
