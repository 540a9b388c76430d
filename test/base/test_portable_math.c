/* Tests of base/portable_math.h. The C library is the reference, but may be wrong in the last bit.
 */
#include "base/portable_math.h"
#include "base/prng.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { SAMPLES = 20000 };

static uint64_t bits_of(double number)
{
    uint64_t bits;
    memcpy(&bits, &number, sizeof bits);
    return isnan(number) ? UINT64_MAX : bits;
}

static void assert_same(double found, double wanted)
{
    if (bits_of(found) != bits_of(wanted)) {
        fail_msg("%a is not %a", found, wanted);
    }
}

static void results_are_rounded_correctly(void **state)
{
    (void)state;
    assert_same(portable_log(2), M_LN2);
    assert_same(portable_log(10), M_LN10);
    assert_same(portable_log(0x1p-1074), -0x1.74385446d71c3p+9);
    assert_same(portable_pow(2, 0.5), M_SQRT2);
    assert_same(portable_pow(10, 308), 1e308);
    assert_same(portable_pow(10, -320), 1e-320);
    assert_same(portable_pow(-3, 33), -5559060566555523.0);
}

static void ties_round_to_even(void **state)
{
    (void)state;
    assert_same(portable_pow(10, 23), 1e23);
    assert_same(portable_pow(2, -1075), 0);
    assert_same(portable_pow(3 * 0x1p-215, 5), 122 * 0x1p-1074);
    for (uint64_t odd = 100000001; odd < 100001000; odd += 2) {
        assert_same(portable_pow((double)odd, 2), (double)(odd * odd));
    }
}

static void special_arguments_give_the_results_of_the_c_library(void **state)
{
    static const double magnitudes[] = {0, 0.5, 1, 2, 3, 0x1p53, 0x1p1000, INFINITY, NAN};
    enum { COUNT = 2 * sizeof magnitudes / sizeof magnitudes[0] };
    (void)state;
    for (size_t i = 0; i < COUNT; i++) {
        const double x = i % 2 == 0 ? magnitudes[i / 2] : -magnitudes[i / 2];
        assert_same(portable_log(x), log(x));
        for (size_t k = 0; k < COUNT; k++) {
            const double y = k % 2 == 0 ? magnitudes[k / 2] : -magnitudes[k / 2];
            assert_same(portable_pow(x, y), pow(x, y));
        }
    }
}

static void random_arguments_give_nearly_the_results_of_the_c_library(void **state)
{
    struct prng prng;
    size_t different = 0;
    (void)state;
    prng_init(&prng, 1);
    for (size_t i = 0; i < SAMPLES; i++) {
        const double x = ldexp((double)(prng_next(&prng) | 1), (int)(i % 2000) - 1060);
        const double y = ((double)prng_between(&prng, 0, 1500000) / 1000 - 750) / log(x);
        const uint64_t distances[] = {bits_of(portable_log(x)) - bits_of(log(x)),
                                      bits_of(portable_pow(x, y)) - bits_of(pow(x, y))};
        for (size_t k = 0; k < 2; k++) {
            assert_true(distances[k] + 1 <= 2);
            different += distances[k] != 0;
        }
    }
    assert_true(different < SAMPLES / 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(results_are_rounded_correctly),
        cmocka_unit_test(ties_round_to_even),
        cmocka_unit_test(special_arguments_give_the_results_of_the_c_library),
        cmocka_unit_test(random_arguments_give_nearly_the_results_of_the_c_library),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
