/* Appends many elements to a list, faster than a loop over elements_insert. */
#ifndef STATE_TREE_ELEMENTS_FILL_H
#define STATE_TREE_ELEMENTS_FILL_H

#include "state/tree/elements.h"

/* Reads as many sized strings as fit the last leaf of a list, and appends them. The list must have
 * a root. The tree gets the same shape as with elements_insert. */
void elements_fill_last_leaf(struct elements *elements, struct reader *strings);

#endif
