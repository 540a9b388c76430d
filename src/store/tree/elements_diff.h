/*
 * Finds the differences between two versions of a tree of elements. Shared nodes are skipped, so
 * comparing a tree with a frozen version of itself takes time in proportion to the changes.
 *
 * Sorted elements are paired by key, and those of a list by position. Items are compared by their
 * records, which contain pointers. Large elements are compared by their handles. So in both cases
 * the caller must compare the contents itself, if its result must not depend on how the trees were
 * built.
 */
#ifndef STORE_TREE_ELEMENTS_DIFF_H
#define STORE_TREE_ELEMENTS_DIFF_H

#include "store/tree/elements.h"

struct elements_diff_side {
    const struct elements *elements;
    struct elements_place place; /* after `element` */
    bool has_element;            /* false: only the other side has one */
    struct element element;
};

struct elements_diff {
    struct elements_diff_side before;
    struct elements_diff_side after;
};

/* Neither tree may change during the comparison. */
void elements_diff_begin(struct elements_diff *diff, const struct elements *before,
                         const struct elements *after);

/* Skips the first `count` elements of one side. Call it before elements_diff_next. */
void elements_diff_skip(struct elements_diff_side *side, uint64_t count);

/* Moves to the next difference. Returns false at the end. */
bool elements_diff_next(struct elements_diff *diff);

#endif
