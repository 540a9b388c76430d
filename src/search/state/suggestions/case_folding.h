/*
 * The case folding of suggestions. Folded texts are stored, so the table must never change, and
 * cannot come from a library whose version differs between servers.
 */
#ifndef SEARCH_STATE_SUGGESTIONS_CASE_FOLDING_H
#define SEARCH_STATE_SUGGESTIONS_CASE_FOLDING_H

#include "base/utf8.h"

/*
 * Writes the folded text, which needs up to UTF8_SIZE_MAX bytes per character, and returns its
 * size. A NUL or a byte that is not valid UTF-8 counts as one character and becomes a surrogate.
 * So the result has neither the byte 0 nor 255, and the first byte of a character gives its size.
 */
size_t case_fold_text(struct slice text, uint8_t *out);

/* Returns the number of characters, as case_fold_text counts them. */
size_t case_fold_length(struct slice text);

/* Returns the size of the character of a folded text that begins with this byte. */
static inline size_t folded_character_size(uint8_t first)
{
    return first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
}

#endif
