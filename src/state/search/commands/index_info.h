/* The reply to FT.INFO. Libraries rebuild schemas from it, so it has all of Redis's fields. Those
 * that describe structures which kvapp lacks, such as a garbage collector, are 0 or empty. */
#ifndef STATE_SEARCH_COMMANDS_INDEX_INFO_H
#define STATE_SEARCH_COMMANDS_INDEX_INFO_H

#include "state/search/index/index.h"

void index_info_put(struct store *store, const struct search_index *index);

#endif
