/*
 * Fast access to elements with `has_words`: each key is a number (u64, big-endian, so that keys
 * sort as numbers), and each value an array of u64 words. The hash of such an element is a sum over
 * its words. So changing a word takes constant time, however large the value is.
 *
 * All functions of elements.h work on these elements, too. Unlike those, the ones here leave pause
 * points to their caller.
 */
#ifndef STORE_TREE_ELEMENTS_WORDS_H
#define STORE_TREE_ELEMENTS_WORDS_H

#include "store/tree/elements.h"

enum { WORD_SIZE = sizeof(uint64_t) };

static inline struct slice words_key(uint64_t number, uint8_t room[WORD_SIZE])
{
    put_u64(room, __builtin_bswap64(number));
    return slice_of(room, WORD_SIZE);
}

/* Requires a key of WORD_SIZE bytes. */
static inline uint64_t words_number(const struct element *element)
{
    return __builtin_bswap64(get_u64(element->key.data));
}

/* Returns the value of an element, which is empty if the element does not exist. */
struct slice elements_get_words(const struct elements *elements, uint64_t number);

/* Returns the value of the first element, which is empty if there is none. */
struct slice elements_first_words(const struct elements *elements);

/* Sets some bits of the word with this index. Returns false if the element does not exist. This
 * function and the next one invalidate all places and values. */
bool elements_set_bits(struct elements *elements, uint64_t number, size_t index, uint64_t bits);

/* Replaces a word of the first element, which must have the number 0. */
void elements_set_first_word(struct elements *elements, size_t index, uint64_t word);

/* For elements_digest.c. */
uint64_t element_words_hash(const struct element *element);

#endif
