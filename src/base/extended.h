/*
 * Floating-point numbers with the precision of x86's `long double`: 64 bits, and a range up to
 * 1e4932. INCRBYFLOAT and HINCRBYFLOAT use them. `long double` has a different precision on other
 * CPUs, but all servers must store the same digits, so these functions use only integer arithmetic.
 */
#ifndef BASE_EXTENDED_H
#define BASE_EXTENDED_H

#include "base/number.h"

/* significand * 2^exponent. A zeroed struct is 0. */
struct extended {
    uint64_t significand; /* The highest bit is set, unless the number is 0 or below 1e-4931. */
    int exponent;
    bool is_negative;
    bool is_infinite; /* also set for NaN (infinity minus infinity) */
};

/* Parses the text of a number as strtold does: "1.5", "+1", ".5", "1.", "1e3", "0x1p3", "inf", with
 * 1 to FLOAT_TEXT_SIZE_MAX bytes. Returns false for leading or trailing whitespace, for "nan", and
 * for numbers outside the range, such as "1e5000", or "1e-5000", which would become 0. */
bool extended_parse(struct slice text, struct extended *ret_value);

/* Converts a double, which must be finite. */
struct extended extended_of_double(double value);

/* Returns the sum, rounded to nearest, ties to even. */
struct extended extended_add(struct extended a, struct extended b);

/* Appends the number with at most 17 digits after the decimal point and without trailing zeros.
 * Smaller numbers become "0". Returns false for an infinite number. */
bool extended_format(struct extended value, struct buf *out);

/* The number of digits before the decimal point, or one more; 1 for an infinite number. The time to
 * format a number grows with the square of this, up to 1 ms for the largest one. */
size_t extended_digits(struct extended value);

#endif
