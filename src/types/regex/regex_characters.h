/* Sets of characters for regular expressions, and the Unicode data of REGEX_OLD_DIALECT. */
#ifndef TYPES_REGEX_REGEX_CHARACTERS_H
#define TYPES_REGEX_REGEX_CHARACTERS_H

#include "base/bytes.h"

enum { REGEX_CHARACTER_MAX = 0x10ffff };

struct regex_range {
    uint32_t first;
    uint32_t last;
};

/* A growable list of ranges in any order, which may overlap. A zeroed struct is empty. */
struct regex_ranges {
    struct regex_range *at;
    size_t count;
    size_t capacity;
};

/* The bits for \d, \D, \s, \S, \w and \W. A character has one property of each pair. */
enum {
    REGEX_DIGIT = 1 << 0,
    REGEX_NOT_DIGIT = 1 << 1,
    REGEX_SPACE = 1 << 2,
    REGEX_NOT_SPACE = 1 << 3,
    REGEX_WORD = 1 << 4,
    REGEX_NOT_WORD = 1 << 5,
};

uint8_t regex_properties_of(uint32_t character);

/* For ASCII only. */
static inline bool regex_is_alphanumeric(uint32_t character)
{
    return (character | 0x20) - 'a' < 26 || character - '0' < 10;
}

bool regex_is_group_name(struct slice name);

void regex_ranges_add(struct regex_ranges *ranges, uint32_t first, uint32_t last);

/* Sorts the ranges from index `begin` on, and merges those that touch. */
void regex_ranges_merge(struct regex_ranges *ranges, size_t begin);

/* Replaces the ranges from index `begin` on, which must be merged, with all other characters. */
void regex_ranges_invert(struct regex_ranges *ranges, size_t begin);

/* Whether merged ranges contain a character from `first` to `last`. */
bool regex_ranges_overlap(const struct regex_range *ranges, size_t count, uint32_t first,
                          uint32_t last);

/* Adds the range and the other cases of its letters. Returns false if those are not known. */
bool regex_ranges_add_folded(struct regex_ranges *ranges, uint32_t first, uint32_t last);

/* Finds an ASCII class such as "alpha". Returns the first and last byte of each range, in ascending
 * order, or an empty slice. */
struct slice regex_named_class(struct slice name);

#endif
