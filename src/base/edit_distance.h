/* The edit distance between two words, for "did you mean" suggestions. */
#ifndef BASE_EDIT_DISTANCE_H
#define BASE_EDIT_DISTANCE_H

#include "base/bytes.h"

/*
 * Counts the insertions, deletions, substitutions and transpositions that turn `a` into `b`.
 * Returns SIZE_MAX if a word is longer than 40 bytes, which is too long for a mistyped name.
 */
size_t edit_distance(struct slice a, struct slice b);

/* Whether `typed` probably means `name`: it has one typo in up to 5 letters, two in up to 9, and so
 * on, or it is a prefix of the name. */
bool edit_is_near(struct slice typed, struct slice name);

#endif
