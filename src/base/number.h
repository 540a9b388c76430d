/*
 * Converts numbers to text and back, as strictly as Redis does, for its protocol, its commands and
 * the values that they count with, and parses sizes and durations for options. The process's locale
 * has no influence.
 */
#ifndef BASE_NUMBER_H
#define BASE_NUMBER_H

#include "base/bytes.h"

/* Parses a 64-bit integer. Accepts only the text that number_format writes: digits, after a "-" if
 * the number is negative, without blanks, "+", leading zeros or "-0". */
bool number_parse(struct slice text, int64_t *ret_value);

enum { INTEGER_TEXT_SIZE_MAX = 20 }; /* bytes, with the sign */

/* Writes the number's text so that it ends at `end`, and returns where it begins. */
char *number_write_before(char *end, int64_t value);

/* Appends the number's text. */
void number_format(int64_t value, struct buf *out);

/* Parses decimal digits and nothing else. */
bool number_parse_digits(struct slice text, uint64_t *ret_value);

/* Returns the value of a hexadecimal digit in either case, or -1. */
static inline int number_hex_digit(uint8_t byte)
{
    if (byte >= '0' && byte <= '9') {
        return byte - '0';
    }
    const uint8_t lower = byte | 0x20;
    return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

/* Parses what people write in options: a number of bytes, such as 1048576, 1024K, 1.5G or "2 GB".
 * K, M, G and T multiply by 1024, 1024^2, 1024^3 and 1024^4, in any letter case, and as KB and KiB,
 * too. */
bool number_parse_size(struct slice text, uint64_t *ret_bytes);

/* Parses a duration as people type it: milliseconds, or numbers with units, such as 250ms,
 * 60s, 1.5h, "5 minutes" or 1h30m. Returns false if that is more than a uint64_t of milliseconds,
 * and for 5M, which could mean months. */
bool number_parse_duration(struct slice text, uint64_t *ret_ms);

enum { DURATION_TEXT_SIZE = 32 };

/* Writes a duration for people, rounded down to one unit, such as "90 seconds" or "3 hours".
 * Returns `text`. */
const char *number_describe_duration(uint64_t ms, char text[DURATION_TEXT_SIZE]);

enum { SIZE_TEXT = 32 };

/* Formats a size as "512 MiB" or "3.9 MiB", and returns `text`. */
const char *number_describe_size(uint64_t bytes, char text[SIZE_TEXT]);

enum { FLOAT_TEXT_SIZE_MAX = 5119 }; /* bytes; a longer text is not a number */

/* Parses the text of a double, such as the score of a member of a sorted set, in the forms that
 * extended_parse (extended.h) accepts. */
bool number_parse_double(struct slice text, double *ret_value);

/* The same, but less strict, as Redis reads the ends of a range of scores: blanks may come first,
 * numbers outside the range of double become 0 or infinite, and no text at all is 0. */
bool number_parse_double_loosely(struct slice text, double *ret_value);

/* The same for a text with a NUL, as Redis reads what SORT sorts by: blanks may come first, no text
 * at all is 0, and numbers below the range that has all digits are errors, too. */
bool number_parse_weight(const char *text, double *ret_value);

enum { DOUBLE_TEXT_SIZE_MAX = 32 }; /* with a NUL */

/* Writes the number with up to 17 significant digits, so that parsing returns the same number:
 * "0.10000000000000001", "1e+20", "-0", "inf". Returns the size without the NUL. */
size_t number_format_double(double value, char text[DOUBLE_TEXT_SIZE_MAX]);

enum { FIXED_TEXT_SIZE_MAX = 330 }; /* with a NUL */

/* Writes the number with so many digits after the decimal point, at most 15. Returns the size
 * without the NUL. */
size_t number_format_fixed(double value, int digits, char text[FIXED_TEXT_SIZE_MAX]);

#endif
