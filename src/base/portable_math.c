/*
 * Computes with pairs of doubles, which have about 104 bits, and rounds once at the end. It needs
 * only +, -, * and /, whose results IEEE 754 defines. The compiler must not fuse them:
 * -ffp-contract=off.
 *
 * A result is rounded correctly unless it is within 2^-84 of the middle between two doubles without
 * being exactly there. That affects about one argument in a billion, alike on all servers.
 */
#include "base/portable_math.h"

#include "base/assert.h"
#include "base/double_bits.h"

#include <float.h>
#include <math.h>
#include <stdint.h>

STATIC_CHECK(FLT_EVAL_METHOD == 0, "each operation rounds to a double");

enum {
    FRACTION_BITS = 52,
    EXPONENT_BIAS = 1023,
    EXPONENT_LOWEST = -1074, /* of the smallest subnormal number */
    LOG_TERMS = 21,
    EXP_TERMS = 22,
    TRUSTED_BITS = 85, /* after the point, in the result of exp_near_zero */
};

/* The sum of both. `high` is the double that is nearest to it. */
struct pair {
    double high;
    double low;
};

static const struct pair LN_2 = {0x1.62e42fefa39efp-1, 0x1.abc9e3b39803fp-56};

/* ---- arithmetic on pairs ---- */

static struct pair pair_of(double number)
{
    return (struct pair){number, 0};
}

static struct pair exact_sum(double a, double b)
{
    const double sum = a + b;
    const double share_of_b = sum - a;
    return (struct pair){sum, (a - (sum - share_of_b)) + (b - share_of_b)};
}

/* Returns two parts of 26 bits, whose products are exact. */
static struct pair halves_of(double number)
{
    const double scaled = number * (0x1p27 + 1);
    const double high = scaled - (scaled - number);
    return (struct pair){high, number - high};
}

static struct pair exact_product(double a, double b)
{
    const struct pair x = halves_of(a);
    const struct pair y = halves_of(b);
    const double high = a * b;
    return (struct pair){high,
                         x.high * y.high - high + x.high * y.low + x.low * y.high + x.low * y.low};
}

static struct pair add(struct pair a, struct pair b)
{
    const struct pair highs = exact_sum(a.high, b.high);
    const struct pair lows = exact_sum(a.low, b.low);
    const struct pair sum = exact_sum(highs.high, highs.low + lows.high);
    return exact_sum(sum.high, sum.low + lows.low);
}

static struct pair multiply(struct pair a, struct pair b)
{
    const struct pair product = exact_product(a.high, b.high);
    return exact_sum(product.high, product.low + (a.high * b.low + a.low * b.high));
}

static struct pair divide(struct pair a, struct pair b)
{
    const double first = a.high / b.high;
    const struct pair rest = add(a, multiply(b, pair_of(-first)));
    return exact_sum(first, rest.high / b.high);
}

/* ---- logarithms ---- */

/* Requires the exponent of a normal number. */
static double power_of_two(int exponent)
{
    const uint64_t bits = (uint64_t)(exponent + EXPONENT_BIAS) << FRACTION_BITS;
    return double_from_bits(bits);
}

/* Returns number * 2^exponent. Two steps reach the subnormal numbers and infinity. */
static double scale(double number, int exponent)
{
    return number * power_of_two(exponent / 2) * power_of_two(exponent - exponent / 2);
}

/* Requires a finite x > 0. For x = m * 2^e and s = (m - 1) / (m + 1), the logarithm is
 * e * ln 2 + 2 * (s + s^3 / 3 + s^5 / 5 + ...). With m around 1, |s| is below 0.172. */
static struct pair precise_log(double x)
{
    const int boost = x < DBL_MIN ? FRACTION_BITS : 0;
    const double normal = x * power_of_two(boost);
    const uint64_t bits = double_to_bits(normal);
    int exponent = (int)(bits >> FRACTION_BITS) - EXPONENT_BIAS - boost;
    exponent += scale(x, -exponent) > M_SQRT2;
    const double m = scale(x, -exponent);
    const struct pair s = divide(pair_of(m - 1), exact_sum(m, 1));
    const struct pair square = multiply(s, s);
    struct pair series = pair_of(0);
    for (int term = LOG_TERMS - 1; term >= 0; term--) {
        series = add(multiply(series, square), divide(pair_of(2), pair_of(2 * term + 1)));
    }
    return add(multiply(LN_2, pair_of(exponent)), multiply(series, s));
}

double portable_log(double x)
{
    if (!(x > 0)) {
        return x == 0 ? -HUGE_VAL : (double)NAN;
    }
    return x > DBL_MAX ? x : precise_log(x).high;
}

/* ---- powers ---- */

static int64_t nearest_integer(double number)
{
    return (int64_t)(number < 0 ? number - 0.5 : number + 0.5);
}

/* Returns e^r by its Taylor series, for |r| up to ln 2 / 2. */
static struct pair exp_near_zero(struct pair r)
{
    struct pair series = pair_of(1);
    for (int term = EXP_TERMS; term > 0; term--) {
        series = add(pair_of(1), divide(multiply(series, r), pair_of(term)));
    }
    return series;
}

/* Rounds value * 2^exponent, for a value between 0.5 and 2. The bits that are not trusted go first,
 * so that exact ties such as 10^23 round to even. */
static double round_scaled(struct pair value, int exponent)
{
    typedef unsigned __int128 wide;
    enum { HIGH_BITS = FRACTION_BITS + 1 };
    const wide fixed =
        ((wide)(uint64_t)scale(value.high, HIGH_BITS) << (TRUSTED_BITS - HIGH_BITS)) +
        (wide)nearest_integer(scale(value.low, TRUSTED_BITS));
    int unit = exponent - FRACTION_BITS - (fixed >> TRUSTED_BITS == 0); /* of the last bit */
    unit = unit < EXPONENT_LOWEST ? EXPONENT_LOWEST : unit;
    const int dropped = unit - exponent + TRUSTED_BITS;
    const wide below_half = ((wide)1 << (dropped - 1)) - 1;
    const uint64_t rounded = (uint64_t)((fixed + below_half + (fixed >> dropped & 1)) >> dropped);
    return scale((double)rounded, unit);
}

/* Returns x^y for x >= 0. Neither is NaN, and y is not 0. */
static double power_of_magnitude(double x, double y)
{
    if (x == 1) {
        return 1;
    }
    const double limit = (x > 1) == (y > 0) ? HUGE_VAL : 0;
    if (x == 0 || x > DBL_MAX) {
        return limit;
    }
    const struct pair logarithm = precise_log(x);
    if (logarithm.high * y > 710 || logarithm.high * y < -746) {
        return limit;
    }
    const struct pair z = multiply(logarithm, pair_of(y));
    const int exponent = (int)nearest_integer(z.high / LN_2.high);
    return round_scaled(exp_near_zero(add(z, multiply(LN_2, pair_of(-exponent)))), exponent);
}

double portable_pow(double x, double y)
{
    if (y == 0 || x == 1) {
        return 1;
    }
    if (isnan(x) || isnan(y)) {
        return (double)NAN;
    }
    if (!signbit(x)) {
        return power_of_magnitude(x, y);
    }
    const bool is_huge = __builtin_fabs(y) >= 0x1p53; /* an even integer, or infinite */
    const bool is_integer = is_huge || (double)(int64_t)y == y;
    if (!is_integer && x < 0 && x >= -DBL_MAX) {
        return (double)NAN;
    }
    const double magnitude = power_of_magnitude(-x, y);
    return is_integer && !is_huge && (int64_t)y % 2 != 0 ? -magnitude : magnitude;
}
