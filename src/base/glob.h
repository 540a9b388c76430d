/*
 * Patterns for keys. They mean exactly what they mean in Redis:
 *
 *     *          any number of bytes
 *     ?          any one byte
 *     [abc]      one byte of the class; [a-z] is a range, and [^abc] any other byte
 *     \x         the byte x itself, also in a class
 *
 * Every pattern is valid:
 * - A class without a "]" extends to the end of the pattern. So "[" matches nothing, and "[^" any
 *   byte.
 * - A "]" closes the class, except after a backslash or as the end of a range. So "[]" matches
 *   nothing.
 * - A range may be given backwards. Its ends and the byte are compared as signed numbers, so 0x80
 *   to 0xff come before 0.
 * - A backslash at the end stands for itself.
 * - Only the empty pattern and a single "*" match an empty text.
 */
#ifndef BASE_GLOB_H
#define BASE_GLOB_H

#include "base/bytes.h"

/* Whether the pattern matches the whole text. To match many texts, use glob_new. */
bool glob_matches(struct slice pattern, struct slice text);

/* Returns the prefix that all matching texts share: the pattern up to its first special byte. */
struct slice glob_prefix(struct slice pattern);

/* Returns glob_prefix, and advances the pattern past it and the special element that follows. */
struct slice glob_take_literal(struct slice *pattern);

/* A compiled pattern, for matching many texts. It borrows the pattern's bytes, and scans them only
 * once for each distinct byte value in the texts. */
struct glob;

struct glob *glob_new(struct slice pattern);
bool glob_fits(struct glob *glob, struct slice text);
void glob_free(struct glob *glob); /* may be NULL */

/* Returns an upper bound on the steps (about a nanosecond each) needed to match a text: pattern
 * size times text size, divided by 64. */
uint64_t glob_steps(const struct glob *glob, struct slice text);

#endif
