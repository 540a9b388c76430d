/*
 * To round the last digit correctly, which the C library does not always do, the computation uses
 * 64 bits: more precision than a double has.
 */
#include "types/sorted_set/geo/angles.h"

#include "base/assert.h"
#include "base/double_bits.h"

#include <math.h>
#include <stdint.h>

typedef unsigned __int128 wide;

/* significand * 2^exponent. The highest bit of the significand is set, unless the number is 0,
 * whose exponent is below all others. */
struct precise {
    uint64_t significand;
    int exponent;
};

static const struct precise ZERO = {0, -10000};
static const struct precise PI = {UINT64_C(0xc90fdaa22168c235), -62};
static const struct precise HALF_PI = {UINT64_C(0xc90fdaa22168c235), -63};

static struct precise precise_of(wide value, int exponent)
{
    if (value >> 64 == 0) {
        value <<= 64;
        exponent -= 64;
    }
    const uint64_t high = (uint64_t)(value >> 64);
    if (high == 0) {
        return ZERO;
    }
    const int shift = __builtin_clzll(high);
    return (struct precise){(uint64_t)(value << shift >> 64), exponent + 64 - shift};
}

/* Returns a number that is not negative. */
static struct precise of_double(double value)
{
    enum { FRACTION_BITS = 52, EXPONENT_OF_ONE = 1023 };
    const uint64_t bits = double_to_bits(value);
    const int exponent = (int)(bits >> FRACTION_BITS) - EXPONENT_OF_ONE - 63;
    return value == 0 ? ZERO : (struct precise){bits << 11 | UINT64_C(1) << 63, exponent};
}

static double to_double(struct precise value)
{
    return ldexp((double)value.significand, value.exponent);
}

static struct precise product(struct precise a, struct precise b)
{
    return precise_of((wide)a.significand * b.significand, a.exponent + b.exponent);
}

/* Returns a - b, which is not negative. */
static struct precise difference(struct precise a, struct precise b)
{
    const int distance = a.exponent - b.exponent;
    CHECK(distance >= 0);
    const wide smaller = distance > 127 ? 0 : (wide)b.significand << 63 >> distance;
    return precise_of(((wide)a.significand << 63) - smaller, a.exponent - 63);
}

/* Returns a - b. */
static double signed_difference(struct precise a, struct precise b)
{
    const bool is_less =
        a.exponent < b.exponent || (a.exponent == b.exponent && a.significand < b.significand);
    return is_less ? -to_double(difference(b, a)) : to_double(difference(a, b));
}

/*
 * Returns the sine of an angle from 0 to pi/2, by the series
 *
 *     sin x = x (1 - x^2 / (2*3) (1 - x^2 / (4*5) (1 - x^2 / (6*7) (1 - ...))))
 *
 * whose 13th factor no longer matters. The parentheses are fractions of 2^64.
 */
static struct precise sine(struct precise angle)
{
    enum { FACTORS = 12, SQUARE_BITS = 62 }; /* x^2 is below 4 */
    static const uint64_t reciprocals[FACTORS] = {
        /* 4 / (2*3), 4 / (4*5), ... as fractions of 2^64 */
        0xaaaaaaaaaaaaaaaa, 0x3333333333333333, 0x1861861861861861, 0x0e38e38e38e38e38,
        0x094f2094f2094f20, 0x0690690690690690, 0x04e04e04e04e04e0, 0x03c3c3c3c3c3c3c3,
        0x02fe80bfa02fe80b, 0x0270270270270270, 0x02061236a3ebc349, 0x01b4e81b4e81b4e8,
    };
    const int shift = -2 * angle.exponent - SQUARE_BITS - 64;
    if (angle.significand == 0 || shift >= 64) {
        return angle;
    }
    const uint64_t square = (uint64_t)((wide)angle.significand * angle.significand >> 64) >> shift;
    /* Each factor adds as many digits as the square has zeros in front, and at least 4. */
    const int needed = 64 / (shift + 4) + 1;
    uint64_t factor = UINT64_MAX;
    for (int i = (needed < FACTORS ? needed : FACTORS) - 1; i >= 0; i--) {
        const uint64_t part = (uint64_t)((wide)square * factor >> 64);
        factor = UINT64_MAX - (uint64_t)((wide)part * reciprocals[i] >> 64);
    }
    return product(angle, (struct precise){factor, -64});
}

double angle_sine(double angle)
{
    const struct precise size = of_double(fabs(angle));
    const bool is_obtuse = fabs(angle) > to_double(HALF_PI);
    return copysign(to_double(sine(is_obtuse ? difference(PI, size) : size)), angle);
}

double angle_cosine(double angle)
{
    const struct precise size = of_double(fabs(angle));
    return fabs(angle) > to_double(HALF_PI) ? -to_double(sine(difference(size, HALF_PI)))
                                            : to_double(sine(difference(HALF_PI, size)));
}

/* Returns the angle whose sine is value + rest, which is at most 0.71, and what it lacks. */
static double acute_angle(double value, double rest, double *ret_rest)
{
    enum { TERMS = 9 };
    static const double series[TERMS] = {
        1,
        1.0 / 6,
        3.0 / 40,
        15.0 / 336,
        105.0 / 3456,
        945.0 / 42240,
        10395.0 / 599040,
        135135.0 / 9676800,
        2027025.0 / 175472640,
    };
    const double square = value * value;
    const double slope = sqrt(1 - square);
    const struct precise wanted = of_double(value);
    double angle = 0;
    for (int i = TERMS - 1; i >= 0; i--) {
        angle = angle * square + series[i];
    }
    angle *= value;
    /* Newton's method doubles the right digits. For small angles, the series gives half of them. */
    for (int steps = value < 0.25 ? 1 : 2;; steps--) {
        const double missing = signed_difference(wanted, sine(of_double(angle)));
        const double step = (missing + rest) / slope;
        if (steps == 1) {
            *ret_rest = step;
            return angle;
        }
        angle += step;
    }
}

double angle_of_sine(double value)
{
    static const double high = 1.5707963267948966; /* pi/2 is the sum of both */
    static const double low = 6.123233995736766e-17;
    double rest = 0;
    if (value * value <= 0.5) {
        const double angle = acute_angle(value, 0, &rest);
        return angle + rest;
    }
    if (value >= 1) {
        return high;
    }
    /* cos 2x = 1 - 2 sin^2 x. The root is a double and what it lacks. */
    const double square = (1 - value) / 2;
    const double root = sqrt(square);
    const struct precise near = of_double(root);
    rest = signed_difference(of_double(square), product(near, near)) / (2 * root);
    const double twice = 2 * acute_angle(root, rest, &rest);
    const double result = high - twice;
    return result + ((high - result) - twice + low - 2 * rest);
}
