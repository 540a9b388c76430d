/* Prometheus's text format: base/metrics_text.c. */
#include "base/bytes.h"
#include "base/metrics_text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void expect_text(struct buf *page, const char *text)
{
    buf_put_u8(page, '\0');
    assert_string_equal((const char *)page->data, text);
    buf_done(page);
}

static void a_counter_has_a_head_and_a_value(void **state)
{
    (void)state;
    struct buf page = {0};
    metric_head(&page, "puts_total", "counter", "All puts.");
    metric_value(&page, "puts_total", NULL, UINT64_MAX);
    metric_head(&page, "keys", "gauge", "Stored keys.");
    metric_value(&page, "keys", NULL, 0);
    expect_text(&page, "# HELP puts_total All puts.\n"
                       "# TYPE puts_total counter\n"
                       "puts_total 18446744073709551615\n"
                       "# HELP keys Stored keys.\n"
                       "# TYPE keys gauge\n"
                       "keys 0\n");
}

static void values_of_labels_are_escaped(void **state)
{
    (void)state;
    struct buf page = {0};
    const struct metric_label labels[] = {{"a", "x\"y\\z\n"}, {"b", ""}, {0}};
    metric_value(&page, "n", labels, 7);
    expect_text(&page, "n{a=\"x\\\"y\\\\z\\n\",b=\"\"} 7\n");
}

static void seconds_have_all_digits_of_microseconds(void **state)
{
    (void)state;
    struct buf page = {0};
    metric_seconds(&page, "n", NULL, 12000034);
    expect_text(&page, "n 12.000034\n");
}

/* Returns the value behind a text in the page. */
static double value_after(const struct buf *page, const char *text)
{
    const char *at = strstr((const char *)page->data, text);
    assert_non_null(at);
    return strtod(at + strlen(text), NULL);
}

static void buckets_have_the_values_up_to_their_bounds(void **state)
{
    (void)state;
    struct buf page = {0};
    struct histogram *histogram = histogram_new(HISTOGRAM_COARSE);
    const struct metric_label labels[] = {{"a", "b"}, {0}};
    for (uint64_t size = 1; size <= 100; size++) {
        histogram_add(histogram, size);
    }
    metric_sizes(&page, "n", NULL, histogram);
    metric_durations(&page, "t", labels, histogram);
    buf_put_u8(&page, '\0');
    assert_true(value_after(&page, "n_bucket{le=\"1\"} ") == 1);
    assert_true(value_after(&page, "n_bucket{le=\"63\"} ") == 63);
    assert_true(value_after(&page, "n_bucket{le=\"127\"} ") == 100);
    assert_true(value_after(&page, "n_bucket{le=\"+Inf\"} ") == 100);
    assert_true(value_after(&page, "n_sum ") == 5050);
    assert_true(value_after(&page, "n_count ") == 100);
    assert_true(value_after(&page, "t_bucket{a=\"b\",le=\"6.4e-05\"} ") == 63);
    assert_true(value_after(&page, "t_sum{a=\"b\"} ") == 0.00505);
    buf_done(&page);
    free(histogram);
}

static void each_bound_of_durations_is_twice_the_one_before(void **state)
{
    (void)state;
    struct buf page = {0};
    struct histogram *histogram = histogram_new(HISTOGRAM_COARSE);
    metric_durations(&page, "t", NULL, histogram);
    buf_put_u8(&page, '\0');
    size_t count = 0;
    double bound = 4e-6;
    for (const char *at = (const char *)page.data; (at = strstr(at, "le=\"")) != NULL; count++) {
        at += strlen("le=\"");
        if (at[0] != '+') {
            const double next = strtod(at, NULL);
            assert_true(next > 1.999999 * bound && next < 2.000001 * bound);
            bound = next;
        }
    }
    assert_int_equal(count, 24);
    buf_done(&page);
    free(histogram);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_counter_has_a_head_and_a_value),
        cmocka_unit_test(values_of_labels_are_escaped),
        cmocka_unit_test(seconds_have_all_digits_of_microseconds),
        cmocka_unit_test(buckets_have_the_values_up_to_their_bounds),
        cmocka_unit_test(each_bound_of_durations_is_twice_the_one_before),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
