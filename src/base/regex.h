/*
 * Regular expressions over UTF-8, which match in linear time and do not depend on the locale. The
 * syntax is a subset of that of Rust's regex crate, which Redis uses:
 *
 *     characters    x  .  \.  \a \f \n \r \t \v  \x7F  \u00E9  \U0001F600  \x{E9}
 *     classes       [a-z_]  [^a]  [[:alpha:]]  [[:^alpha:]]  \d \s \w  \D \S \W
 *     assertions    ^  $  \A  \z  \b  \B
 *     groups        (x)  (?:x)  (?<name>x)  (?P<name>x)  x|y
 *     repetitions   *  +  ?  {n}  {n,}  {n,m}, and their lazy forms
 *     flags         (?ims)  (?i-s:x)
 *
 * \d, \s, \w and \b follow Unicode 16, except that \w accepts most unassigned code points. The flag
 * i covers ASCII, Latin-1, Latin Extended-A, Greek and Cyrillic.
 *
 * Everything else is invalid, such as \p{L}, nested classes, set operations and the flag x. So are
 * [[:^name:]] and the cased letters of other Unicode blocks while the flag i is set.
 */
#ifndef BASE_REGEX_H
#define BASE_REGEX_H

#include "base/bytes.h"

enum { REGEX_PATTERN_SIZE_MAX = 8192 };

struct regex;

/* Returns NULL if the pattern is invalid or too large, also after its repetitions are expanded.
 * Takes at most about a millisecond, and may pause (base/pause.h). */
struct regex *regex_new(struct slice pattern);
void regex_free(struct regex *regex); /* takes NULL */

/* Returns an upper bound for the work of matching one byte, in units of half a nanosecond. The end
 * of the text counts as one more byte. */
uint64_t regex_work_per_byte(const struct regex *regex);

/* Whether some part of the text matches. Bytes that are not UTF-8 count as U+FFFD. May pause
 * (base/pause.h). A regex holds the state of one match at a time. */
bool regex_matches(struct regex *regex, struct slice text);

#endif
