/* The health problems of search indexes. None of them makes a server unready, since its keys are
 * still served. Sentences name an index, but never a key: see search/index_access.h. */
#ifndef SEARCH_INDEXER_INDEX_PROBLEMS_H
#define SEARCH_INDEXER_INDEX_PROBLEMS_H

#include "cluster/interface/health.h"

/* Notes since when each index has been building. Call it about once a second. */
void index_problems_watch(const struct kvapp_node *node);

/* Adds a finding for each problem, about the first index that has it. */
void index_problems_check(const struct kvapp_node *node, struct health *health);

#endif
