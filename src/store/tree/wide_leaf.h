/*
 * A long element normally gets its own leaf. For a hash with a vector and a few short fields, the
 * inner node above those leaves would take as much memory as the vector. So such elements may share
 * one wide leaf, which exceeds RUN_SIZE_MAX. Only a root becomes wide; when the tree grows, it is
 * cut at the places of new elements.
 */
#ifndef STORE_TREE_WIDE_LEAF_H
#define STORE_TREE_WIDE_LEAF_H

#include "store/tree/elements.h"

/* These bound the cost of a write, which may copy the leaf, and of a search. */
enum { WIDE_LEAF_SIZE_MAX = 8 * 1024, WIDE_LEAF_COUNT_MAX = 32 };

/* As elements_insert, but may make the root a wide leaf. */
void elements_insert_wide(struct elements *elements, struct elements_place *place,
                          const struct element *element);

#endif
