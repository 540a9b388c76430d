/*
 * Tests of the durations that people type, and of doubles (base/number.h). test_kv_pure.c tests the
 * other numbers.
 */
#include "base/number.h"
#include "base/prng.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void a_duration_is_a_number_with_a_unit(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        uint64_t ms;
    } cases[] = {
        {"0", 0},
        {"2500", 2500},
        {"007", 7},
        {"250ms", 250},
        {"0s", 0},
        {"60s", 60000},
        {"5m", 300000},
        {"2h", 7200000},
        {"1d", 86400000},
        {"1 s", 1000},
        {"1.5s", 1500},
        {"0.25h", 900000},
        {"1S", 1000},
        {"250 msec", 250},
        {"5min", 300000},
        {"2 Hours", 7200000},
        {"1m30s", 90000},
        {"1h 5m 10ms", 3900010},
        {"18446744073709551615", UINT64_MAX},
        {"18446744073709551s", 18446744073709551000U},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint64_t ms = 1;
        print_message("%s\n", cases[i].text);
        assert_true(number_parse_duration(slice_of_string(cases[i].text), &ms));
        assert_int_equal(ms, cases[i].ms);
    }
}

static void anything_else_is_no_duration(void **state)
{
    (void)state;
    static const char *const cases[] = {
        "",
        "s",
        "ms",
        "-1",
        "+1",
        " 1",
        "1 ",
        "1M",
        "1w",
        "1mm",
        "1 M",
        "1.s",
        "1.5",
        "1.5ms",
        "1,5s",
        "1.0000000001s",
        "30s1m",
        "1m 30",
        "5 5s",
        "1s1",
        "0x1s",
        "soon",
        "18446744073709551616",
        "18446744073709552s",
        "999999999999999999d",
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint64_t ms = 77;
        print_message("%s\n", cases[i]);
        assert_false(number_parse_duration(slice_of_string(cases[i]), &ms));
        assert_int_equal(ms, 77);
    }
}

static void sizes_are_read_in_all_usual_spellings(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        uint64_t bytes;
    } cases[] = {
        {"0", 0},
        {"1000", 1000},
        {"1000B", 1000},
        {"4K", 4096},
        {"4kb", 4096},
        {"4 KiB", 4096},
        {"2 GB", 2ULL << 30},
        {"2GiB", 2ULL << 30},
        {"2g", 2ULL << 30},
        {"512 megabytes", 512 << 20},
        {"1.5G", 3ULL << 29},
        {"0.1K", 102},
        {"1T", 1ULL << 40},
        {"0.999999999T", 1099511626676},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint64_t bytes = 1;
        print_message("%s\n", cases[i].text);
        assert_true(number_parse_size(slice_of_string(cases[i].text), &bytes));
        assert_int_equal(bytes, cases[i].bytes);
    }
    static const char *const wrong[] = {"",     "G",    "1.5", "1,5G",      "1G1", "1G 1M",
                                        "1 G ", "2 GH", "-1G", "16777216T", "1.G", "0x1"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        uint64_t bytes = 77;
        print_message("%s\n", wrong[i]);
        assert_false(number_parse_size(slice_of_string(wrong[i]), &bytes));
        assert_int_equal(bytes, 77);
    }
}

static void only_the_bytes_of_the_slice_count(void **state)
{
    (void)state;
    uint64_t ms = 0;
    assert_true(number_parse_duration(slice_of("15s", 2), &ms));
    assert_int_equal(ms, 15);
    assert_false(number_parse_duration(slice_of("1\0", 2), &ms));
    assert_false(number_parse_duration(slice_of(NULL, 0), &ms));
}

/* ---- doubles ---- */

static void a_double_is_written_so_that_parsing_returns_it(void **state)
{
    (void)state;
    static const struct {
        double number;
        const char *text;
    } cases[] = {
        {0, "0"},
        {-0.0, "-0"},
        {3, "3"},
        {-20, "-20"},
        {0.1, "0.10000000000000001"},
        {1.5, "1.5"},
        {999999999999999, "999999999999999"},
        {1e16, "10000000000000000"},
        {1798575833805509, "1798575833805509"},
        {99999999999999984.0, "99999999999999984"},
        {-99999999999999984.0, "-99999999999999984"},
        {1e17, "1e+17"},
        {-1e17, "-1e+17"},
        {1e20, "1e+20"},
        {-1e-10, "-1e-10"},
        {1.7976931348623157e308, "1.7976931348623157e+308"},
        {INFINITY, "inf"},
        {-INFINITY, "-inf"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[DOUBLE_TEXT_SIZE_MAX];
        double number = 77;
        assert_int_equal(number_format_double(cases[i].number, text), strlen(cases[i].text));
        assert_string_equal(text, cases[i].text);
        assert_true(number_parse_double(slice_of_string(text), &number));
        assert_true(number == cases[i].number);
    }
}

/* The texts are replies of redis-server 8.8.0. */
static void the_shortest_text_of_a_double_has_the_notation_of_redis_8(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "0",
        "3",
        "0.1",
        "-1.5",
        "0.30000000000000004",
        "0.000001",
        "1e-7",
        "0.001234567",
        "1.234567e-4",
        "1234.1234567",
        "1.23451234567e+4",
        "1000000000000000000",
        "4611686018427387904",
        "9223372036854776000",
        "1e+19",
        "1.5e+300",
        "5e-324",
        "-1.7976931348623157e+308",
        "inf",
        "-inf",
    };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        char text[DOUBLE_TEXT_SIZE_MAX];
        double number = 77;
        assert_true(number_parse_double_loosely(slice_of_string(texts[i]), &number));
        assert_int_equal(number_format_shortest(number, text), strlen(texts[i]));
        assert_string_equal(text, texts[i]);
    }
}

static void only_the_loose_parser_takes_blanks_and_what_is_out_of_range(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        double number;
    } cases[] = {{"", 0}, {" 2", 2}, {"1e999", INFINITY}, {"-1e999", -INFINITY}, {"1e-999", 0}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        double number = 77;
        assert_false(number_parse_double(slice_of_string(cases[i].text), &number));
        assert_true(number == 77);
        assert_true(number_parse_double_loosely(slice_of_string(cases[i].text), &number));
        assert_true(number == cases[i].number);
    }
    static const char *const wrong[] = {"nan", "-nan", "2 ", "1,5", "x", "(1", "--1"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        double number = 77;
        assert_false(number_parse_double(slice_of_string(wrong[i]), &number));
        assert_false(number_parse_double_loosely(slice_of_string(wrong[i]), &number));
        assert_true(number == 77);
    }
}

static void a_weight_has_all_digits_of_a_double(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        double number;
    } cases[] = {
        {"", 0},
        {" 1.5", 1.5},
        {"-inf", -INFINITY},
        {"2.2250738585072013e-308", 2.2250738585072014e-308}, /* rounded up to the smallest one */
        {"0x0.8p-1022", 0x0.8p-1022},
    };
    static const char *const wrong[] = {"1x", "1 ", "nan", "1e400", "1e-400", "2e-310"};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        double number = 77;
        print_message("%s\n", cases[i].text);
        assert_true(number_parse_weight(cases[i].text, &number));
        assert_true(number == cases[i].number);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        double number = 77;
        print_message("%s\n", wrong[i]);
        assert_false(number_parse_weight(wrong[i], &number));
    }
}

static void check_fixed(double value, int digits)
{
    char expected[FIXED_TEXT_SIZE_MAX];
    char text[FIXED_TEXT_SIZE_MAX];
    const int size = snprintf(expected, sizeof expected, "%.*f", digits, value);
    assert_int_equal(number_format_fixed(value, digits, text), size);
    assert_string_equal(text, expected);
}

static void fixed_point_text_is_rounded_as_by_printf(void **state)
{
    (void)state;
    for (int i = -100; i < 20000; i++) {
        const double tie = ((double)i * i * i + 0.5) / 10000;
        check_fixed(tie, 4);
        check_fixed(tie * (1 - 3e-16), 4);
        check_fixed(tie + 2e-7, 4);
        check_fixed(i / 20001.0, (i + 100) % 16);
    }
    check_fixed(-0.0, 4);
    check_fixed(1e300, 4);
}

static void short_decimals_are_parsed_as_by_strtod(void **)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < 100000; i++) {
        char text[32] = {0};
        const size_t sign = prng_between(&prng, 0, 1);
        const size_t size = sign + prng_between(&prng, 2, 22);
        for (size_t at = 0; at < size; at++) {
            text[at] = at < sign ? '-' : (char)prng_between(&prng, '0', i % 7 == 0 ? '0' : '9');
        }
        text[prng_between(&prng, sign, size + 1)] = '.';
        const double wanted = strtod(text, NULL);
        double value;
        assert_true(number_parse_double(slice_of_string(text), &value));
        assert_memory_equal(&value, &wanted, sizeof value);
        assert_true(number_parse_weight(text, &value));
        assert_memory_equal(&value, &wanted, sizeof value);
    }
    for (const char *const *text = (const char *const[]){"-", ".", "-.", "1.2.3", "--1", NULL};
         *text != NULL; text++) {
        assert_false(number_parse_double(slice_of_string(*text), &(double){0}));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_duration_is_a_number_with_a_unit),
        cmocka_unit_test(anything_else_is_no_duration),
        cmocka_unit_test(sizes_are_read_in_all_usual_spellings),
        cmocka_unit_test(only_the_bytes_of_the_slice_count),
        cmocka_unit_test(a_double_is_written_so_that_parsing_returns_it),
        cmocka_unit_test(the_shortest_text_of_a_double_has_the_notation_of_redis_8),
        cmocka_unit_test(only_the_loose_parser_takes_blanks_and_what_is_out_of_range),
        cmocka_unit_test(fixed_point_text_is_rounded_as_by_printf),
        cmocka_unit_test(a_weight_has_all_digits_of_a_double),
        cmocka_unit_test(short_decimals_are_parsed_as_by_strtod),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
