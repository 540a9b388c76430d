/* Changes the links of a graph. These functions run on the worker thread, and allocate nothing. */
#ifndef SEARCH_STATE_VECTOR_LINKING_H
#define SEARCH_STATE_VECTOR_LINKING_H

#include "search/state/vector/walk.h"

/* Links a record, and replaces any links that it has. `walk` belongs to `graph`, and its frontier
 * must be at least as large as its beam. */
void linking_insert(struct graph *graph, struct walk *walk, uint32_t slot);

/* Begins a sweep: dooms all deleted records, and chooses an entry among the others. No new link
 * points to a doomed record. */
void linking_doom(struct graph *graph);

/* Replaces a slot's links to doomed records. They can be freed once all slots are repaired. */
void linking_repair(struct walk *walk, uint32_t slot);

#endif
