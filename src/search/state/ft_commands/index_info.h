/* The reply to FT.INFO. Libraries rebuild schemas from it, so it has all of Redis's fields. Those
 * that describe structures which kvapp lacks, such as a garbage collector, are 0 or empty. */
#ifndef SEARCH_STATE_FT_COMMANDS_INDEX_INFO_H
#define SEARCH_STATE_FT_COMMANDS_INDEX_INFO_H

#include "search/state/index/index.h"

void index_info_put(struct store *store, const struct search_index *index);

#endif
