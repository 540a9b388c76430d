/* The Unicode classes and cases of regular expressions. regex_characters.h has those of
 * REGEX_OLD_DIALECT. */
#ifndef TYPES_REGEX_REGEX_UNICODE_H
#define TYPES_REGEX_REGEX_UNICODE_H

#include "types/regex/regex_characters.h"

/* Returns REGEX_DIGIT and the like. */
uint8_t unicode_properties_of(uint32_t character);

/* Work is in units of half a nanosecond. */
enum { UNICODE_RANGE_WORK = 100 }; /* to sort and merge a range */

/* Adds the characters of \p{name} as merged ranges, with their other cases if it `folds`. Returns
 * the work, or 0 if there is no such class. */
uint64_t unicode_add_class(struct regex_ranges *ranges, struct slice name, bool folds);

/* Adds the range and the other cases of its letters. Returns the work. */
uint64_t unicode_add_folded(struct regex_ranges *ranges, uint32_t first, uint32_t last);

#endif
