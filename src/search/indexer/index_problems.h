/* The health problems of search indexes. None of them makes a server unready, since its keys are
 * still served. Sentences name an index, but never a key: see search/index_access.h. */
#ifndef SEARCH_INDEXER_INDEX_PROBLEMS_H
#define SEARCH_INDEXER_INDEX_PROBLEMS_H

#include "cluster/interface/health.h"

/* Notes since when each index has been building. Call it about once a second. */
void index_problems_watch(const struct kvapp_node *node);

/* Appends the cause and the remedy for the first index that has the problem. Returns false if no
 * index has it. */
bool index_problems_explain(const struct kvapp_node *node, enum health_problem problem,
                            struct buf *out);

#endif
