/*
 * Both directions multiply an integer by powers of 2 and 5, without any error: see scale(). From
 * about 1e-11 to 1e42 that takes one 128-bit multiplication or division. Other numbers are rare,
 * and use longer integers instead of the usual tables of approximate powers.
 */
#include "base/decimal.h"

#include "base/amounts.h"
#include "base/double_bits.h"
#include "base/pause.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

typedef unsigned __int128 wide;

enum {
    FRACTION_BITS = 52,
    TWOS_MIN = -1074, /* the smallest double is 2^TWOS_MIN */
    TWOS_MAX = 971,   /* the largest double is (2^53 - 1) * 2^TWOS_MAX */
    TENS_MIN = -343,  /* with a smaller exponent, any uint64_t becomes 0 */
    TENS_MAX = 308,
    FIVES_MAX = 27,      /* 5^FIVES_MAX fits in a uint64_t */
    EXACT_TENS_MAX = 22, /* 10^EXACT_TENS_MAX is a double */
    WORD_DIGITS = 19,    /* a uint64_t can hold any number with this many digits */
    /* A number halfway between two doubles has at most this many significant digits. */
    DECIDING_DIGITS = 768,
    LIMB_COUNT = 15, /* for a uint64_t times 5^-TENS_MIN */
};

static const uint64_t HIDDEN_BIT = (uint64_t)1 << FRACTION_BITS;
static const uint64_t TEN_TO_8 = 100000000;
static const uint64_t TEN_TO_16 = 10000000000000000;
static const uint64_t ZERO_CHARACTERS = 0x3030303030303030;

/* clang-format off */
static const uint64_t POWERS_OF_FIVE[FIVES_MAX + 1] = {
    1, 5, 25, 125, 625, 3125, 15625, 78125, 390625, 1953125, 9765625, 48828125, 244140625,
    1220703125, 6103515625, 30517578125, 152587890625, 762939453125, 3814697265625, 19073486328125,
    95367431640625, 476837158203125, 2384185791015625, 11920928955078125, 59604644775390625,
    298023223876953125, 1490116119384765625, 7450580596923828125,
};
/* clang-format on */

static const double POWERS_OF_TEN[EXACT_TENS_MAX + 1] = {
    1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,  1e8,  1e9,  1e10, 1e11,
    1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22,
};

/* ---- exact scaling ---- */

/* scale() for any exponents. The limbs are the base-2^64 digits of an integer, lowest first. */
static uint64_t scale_long(uint64_t number, int twos, int fives)
{
    uint64_t limbs[LIMB_COUNT] = {0};
    /* Shift left first, so far that only whole limbs remain to be dropped at the end. */
    const size_t dropped = twos < 0 ? (size_t)(63 - twos) / 64 : 0;
    const int shift = twos + 64 * (int)dropped;
    const size_t lowest = (size_t)shift / 64;
    size_t count = lowest + 2;
    CHECK(lowest < LIMB_COUNT - 1 && dropped < LIMB_COUNT);
    const wide shifted = (wide)number << shift % 64;
    limbs[lowest] = (uint64_t)shifted;
    limbs[lowest + 1] = (uint64_t)(shifted >> 64);

    for (; fives > 0; fives -= (int)least((uint64_t)fives, FIVES_MAX)) {
        const uint64_t factor = POWERS_OF_FIVE[least((uint64_t)fives, FIVES_MAX)];
        wide carry = 0;
        CHECK(count < LIMB_COUNT);
        count++;
        for (size_t i = 0; i < count; i++) {
            carry += (wide)limbs[i] * factor;
            limbs[i] = (uint64_t)carry;
            carry >>= 64;
        }
    }
    uint64_t lost = 0;
    for (; fives < 0; fives += (int)least((uint64_t)-fives, FIVES_MAX)) {
        const uint64_t divisor = POWERS_OF_FIVE[least((uint64_t)-fives, FIVES_MAX)];
        uint64_t remainder = 0;
        for (size_t i = count; i-- > 0;) {
            const wide dividend = (wide)remainder << 64 | limbs[i];
            limbs[i] = (uint64_t)(dividend / divisor);
            remainder = (uint64_t)dividend - limbs[i] * divisor;
        }
        count -= limbs[count - 1] == 0;
        lost |= remainder;
    }
    for (size_t i = 0; i < dropped; i++) {
        lost |= limbs[i];
    }
    return limbs[dropped] | (lost != 0);
}

/* Returns 2^twos * 5^fives with 64 bits after the point. `twos` is from -63 to -1. */
static inline wide fixed_factor(int twos, int fives)
{
    return (wide)POWERS_OF_FIVE[fives] << ((64 + twos) & 63);
}

/* Rounds a number with 64 bits after the point, as scale() does. */
static inline uint64_t round_to_odd(wide fixed)
{
    return (uint64_t)(fixed >> 64) | ((uint64_t)fixed != 0);
}

/*
 * Returns number * 2^twos * 5^fives, which must be at least 1 and fit in 64 bits. If that is no
 * integer, returns the odd one of its two neighbors. Such a result compares with every even integer
 * as the exact value does, so it can be rounded again without error.
 */
static inline uint64_t scale(uint64_t number, int twos, int fives)
{
    if (fives >= 0 && fives <= FIVES_MAX && twos < 0 && twos > -64) {
        return round_to_odd(number * fixed_factor(twos, fives));
    }
    if (fives <= 0 && fives >= -FIVES_MAX && twos >= 0 && twos < 64) {
        const wide dividend = (wide)number << twos;
        const uint64_t quotient = (uint64_t)(dividend / POWERS_OF_FIVE[-fives]);
        return quotient | (quotient * POWERS_OF_FIVE[-fives] != (uint64_t)dividend);
    }
    return scale_long(number, twos, fives);
}

/* ---- parsing ---- */

/* Returns the double nearest to number * 2^twos, or the even one of two. `number` is a result of
 * scale() with 63 or 64 bits. */
static double round_to_double(uint64_t number, int twos)
{
    int dropped = 63 - __builtin_clzll(number) - FRACTION_BITS;
    if (twos + dropped < TWOS_MIN) {
        dropped = TWOS_MIN - twos;
    }
    if (dropped > 64) {
        return 0;
    }
    if (twos + dropped > TWOS_MAX) {
        return INFINITY;
    }
    const uint64_t kept = number >> (dropped - 1) >> 1;
    const uint64_t rest = number << (64 - dropped);
    const bool rounds_up = (rest | (kept & 1)) > (uint64_t)1 << 63;
    /* The hidden bit, and a carry from rounding, add to the exponent field. */
    const uint64_t bits =
        ((uint64_t)(twos + dropped - TWOS_MIN) << FRACTION_BITS) + kept + rounds_up;
    return double_from_bits(bits);
}

double decimal_to_double(uint64_t digits, int exponent)
{
    if (digits <= 2 * HIDDEN_BIT && exponent >= -EXACT_TENS_MAX && exponent <= EXACT_TENS_MAX) {
        /* Both operands are exact, so the hardware rounds only once. */
        const double exact = (double)(int64_t)digits;
        return exponent < 0 ? exact / POWERS_OF_TEN[-exponent] : exact * POWERS_OF_TEN[exponent];
    }
    if (digits == 0 || exponent < TENS_MIN) {
        return 0;
    }
    if (exponent > TENS_MAX) {
        return INFINITY;
    }
    const int zeros = __builtin_clzll(digits);
    /* floor(log2(5^exponent)) + 1. The 1024 keeps the shifted number positive. */
    const int growth = ((exponent * 1217359 + (1024 << 19)) >> 19) - 1024 + 1;
    return round_to_double(scale(digits << zeros, -growth, exponent), exponent + growth - zeros);
}

/* Parses the text after the "e". The result saturates far beyond the size of any text. */
static int64_t parse_exponent(const uint8_t *at, const uint8_t *end)
{
    const bool is_negative = *at == '-';
    uint64_t magnitude = 0;
    for (at += is_negative || *at == '+'; at < end; at++) {
        pause_point(2);
        magnitude = least(magnitude * 10 + (uint64_t)(*at - '0'), TEN_TO_16);
    }
    return is_negative ? -(int64_t)magnitude : (int64_t)magnitude;
}

/* Returns the double nearest to digits * 10^exponent. `digits` has no leading zeros, and has room
 * for the exponent's text. */
static double convert_digits(char *digits, size_t count, size_t capacity, int exponent)
{
    const size_t used = least(count, WORD_DIGITS);
    uint64_t leading = 0;
    for (size_t i = 0; i < used; i++) {
        leading = leading * 10 + (uint64_t)(digits[i] - '0');
    }
    const int leading_exponent = exponent + (int)(count - used);
    const double lower = decimal_to_double(leading, leading_exponent);
    if (used == count || lower == decimal_to_double(leading + 1, leading_exponent)) {
        return lower;
    }
    /* strtod rounds correctly, and a text without a decimal point is the same in every locale. */
    (void)snprintf(digits + count, capacity - count, "e%d", exponent);
    return strtod(digits, NULL);
}

double decimal_parse(struct slice text)
{
    enum { EXPONENT_MAX = 9999 }; /* gives 0 or infinity with any digits */
    char digits[DECIDING_DIGITS + sizeof "1e-9999"];
    size_t count = 0;
    int64_t exponent = 0;
    bool is_fraction = false;
    bool is_truncated = false;
    const bool is_negative = text.data[0] == '-';
    const uint8_t *end = slice_end(text);
    const uint8_t *at = text.data + is_negative;
    for (; at < end && *at != 'e' && *at != 'E'; at++) {
        pause_point(2);
        if (*at == '.') {
            is_fraction = true;
            continue;
        }
        exponent -= is_fraction;
        if (count == DECIDING_DIGITS) {
            is_truncated |= *at != '0';
            exponent++;
        } else if (count > 0 || *at != '0') {
            digits[count++] = (char)*at;
        }
    }
    if (is_truncated) {
        digits[count++] = '1';
        exponent--;
    }
    exponent += at < end ? parse_exponent(at + 1, end) : 0;
    if (exponent < -EXPONENT_MAX || exponent > EXPONENT_MAX) {
        exponent = exponent < 0 ? -EXPONENT_MAX : EXPONENT_MAX;
    }
    const double magnitude = convert_digits(digits, count, sizeof digits, (int)exponent);
    return is_negative ? -magnitude : magnitude;
}

/* ---- formatting ---- */

/* A double and the bounds of the numbers that round to it, in quarters of 10^tens. That unit is the
 * largest power of ten that does not exceed the width of the interval. */
struct interval {
    uint64_t low;
    uint64_t middle;
    uint64_t high;
    int tens;
};

/* Returns floor(log10(2^twos)), or floor(log10(3/4 * 2^twos)). */
static inline int tens_of(int twos, bool is_three_quarters)
{
    return (twos * 1262611 - (is_three_quarters ? 524031 : 0)) >> 22;
}

/* Takes the bits of any positive double. */
static __attribute__((noinline)) struct interval general_interval(uint64_t bits)
{
    const int field = (int)(bits >> FRACTION_BITS);
    const uint64_t fraction = bits & (HIDDEN_BIT - 1);
    const uint64_t middle = 4 * (field == 0 ? fraction : fraction | HIDDEN_BIT);
    const int twos = field == 0 ? TWOS_MIN : TWOS_MIN + field - 1;
    /* Below a power of two, the doubles are twice as dense. */
    const bool is_lopsided = fraction == 0 && field > 1;
    const int tens = tens_of(twos, is_lopsided);
    return (struct interval){.low = scale(middle - 2 + is_lopsided, twos - tens, -tens),
                             .middle = scale(middle, twos - tens, -tens),
                             .high = scale(middle + 2, twos - tens, -tens),
                             .tens = tens};
}

/* The same, with a fast path for the numbers from 7e-12 to 2e15 that are no power of two. */
static inline __attribute__((always_inline)) struct interval interval_of(uint64_t bits)
{
    const int twos = TWOS_MIN + (int)(bits >> FRACTION_BITS) - 1;
    const uint64_t fraction = bits & (HIDDEN_BIT - 1);
    if (__builtin_expect(twos < -89 || twos > -2 || fraction == 0, 0)) {
        return general_interval(bits);
    }
    const int tens = tens_of(twos, false);
    const wide factor = fixed_factor(twos - tens, -tens);
    const uint64_t middle = 4 * (fraction | HIDDEN_BIT);
    return (struct interval){.low = round_to_odd((middle - 2) * factor),
                             .middle = round_to_odd(middle * factor),
                             .high = round_to_odd((middle + 2) * factor),
                             .tens = tens};
}

/*
 * Returns the shortest digits of a positive double, possibly followed by zeros. The method is known
 * as Schubfach: the interval contains at least one multiple of its unit, and at most one multiple
 * of ten units.
 */
static inline __attribute__((always_inline)) uint64_t shortest_digits(uint64_t bits,
                                                                      int *ret_exponent)
{
    const struct interval quarters = interval_of(bits);
    *ret_exponent = quarters.tens;
    /* Ties round to the even double, so an odd one excludes its bounds. */
    const uint64_t first = quarters.low + (bits & 1);
    const uint64_t last = quarters.high - (bits & 1);
    const uint64_t multiple = last / 40 * 10;
    if (4 * multiple >= first) {
        return multiple;
    }
    const uint64_t nearest = (quarters.middle + 1 + (quarters.middle >> 2 & 1)) / 4;
    return nearest + (4 * nearest < first);
}

uint64_t decimal_shortest(double number, int *ret_exponent)
{
    uint64_t digits = shortest_digits(double_to_bits(number), ret_exponent);
    for (; digits % 10000 == 0; digits /= 10000) {
        *ret_exponent += 4;
    }
    for (; digits % 10 == 0; digits /= 10) {
        ++*ret_exponent;
    }
    return digits;
}

/* Returns the eight digits of a number below 10^8, one in each byte, the first in the lowest. Each
 * step divides all lanes of the word at once. */
static inline uint64_t spread_digits(uint64_t number)
{
    const uint64_t upper = (uint32_t)number / 10000;
    const uint64_t fours = (number << 32) + upper * (1 - ((uint64_t)10000 << 32));
    const uint64_t hundreds = (fours * 10486 >> 20) & 0x0000007f0000007f;
    const uint64_t pairs = (fours << 16) + hundreds * (1 - ((uint64_t)100 << 16));
    const uint64_t tens = (pairs * 103 >> 10) & 0x000f000f000f000f;
    return (pairs << 8) + tens * (1 - ((uint64_t)10 << 8));
}

/* Exactly 17 digits as characters, of which all after the first `count` are zeros. */
struct digits {
    uint8_t first;
    uint64_t middle;
    uint64_t last;
    size_t count;
};

static inline struct digits digits_of(uint64_t number)
{
    const uint32_t leading = (uint32_t)(number / TEN_TO_8);
    const uint64_t trailing = number % TEN_TO_8;
    const uint64_t middle = spread_digits(leading % (uint32_t)TEN_TO_8);
    struct digits digits = {.first = (uint8_t)('0' + leading / (uint32_t)TEN_TO_8),
                            .middle = middle | ZERO_CHARACTERS,
                            .last = ZERO_CHARACTERS,
                            .count = 1};
    if (trailing != 0) {
        const uint64_t last = spread_digits(trailing);
        digits.last |= last;
        digits.count = 17 - (size_t)__builtin_clzll(last) / 8;
    } else if (middle != 0) {
        digits.count = 9 - (size_t)__builtin_clzll(middle) / 8;
    }
    return digits;
}

static inline void write_digits(struct digits digits, uint8_t *at)
{
    at[0] = digits.first;
    put_u64(at + 1, digits.middle);
    put_u64(at + 9, digits.last);
}

/* Writes a point after 1 to 16 of the digits. Overwrites up to 25 bytes. */
static inline void write_with_point(struct digits digits, size_t point, uint8_t *at)
{
    write_digits(digits, at);
    if (point <= 8) {
        put_u64(at + point + 1, digits.middle >> 8 * (point - 1));
        put_u64(at + 10, digits.last);
    } else {
        put_u64(at + point + 1, digits.last >> 8 * (point - 9));
    }
    at[point] = '.';
}

/* Returns the end of the text. */
static uint8_t *write_exponent(int exponent, uint8_t *at)
{
    const int magnitude = abs(exponent);
    *at++ = 'e';
    if (exponent < 0) {
        *at++ = '-';
    }
    if (magnitude >= 100) {
        *at++ = (uint8_t)('0' + magnitude / 100);
    }
    if (magnitude >= 10) {
        *at++ = (uint8_t)('0' + magnitude / 10 % 10);
    }
    *at++ = (uint8_t)('0' + magnitude % 10);
    return at;
}

size_t decimal_format(double number, uint8_t text[DECIMAL_TEXT_SIZE_MAX])
{
    uint64_t bits = double_to_bits(number);
    text[0] = '-';
    uint8_t *at = text + (bits >> 63);
    bits &= INT64_MAX;
    if (bits == 0) {
        memcpy(at, "0.0", sizeof "0.0");
        return (size_t)(at + 3 - text);
    }
    int exponent;
    uint64_t shortest = shortest_digits(bits, &exponent);
    for (; shortest < TEN_TO_16; shortest *= 10) {
        exponent--;
    }
    const struct digits digits = digits_of(shortest);
    const int point = exponent + 17; /* the number is 0.digits * 10^point */
    if (point >= 1 && point <= 16) {
        write_with_point(digits, (size_t)point, at);
        at += larger(digits.count, (size_t)point + 1) + 1;
    } else if (point <= 0 && point >= -4) {
        memcpy(at, "0.00000", sizeof "0.00000");
        at += 2 - point;
        write_digits(digits, at);
        at += digits.count;
    } else {
        write_with_point(digits, 1, at);
        at = write_exponent(point - 1, at + digits.count + (digits.count > 1));
    }
    return (size_t)(at - text);
}

bool decimal_is_integer_text(struct slice integer, double number)
{
    char text[DBL_MAX_10_EXP + DECIMAL_TEXT_SIZE_MAX];
    int exponent;
    const uint64_t digits = decimal_shortest(fabs(number), &exponent);
    (void)snprintf(text, sizeof text, "%s%" PRIu64 "%.*d", number < 0 ? "-" : "", digits, exponent,
                   0);
    if (slice_equal_string(integer, text)) {
        return true;
    }
    (void)snprintf(text, sizeof text, "%.0f", number);
    return slice_equal_string(integer, text);
}
