/*
 * Tests of the numbers that INCRBYFLOAT counts with (base/extended.h). On x86, the hardware has the
 * same precision, so millions of random texts are also read, added and written by the C library.
 */
#include "base/extended.h"
#include "base/prng.h"

#include <errno.h>
#include <float.h>
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define BYTES(text) slice_of(text, sizeof(text) - 1)

static void numbers_are_read_like_strtold_and_written_with_17_digits(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        const char *result; /* NULL: none, since the number is infinite */
    } cases[] = {
        {"0", "0"},
        {"-0", "0"},
        {"-0.0", "0"},
        {"+1", "1"},
        {"1.", "1"},
        {".5", "0.5"},
        {"007", "7"},
        {"100", "100"},
        {"-10.50", "-10.5"},
        {"5.0e3", "5000"},
        {"0x10", "16"},
        {"0x1p-3", "0.125"},
        {"3.14", "3.14"},
        {"0.1", "0.1"},
        {"1e-17", "0.00000000000000001"},
        {"1e-18", "0"},
        {"-1e-18", "0"},
        {"-1e-4940", "0"},
        {"1e22", "10000000000000000000000"},
        {"9223372036854775807", "9223372036854775807"},
        {"18446744073709551617", "18446744073709551616"}, /* 2^64 + 1: half way, down to even */
        {"18446744073709551619", "18446744073709551620"}, /* half way, up to even */
        {"18446744073709551617.00000000000000000000000000000000000001", "18446744073709551618"},
        {"inf", NULL},
        {"-Infinity", NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct extended value;
        struct buf text = {0};
        print_message("%s\n", cases[i].text);
        assert_true(extended_parse(slice_of_string(cases[i].text), &value));
        assert_int_equal(extended_format(value, &text), cases[i].result != NULL);
        buf_put_u8(&text, 0);
        assert_string_equal((const char *)text.data,
                            cases[i].result == NULL ? "" : cases[i].result);
        buf_done(&text);
    }
}

static void anything_else_is_no_number(void **state)
{
    (void)state;
    const struct slice others[] = {
        BYTES(""),       BYTES(" "),       BYTES(" 1"),  BYTES("1 "),    BYTES("\t1"),
        BYTES("\n1"),    BYTES("\v1"),     BYTES("\f1"), BYTES("\r1"),   BYTES("\0"),
        BYTES("1\0"),    BYTES("\0001"),   BYTES("."),   BYTES("-"),     BYTES("1e"),
        BYTES("1e+"),    BYTES("0x"),      BYTES("1,5"), BYTES("1.5.2"), BYTES("--1"),
        BYTES("1e5000"), BYTES("-1e5000"), BYTES("nan"), BYTES("-nan"),  BYTES("nan(1)"),
        BYTES("1f"),     BYTES("1e-5000"), BYTES("ten"), BYTES("0x.p1"), BYTES("infinit"),
    };
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        struct extended value = {.significand = 77};
        print_message("%.*s\n", (int)others[i].size, others[i].data);
        assert_false(extended_parse(others[i], &value));
        assert_int_equal(value.significand, 77);
    }
}

static void the_longest_and_the_largest_number_are_written(void **state)
{
    (void)state;
    uint8_t zeros[5120];
    memset(zeros, '0', sizeof zeros);
    struct extended value;
    assert_false(extended_parse(slice_of(zeros, 5120), &value));
    assert_true(extended_parse(slice_of(zeros, 5119), &value));
    assert_int_equal(value.significand, 0);
    struct buf text = {0};
    assert_true(extended_parse(slice_of_string("-0xffffffffffffffffp16320"), &value));
    assert_true(extended_format(value, &text));
    assert_int_equal(text.size, 1 + 4933);
    struct extended again;
    assert_true(extended_parse(buf_slice(&text), &again));
    assert_memory_equal(&again, &value, sizeof value);
    assert_int_equal(extended_digits(value), 4933);
    assert_int_equal(extended_digits((struct extended){.is_infinite = true}), 1);
    assert_false(extended_parse(slice_of_string("0xffffffffffffffff8p16316"), &value));
    buf_done(&text);
}

#if LDBL_MANT_DIG == 64

/* ---- comparison with the hardware ---- */

enum { TEXT_SIZE_MAX = 6000 };

static struct extended of_hardware(long double value)
{
    struct {
        uint64_t significand;
        uint16_t sign_and_exponent;
    } parts = {0};
    memcpy(&parts, &value, 10);
    const int exponent = parts.sign_and_exponent & 32767;
    const bool is_finite = exponent != 32767;
    return (struct extended){
        .significand = is_finite ? parts.significand : 0,
        .exponent = is_finite ? (exponent == 0 ? 1 : exponent) - 16383 - 63 : 0,
        .is_negative = is_finite && parts.sign_and_exponent >> 15 != 0,
        .is_infinite = !is_finite,
    };
}

static bool is_same(struct extended ours, long double theirs)
{
    const struct extended other = of_hardware(theirs);
    return ours.significand == other.significand && ours.is_infinite == other.is_infinite &&
           (ours.significand == 0 ||
            (ours.exponent == other.exponent && ours.is_negative == other.is_negative));
}

static bool parse_by_library(const char *text, long double *ret_value)
{
    char *end;
    errno = 0;
    *ret_value = strtold(text, &end);
    const bool is_in_range = errno != ERANGE || (isfinite(*ret_value) && *ret_value != 0);
    return end > text && *end == '\0' && is_in_range && !isnan(*ret_value);
}

static bool is_formatted_alike(struct extended ours, long double theirs)
{
    struct buf text = {0};
    char other[TEXT_SIZE_MAX];
    size_t size = (size_t)snprintf(other, sizeof other, "%.17Lf", theirs);
    size = strcspn(other, ".") + 1 + 17;
    while (other[size - 1] == '0') {
        size--;
    }
    size -= other[size - 1] == '.';
    const struct slice wanted =
        strncmp(other, "-0", size) == 0 ? slice_of("0", 1) : slice_of(other, size);
    const bool is_alike = extended_format(ours, &text) == isfinite(theirs) &&
                          (!isfinite(theirs) || slice_equal(buf_slice(&text), wanted));
    buf_done(&text);
    return is_alike;
}

/* ---- random texts ---- */

static void put_text(struct buf *out, const char *text)
{
    buf_append(out, text, strlen(text));
}

static void put_number(struct buf *out, int number)
{
    number_format(number, out);
}

/* Writes random digits, sometimes with a point. */
static void put_digits(struct prng *prng, struct buf *out, const char *digits, uint64_t count)
{
    const uint64_t base = strlen(digits);
    const uint64_t point = prng_between(prng, 0, 2 * count);
    for (uint64_t i = 0; i < count; i++) {
        const bool is_plain = prng_chance(prng, 1, 4);
        const uint64_t digit =
            is_plain ? (base - 1) * prng_between(prng, 0, 1) : prng_between(prng, 0, base - 1);
        put_text(out, i == point ? "." : "");
        buf_put_u8(out, (uint8_t)digits[digit]);
    }
}

static int random_exponent(struct prng *prng, int low, int high)
{
    const int near = (int)prng_between(prng, 0, 60) - 30;
    const uint64_t where = prng_between(prng, 0, 7);
    return where == 0 ? low + near : where == 1 ? high + near : where == 2 ? 0 : near;
}

static void put_decimal(struct prng *prng, struct buf *out)
{
    put_digits(prng, out, "0123456789", prng_between(prng, 1, prng_chance(prng, 1, 4) ? 60 : 20));
    if (prng_chance(prng, 1, 2)) {
        put_text(out, prng_chance(prng, 1, 2) ? "e" : "E");
        put_number(out, random_exponent(prng, -4960, 4925));
    }
}

/* The smallest numbers have at most 64 bits here: the C library rounds longer ones wrongly. */
static void put_hexadecimal(struct prng *prng, struct buf *out)
{
    const bool is_smallest = prng_chance(prng, 1, 8);
    put_text(out, prng_chance(prng, 1, 2) ? "0x" : "0X");
    put_digits(prng, out, "0123456789abCdEf", prng_between(prng, 1, is_smallest ? 16 : 24));
    put_text(out, "p");
    put_number(out, is_smallest ? -16445 - (int)prng_between(prng, 0, 70)
                                : random_exponent(prng, -16300, 16340));
}

/* Writes a number that is half way between two others, or next to that. */
static void put_half(struct prng *prng, struct buf *out)
{
    unsigned __int128 number =
        (unsigned __int128)(prng_next(prng) | UINT64_C(1) << 63) << 1 | 1; /* 65 bits */
    const int power = (int)prng_between(prng, 0, 25);
    const bool is_fraction = prng_chance(prng, 1, 2);
    for (int i = 0; i < power; i++) {
        number *= is_fraction ? 5 : 2;
    }
    number += prng_between(prng, 0, 8) / 7; /* sometimes a bit more */
    char digits[40];
    char *first = digits + sizeof digits;
    for (; number > 0; number /= 10) {
        *--first = (char)('0' + (int)(number % 10));
    }
    buf_append(out, first, (size_t)(digits + sizeof digits - first));
    if (prng_chance(prng, 1, 4)) {
        put_text(out, ".");
        for (uint64_t zeros = prng_between(prng, 0, 200); zeros > 0; zeros--) {
            put_text(out, "0");
        }
        put_text(out, prng_chance(prng, 1, 2) ? "1" : "0");
    }
    put_text(out, "e");
    put_number(out, is_fraction ? -power : 0);
}

/* Writes the exact middle between two small numbers, which has thousands of digits. */
static void put_long_half(struct prng *prng, struct buf *out)
{
    const int exponent = (int)prng_between(prng, 100, 5000);
    const long double number =
        ldexpl((long double)(prng_next(prng) | UINT64_C(1) << 63), -exponent);
    char low[TEXT_SIZE_MAX];
    char high[TEXT_SIZE_MAX];
    (void)snprintf(low, sizeof low, "%.*Lf", exponent, number);
    (void)snprintf(high, sizeof high, "%.*Lf", exponent, number + ldexpl(1, -exponent));
    int rest = 0;
    for (size_t i = 0; low[i] != '\0'; i++) {
        if (low[i] != '.' && high[i] != '.') {
            const int sum = rest * 10 + (low[i] - '0') + (high[i] - '0');
            low[i] = (char)('0' + sum / 2);
            rest = sum % 2;
        }
    }
    put_text(out, low);
    put_text(out, prng_chance(prng, 1, 3) ? "4999" : prng_chance(prng, 1, 2) ? "5" : "50001");
}

static void put_nonsense(struct prng *prng, struct buf *out)
{
    static const char *const parts[] = {"0",   "1",   "0x",    "a", "e",  "p",   ".",  "-", "+",
                                        "inf", "nan", "inity", "9", "E5", "P-3", "()", "00"};
    for (uint64_t i = prng_between(prng, 1, 6); i > 0; i--) {
        put_text(out, parts[prng_between(prng, 0, sizeof parts / sizeof parts[0] - 1)]);
    }
}

static void put_random_text(struct prng *prng, struct buf *out)
{
    const uint64_t kind = prng_between(prng, 0, 9999);
    if (prng_chance(prng, 1, 3)) {
        put_text(out, prng_chance(prng, 3, 4) ? "-" : "+");
    }
    (kind < 5      ? put_long_half
     : kind < 1500 ? put_nonsense
     : kind < 4000 ? put_half
     : kind < 6000 ? put_hexadecimal
                   : put_decimal)(prng, out);
    buf_put_u8(out, 0);
}

static void all_results_are_those_of_the_hardware(void **state)
{
    (void)state;
    const uint64_t seed = 20261222;
    print_message("# seed %llu\n", (unsigned long long)seed);
    struct prng prng;
    prng_init(&prng, seed);
    struct extended before = {0};
    long double before_there = 0;
    struct buf room = {0};
    for (int i = 0; i < 1000000; i++) {
        struct extended ours;
        long double theirs = 0;
        buf_clear(&room);
        put_random_text(&prng, &room);
        const char *text = (const char *)room.data;
        const bool is_number = extended_parse(slice_of_string(text), &ours);
        if (is_number != parse_by_library(text, &theirs) || (is_number && !is_same(ours, theirs))) {
            fail_msg("read differently: %s", text);
        }
        if (!is_number) {
            continue;
        }
        const struct extended sum = extended_add(before, ours);
        const long double sum_there = before_there + theirs;
        if (!is_same(sum, sum_there)) {
            fail_msg("added differently: %La and %s", before_there, text);
        }
        const bool is_long = fabsl(sum_there) > 1e100L;
        if ((!is_long || i % 1000 == 0) && !is_formatted_alike(sum, sum_there)) {
            fail_msg("written differently: %La", sum_there);
        }
        before = prng_chance(&prng, 1, 4) ? sum : ours;
        before_there = is_same(before, sum_there) ? sum_there : theirs;
    }
    buf_done(&room);
}

static void doubles_become_the_same_numbers(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < 100000; i++) {
        const uint64_t bits = prng_next(&prng) & (i % 4 == 0 ? UINT64_MAX >> 12 : UINT64_MAX);
        double value;
        memcpy(&value, &bits, sizeof value);
        assert_true(!isfinite(value) || is_same(extended_of_double(value), value));
    }
}

#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_are_read_like_strtold_and_written_with_17_digits),
        cmocka_unit_test(anything_else_is_no_number),
        cmocka_unit_test(the_longest_and_the_largest_number_are_written),
#if LDBL_MANT_DIG == 64
        cmocka_unit_test(all_results_are_those_of_the_hardware),
        cmocka_unit_test(doubles_become_the_same_numbers),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
