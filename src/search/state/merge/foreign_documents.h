/* After a split, a shard still stores the other shard's keys until the sweep deletes them. They
 * remain in its indexes, so each search must filter them out. */
#ifndef SEARCH_STATE_MERGE_FOREIGN_DOCUMENTS_H
#define SEARCH_STATE_MERGE_FOREIGN_DOCUMENTS_H

#include "search/state/execution/search.h"

struct term;

static inline bool search_has_foreign_documents(const struct search *search)
{
    return search->store->map.shard.has_foreign_keys;
}

/* The next functions visit each document, so call them only if the one above returns true. */

/* A sorted list stays sorted. */
bool ids_keep_owned(struct search *search, struct id_list *ids);

struct owned_documents {
    uint64_t count;
    uint64_t total_length;
};

struct owned_documents search_count_owned(struct search *search);

/* Counts the shard's own documents that have the term, up to `count_max`. */
uint32_t term_count_owned(struct search *search, const struct term *term, uint32_t count_max);

#endif
