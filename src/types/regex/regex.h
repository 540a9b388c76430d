/*
 * Regular expressions over UTF-8, which match in linear time and do not depend on the locale. The
 * syntax is a subset of that of Rust's regex crate, which Redis uses:
 *
 *     characters    x  .  \.  \a \f \n \r \t \v  \x7F  \u00E9  \U0001F600  \x{E9}
 *     classes       [a-z_]  [^a]  [[:alpha:]]  [[:^alpha:]]  \d \s \w  \D \S \W
 *     Unicode       \pL  \p{Lu}  \P{Letter}  \p{Greek}  \p{sc=Han}  \p{Alphabetic}
 *     assertions    ^  $  \A  \z  \b  \B
 *     groups        (x)  (?:x)  (?<name>x)  (?P<name>x)  x|y
 *     repetitions   *  +  ?  {n}  {n,}  {n,m}, and their lazy forms
 *     flags         (?ims)  (?i-s:x)
 *
 * \p, \d, \s, \w, \b and the flag i follow Unicode 16. Everything else is invalid, such as nested
 * classes, set operations, the flag x, and [[:^name:]] while the flag i is set.
 */
#ifndef TYPES_REGEX_REGEX_H
#define TYPES_REGEX_REGEX_H

#include "base/bytes.h"

enum { REGEX_PATTERN_SIZE_MAX = 8192 };

enum regex_dialect {
    REGEX_UNICODE,
    /* For log entries below feature level 12. It lacks \p, its \w accepts most unassigned code
     * points, and its flag i accepts only the common Latin, Greek and Cyrillic letters. */
    REGEX_OLD_DIALECT,
};

struct regex;

/* Returns NULL if the pattern is invalid or too large, also after its repetitions are expanded.
 * Takes at most a few milliseconds, and may pause (base/pause.h). Adds the work of building Unicode
 * classes to `*work`, since the size of the pattern does not bound that. */
struct regex *regex_new(struct slice pattern, enum regex_dialect dialect, uint64_t *work);
void regex_free(struct regex *regex); /* takes NULL */

/* Returns an upper bound for the work of matching one byte, in units of half a nanosecond. The end
 * of the text counts as one more byte. */
uint64_t regex_work_per_byte(const struct regex *regex);

/* Whether some part of the text matches. Bytes that are not UTF-8 count as U+FFFD. May pause
 * (base/pause.h). A regex holds the state of one match at a time. */
bool regex_matches(struct regex *regex, struct slice text);

#endif
