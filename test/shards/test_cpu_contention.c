/* When a server considers itself short of CPU. */
#include "shards/cpu_contention.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

/* Lets a second pass, in which the thread runs and waits for these times. */
static bool after_second(struct cpu_contention *contention, uint64_t ran_ms, uint64_t waited_ms)
{
    const struct io_scheduling sample = {contention->sample.ran_us + 1000 * ran_ms,
                                         contention->sample.waited_us + 1000 * waited_ms};
    return cpu_contention_sample(contention, contention->sampled_us + 1000000, sample);
}

static void only_the_last_period_counts(void **state)
{
    (void)state;
    struct cpu_contention contention = {0};
    assert_false(after_second(&contention, 950, 20));
    assert_true(after_second(&contention, 300, 400));
    assert_false(after_second(&contention, 300, 20));
}

static void an_idle_server_on_a_busy_machine_is_not_short_of_cpu(void **state)
{
    (void)state;
    struct cpu_contention contention = {0};
    assert_false(after_second(&contention, 2, 30));
}

static void counters_that_are_missing_or_fall_show_no_contention(void **state)
{
    (void)state;
    struct cpu_contention contention = {0};
    assert_false(after_second(&contention, 0, 0));
    assert_true(after_second(&contention, 300, 400));
    assert_false(cpu_contention_sample(&contention, 3000000, (struct io_scheduling){10, 10}));
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        cmocka_unit_test(only_the_last_period_counts),
        cmocka_unit_test(an_idle_server_on_a_busy_machine_is_not_short_of_cpu),
        cmocka_unit_test(counters_that_are_missing_or_fall_show_no_contention),
    };
    return cmocka_run_group_tests_name("cpu_contention", cases, NULL, NULL);
}
