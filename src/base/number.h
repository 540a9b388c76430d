/*
 * Converts numbers to and from text, as strictly as Redis does for its protocol, command arguments
 * and numeric values. Also parses the sizes and durations in options. Independent of the locale.
 */
#ifndef BASE_NUMBER_H
#define BASE_NUMBER_H

#include "base/bytes.h"

/* Parses a 64-bit integer. Accepts only the text that number_format writes: digits, after a "-" if
 * the number is negative, without spaces, "+", leading zeros or "-0". */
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

/* Parses a size in an option, such as 1048576, 1024K, 1.5G or "2 GB". K, M, G and T multiply by
 * 1024, 1024^2, 1024^3 and 1024^4, in either case. Suffixes such as KB and KiB mean the same. */
bool number_parse_size(struct slice text, uint64_t *ret_bytes);

/* Parses a duration as people type it: milliseconds, or numbers with units, such as 250ms, 60s,
 * 1.5h, "5 minutes" or 1h30m. Returns false if the milliseconds overflow a uint64_t, and for 5M,
 * which could mean months. */
bool number_parse_duration(struct slice text, uint64_t *ret_ms);

enum { DURATION_TEXT_SIZE = 32 };

/* Writes a human-readable duration, rounded down to one unit, such as "90 seconds" or "3 hours".
 * Returns `text`. */
const char *number_describe_duration(uint64_t ms, char text[DURATION_TEXT_SIZE]);

enum { SIZE_TEXT = 32 };

/* Formats a size as "512 MiB" or "3.9 MiB", and returns `text`. */
const char *number_describe_size(uint64_t bytes, char text[SIZE_TEXT]);

enum { FLOAT_TEXT_SIZE_MAX = 5119 }; /* bytes; a longer text is not a number */

/* Parses the text of a double, such as the score of a member of a sorted set, in the forms that
 * extended_parse (extended.h) accepts. */
bool number_parse_double(struct slice text, double *ret_value);

/* The same, but lenient, as Redis parses the bounds of a score range: leading whitespace is
 * allowed, out-of-range numbers become 0 or infinity, and an empty string is 0. */
bool number_parse_double_loosely(struct slice text, double *ret_value);

/* Parses a NUL-terminated string as Redis parses the weights of SORT: leading whitespace is
 * allowed, and an empty string is 0. NaN, overflow and underflow (subnormal results too) are
 * errors. */
bool number_parse_weight(const char *text, double *ret_value);

enum { DOUBLE_TEXT_SIZE_MAX = 32 }; /* with a NUL */

/* Writes the number with up to 17 significant digits, so that parsing returns the same number:
 * "0.10000000000000001", "1e+20", "-0", "inf". Returns the size without the NUL. */
size_t number_format_double(double value, char text[DOUBLE_TEXT_SIZE_MAX]);

/* The same with the fewest such digits, in the notation of Redis 8: "0.1", "1e+20", "1.5e-7". */
size_t number_format_shortest(double value, char text[DOUBLE_TEXT_SIZE_MAX]);

/* Writes the number in the format that the setting redis-compatibility selects. */
static inline size_t number_format_for_redis(double value, bool is_redis_8,
                                             char text[DOUBLE_TEXT_SIZE_MAX])
{
    return is_redis_8 ? number_format_shortest(value, text) : number_format_double(value, text);
}

/* Writes the number with at most `digits` (up to 17) significant digits. */
size_t number_format_rounded(double value, int digits, char text[DOUBLE_TEXT_SIZE_MAX]);

enum { FIXED_TEXT_SIZE_MAX = 330 }; /* with a NUL */

/* Writes the number with `digits` (at most 15) digits after the decimal point. Returns the size
 * without the NUL. */
size_t number_format_fixed(double value, int digits, char text[FIXED_TEXT_SIZE_MAX]);

#endif
