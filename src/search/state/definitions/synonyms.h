/*
 * The synonyms of an index, as its CATALOG_SYNONYMS item stores them. There is one entry for each
 * term of each group, sorted by term and then by group:
 *
 *     size of the next two u32 │ term, sized │ group │ revision_min u64
 *
 * Only the ASCII letters of a term are in lower case, because log entries must not depend on a
 * version of Unicode. The item is never empty. A long list may be stored as a tree instead:
 * types/dump/synonym_tree.h.
 */
#ifndef SEARCH_STATE_DEFINITIONS_SYNONYMS_H
#define SEARCH_STATE_DEFINITIONS_SYNONYMS_H

#include "base/bytes.h"

struct synonym {
    struct slice group;
    struct slice term;
    uint64_t revision_min; /* The term matches only documents last written at or after it. */
};

/* Takes the next synonym from the value of a CATALOG_SYNONYMS item. Returns false at the end. */
bool synonyms_next(struct reader *stored, struct synonym *ret_synonym);

#endif
