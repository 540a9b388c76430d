/*
 * The numbers of NUMERIC fields and expressions: every double, and every integer of up to 64 bits
 * with either sign. A number is its nearest double and the difference from it, so ordinary numbers
 * are plain doubles. Rounding preserves order, so the two parts can be compared one after the
 * other.
 */
#ifndef SEARCH_STATE_EXACT_NUMBER_H
#define SEARCH_STATE_EXACT_NUMBER_H

#include "base/number.h"

#include <math.h>

/* The rest of a large number whose text has more than 64 bits, or a fraction. Only its document
 * has all its digits, so it cannot be compared with a number that has the same nearest double. */
enum { REST_UNKNOWN = INT32_MIN };

struct exact_number {
    double nearest;
    int32_t rest; /* 0 unless `nearest` is large */
};

/* Whether the neighboring doubles are more than 1 apart. Every such double is an integer. */
static inline bool double_is_large(double number)
{
    return fabs(number) >= 0x1p53 && !isinf(number);
}

static inline struct exact_number exact_of_double(double number)
{
    return (struct exact_number){.nearest = number};
}

/* An integer of more than 64 bits becomes its nearest double. */
struct exact_number exact_of_integer(__int128 integer);

/* Returns false unless the number is an integer of up to 64 bits. */
bool exact_to_integer(struct exact_number number, __int128 *ret_integer);

/* Returns the number of a text that was parsed as `nearest`. With an exponent, it is a double. */
struct exact_number exact_of_text(struct slice text, double nearest);

/* Returns the digits of an integer of up to 64 bits, or an empty text for any other number. */
struct slice exact_integer_text(struct exact_number number, char room[DOUBLE_TEXT_SIZE_MAX]);

/* Appends bytes that order the large numbers with the same nearest double. `text` is needed only if
 * the rest is unknown. */
void exact_put_sort_text(struct exact_number number, struct slice text, struct buf *out);

static inline struct exact_number exact_negated(struct exact_number number)
{
    return (struct exact_number){-number.nearest,
                                 number.rest == REST_UNKNOWN ? REST_UNKNOWN : -number.rest};
}

/* Returns <0, 0 or >0. Neither number may be NaN. */
static inline int exact_compare(struct exact_number a, struct exact_number b)
{
    return a.nearest != b.nearest ? (a.nearest < b.nearest ? -1 : 1)
                                  : (a.rest > b.rest) - (a.rest < b.rest);
}

/* Whether the result of exact_compare is meaningless. */
static inline bool exact_order_is_unknown(struct exact_number a, struct exact_number b)
{
    return a.nearest == b.nearest && (a.rest == REST_UNKNOWN || b.rest == REST_UNKNOWN);
}

/* The format of the error for such numbers. It takes the nearest double. */
#define TOO_MANY_DIGITS_ERROR                                                                      \
    "ERR a number near %.17g has too many digits for an exact result: use integers of up to 64 "   \
    "bits, an exponent, or a TAG field"

#endif
