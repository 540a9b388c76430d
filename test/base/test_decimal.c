/* Tests of base/decimal.h, with known answers and against the C library's exact conversions. */
#include "base/decimal.h"
#include "base/prng.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SEED = 86, ROUNDS = 20000, TEXT_SIZE = 64 };

static void seed(struct prng *prng)
{
    print_message("# seed %d\n", SEED);
    prng_init(prng, SEED);
}

static const char *format(double number, char text[TEXT_SIZE])
{
    uint8_t bytes[DECIMAL_TEXT_SIZE_MAX];
    const size_t size = decimal_format(number, bytes);
    (void)snprintf(text, TEXT_SIZE, "%.*s", SLICE_ARGS(slice_of(bytes, size)));
    return text;
}

static void check_parse(const char *text, double expected)
{
    const double parsed = decimal_parse(slice_of_string(text));
    if (parsed != expected || !signbit(parsed) != !signbit(expected)) {
        fail_msg("%s is %a, not %a", text, expected, parsed);
    }
}

/* Returns the significant digits of a text as an integer. */
static uint64_t digits_in(const char *text, int *ret_count)
{
    uint64_t digits = 0;
    for (; *text != '\0' && *text != 'e'; text++) {
        digits = *text >= '0' ? digits * 10 + (uint64_t)(*text - '0') : digits;
    }
    while (digits % 10 == 0) {
        digits /= 10;
    }
    *ret_count = snprintf(NULL, 0, "%" PRIu64, digits);
    return digits;
}

/* The number must be positive. */
static void check_format(double number)
{
    char text[TEXT_SIZE];
    char other[TEXT_SIZE];
    check_parse(format(number, text), number);
    assert_true(strtod(text, NULL) == number);
    int count;
    const uint64_t digits = digits_in(text, &count);
    if (count > 1) {
        (void)snprintf(other, sizeof other, "%.*e", count - 2, number);
        if (strtod(other, NULL) == number) {
            fail_msg("%s is shorter than %s", other, text);
        }
    }
    (void)snprintf(other, sizeof other, "%.*e", count - 1, number);
    if (strtod(other, NULL) == number && digits_in(other, &count) != digits) {
        fail_msg("%s is closer than %s", other, text);
    }
}

static void numbers_are_laid_out_as_in_redis(void **state)
{
    (void)state;
    /* clang-format off */
    static const char *const texts[] = {
        "0.0", "-0.0", "1.0", "-2.5", "100.0", "123.45", "0.1", "0.001", "0.00001", "9.9e-6",
        "1e-7", "-0.000012345678901234568", "0.30000000000000004", "12345678.9", "123456789.1",
        "1512060373.222988", "1000000000000000.0", "9999999999999998.0", "1e16", "1.5e16", "1e23",
        "1.5e300", "-4e-300", "1.7976931348623157e308", "-2.2250738585072014e-308", "5e-324",
        "1e-323",
        "5.960464477539063e-8", /* 2^-24; the closest 16 digits are those of another double */
    };
    /* clang-format on */
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        char text[TEXT_SIZE];
        assert_string_equal(format(strtod(texts[i], NULL), text), texts[i]);
        check_parse(texts[i], strtod(texts[i], NULL));
    }
}

static double from_bits(uint64_t bits)
{
    double number;
    memcpy(&number, &bits, sizeof number);
    return number;
}

static void powers_of_two_and_subnormals_get_the_shortest_digits(void **state)
{
    (void)state;
    for (uint64_t i = 1; i < 2047; i++) {
        check_format(from_bits(i));
        check_format(from_bits((i << 52) - 1));
        check_format(from_bits(i << 52));
        check_format(from_bits((i << 52) + 1));
    }
}

static void random_numbers_get_the_shortest_digits(void **state)
{
    (void)state;
    struct prng prng;
    seed(&prng);
    for (int i = 0; i < ROUNDS; i++) {
        const uint64_t field =
            i % 4 == 0 ? prng_between(&prng, 1, 2046) : prng_between(&prng, 970, 1180);
        check_format(from_bits(field << 52 | prng_next(&prng) >> 12));
        check_format((double)prng_between(&prng, 1, 10000000) / 100);
    }
}

static void random_digits_are_rounded_correctly(void **state)
{
    (void)state;
    struct prng prng;
    seed(&prng);
    for (int i = 0; i < ROUNDS; i++) {
        const uint64_t digits = prng_next(&prng) >> i % 23;
        const int reach = i % 4 == 0 ? 350 : 30;
        const int exponent = (int)prng_between(&prng, 0, 2 * (uint64_t)reach) - reach;
        char text[TEXT_SIZE];
        (void)snprintf(text, sizeof text, "%" PRIu64 "e%d", digits, exponent);
        check_parse(text, strtod(text, NULL));
        assert_true(decimal_to_double(digits, exponent) == strtod(text, NULL));
    }
}

static void numbers_out_of_range_become_zero_or_infinity(void **state)
{
    (void)state;
    check_parse("1.797693134862315807e308", DBL_MAX);
    check_parse("1.797693134862315808e308", INFINITY);
    check_parse("2.4703282292062327e-324", 0);
    check_parse("2.4703282292062328e-324", 5e-324);
    check_parse("-1E+99999999999999999999999", -INFINITY);
    check_parse("-1e-99999999999999999999999", -0.0);
    check_parse("0e99999999999999999999999", 0);
    assert_true(decimal_to_double(UINT64_MAX, INT32_MIN) == 0);
    assert_true(decimal_to_double(1, INT32_MAX) == INFINITY);
}

static void every_digit_of_a_long_text_counts(void **state)
{
    (void)state;
    char text[20100];
    check_parse("9007199254740993", 0x1p53);
    check_parse("9007199254740995", 0x1p53 + 4);
    (void)snprintf(text, sizeof text, "9007199254740993.%020000d", 0);
    check_parse(text, 0x1p53);
    (void)snprintf(text, sizeof text, "9007199254740993.%020000d", 1);
    check_parse(text, 0x1p53 + 2);
    (void)snprintf(text, sizeof text, "0.%020000de20000", 7);
    check_parse(text, 7);
    (void)snprintf(text, sizeof text, "7%020000de-20000", 0);
    check_parse(text, 7);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_are_laid_out_as_in_redis),
        cmocka_unit_test(powers_of_two_and_subnormals_get_the_shortest_digits),
        cmocka_unit_test(random_numbers_get_the_shortest_digits),
        cmocka_unit_test(random_digits_are_rounded_correctly),
        cmocka_unit_test(numbers_out_of_range_become_zero_or_infinity),
        cmocka_unit_test(every_digit_of_a_long_text_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
