/*
 * Regular expressions over UTF-8, which match in linear time and do not depend on the locale.
 */
#ifndef BASE_REGEX_H
#define BASE_REGEX_H

#include "base/bytes.h"

struct regex;

/* Returns NULL if the pattern is invalid or too large. */
struct regex *regex_new(struct slice pattern);
void regex_free(struct regex *regex); /* takes NULL */

/* Returns an upper bound for the work of matching one byte, in units of half a nanosecond. */
uint64_t regex_work_per_byte(const struct regex *regex);

/* Whether some part of the text matches. May pause (base/pause.h). */
bool regex_matches(struct regex *regex, struct slice text);

#endif
