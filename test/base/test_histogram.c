/* Histograms: base/histogram.c. */
#include "base/histogram.h"
#include "base/memory.h"
#include "base/prng.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static int compare_numbers(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a;
    uint64_t right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

static void check_percentiles(uint32_t step_bits)
{
    enum { COUNT = 20001 };
    uint64_t seed = 4711;
    print_message("# seed %llu\n", (unsigned long long)seed);
    struct prng prng;
    prng_init(&prng, seed);
    struct histogram *histogram = histogram_new(step_bits);
    uint64_t *values = memory_new(COUNT, sizeof *values);
    for (size_t i = 0; i < COUNT; i++) {
        values[i] = prng_next(&prng) >> prng_between(&prng, 24, 63);
        histogram_add(histogram, values[i]);
    }
    qsort(values, COUNT, sizeof *values, compare_numbers);
    for (uint32_t per_mille = 0; per_mille <= 1000; per_mille++) {
        size_t rank = (COUNT * (size_t)per_mille + 999) / 1000;
        uint64_t exact = values[rank == 0 ? 0 : rank - 1];
        uint64_t found = histogram_percentile(histogram, per_mille);
        assert_true(found >= exact);
        assert_true(found - exact <= exact >> step_bits);
    }
    assert_int_equal(histogram_percentile(histogram, 1000), values[COUNT - 1]);
    free(values);
    free(histogram);
}

static void percentiles_are_as_precise_as_the_steps(void **state)
{
    (void)state;
    check_percentiles(HISTOGRAM_COARSE);
    check_percentiles(HISTOGRAM_FINE);
}

static void histogram_has_the_exact_mean_and_maximum(void **state)
{
    (void)state;
    struct histogram *histogram = histogram_new(HISTOGRAM_FINE);
    assert_int_equal(histogram_percentile(histogram, 500), 0);
    assert_true(histogram_mean(histogram) == 0);
    histogram_add(histogram, 1);
    histogram_add(histogram, 1000003);
    assert_true(histogram_mean(histogram) == 500002);
    assert_int_equal(histogram->max, 1000003);
    assert_int_equal(histogram_percentile(histogram, 999), 1000003);
    assert_int_equal(histogram_percentile(histogram, 500), 1);
    free(histogram);
}

static void values_above_the_range_go_into_the_last_bucket(void **state)
{
    (void)state;
    struct histogram *histogram = histogram_new(HISTOGRAM_FINE);
    histogram_add(histogram, UINT64_MAX / 2);
    histogram_add(histogram, 5);
    assert_int_equal(histogram_percentile(histogram, 500), 5);
    assert_int_equal(histogram_percentile(histogram, 1000), UINT64_MAX / 2);
    free(histogram);
}

static void the_buckets_with_values_are_listed(void **state)
{
    (void)state;
    struct histogram *histogram = histogram_new(HISTOGRAM_COARSE);
    size_t position = 0;
    uint64_t end;
    uint64_t count;
    assert_false(histogram_next(histogram, &position, &end, &count));
    histogram_add_several(histogram, 3, 2);
    histogram_add(histogram, 1000);
    position = 0;
    assert_true(histogram_next(histogram, &position, &end, &count));
    assert_int_equal(end, 3);
    assert_int_equal(count, 2);
    assert_true(histogram_next(histogram, &position, &end, &count));
    assert_true(end >= 1000 && end < 1000 + 1000 / 16);
    assert_int_equal(count, 1);
    assert_false(histogram_next(histogram, &position, &end, &count));
    free(histogram);
}

static void values_below_a_power_of_two_are_counted_exactly(void **state)
{
    (void)state;
    struct histogram *histogram = histogram_new(HISTOGRAM_COARSE);
    for (uint64_t value = 0; value < 5000; value++) {
        histogram_add(histogram, value);
    }
    for (uint32_t bits = 0; bits < HISTOGRAM_BITS; bits++) {
        uint64_t end = (uint64_t)1 << bits;
        assert_int_equal(histogram_count_below(histogram, bits), end < 5000 ? end : 5000);
    }
    free(histogram);
}

static void a_cleared_histogram_is_empty(void **state)
{
    (void)state;
    struct histogram *histogram = histogram_new(HISTOGRAM_COARSE);
    histogram_add(histogram, 1000);
    histogram_add(histogram, UINT64_MAX);
    histogram_clear(histogram);
    assert_int_equal(histogram_percentile(histogram, 1000), 0);
    histogram_add(histogram, 3);
    assert_int_equal(histogram_percentile(histogram, 1000), 3);
    assert_int_equal(histogram_count_below(histogram, HISTOGRAM_BITS - 1), 1);
    free(histogram);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(percentiles_are_as_precise_as_the_steps),
        cmocka_unit_test(histogram_has_the_exact_mean_and_maximum),
        cmocka_unit_test(values_above_the_range_go_into_the_last_bucket),
        cmocka_unit_test(the_buckets_with_values_are_listed),
        cmocka_unit_test(values_below_a_power_of_two_are_counted_exactly),
        cmocka_unit_test(a_cleared_histogram_is_empty),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
