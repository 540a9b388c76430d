/* Operations on several elements at a time, which are faster than a loop over those in elements.h.
 */
#ifndef STATE_TREE_ELEMENTS_BULK_H
#define STATE_TREE_ELEMENTS_BULK_H

#include "state/tree/elements.h"

/* Reads as many sized strings as fit the last leaf of a list, and appends them. The list must have
 * a root. The tree gets the same shape as with elements_insert. */
void elements_fill_last_leaf(struct elements *elements, struct reader *strings);

/* Prefetches the leaves that elements_seek will read for these ranks, so that their cache misses
 * overlap. Takes at most PREFETCH_MAX ranks, all of which must exist. */
void elements_prefetch_ranks(const struct elements *elements, const uint64_t ranks[], size_t count);

#endif
