/* The numbers that a server keeps for each Redis command: redis/state/command_stats.c. */
#include "all_rows.h"
#include "redis/state/command_stats.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void each_row_has_its_own_stats(void **state)
{
    (void)state;
    struct command_stats_table table;
    command_stats_init(&table, all_rows());
    const struct command_row *row;
    for (size_t i = 0; (row = redis_row(all_rows(), i)) != NULL; i++) {
        assert_int_equal(redis_row_index(all_rows(), row), i);
        assert_ptr_equal(command_stats_of(&table, row), &table.stats[i]);
    }
    assert_ptr_equal(command_stats_of(&table, NULL), &table.stats[table.row_count]);
    command_stats_done(&table);
}

static void a_failed_request_was_executed_and_a_rejected_one_was_not(void **state)
{
    (void)state;
    struct command_stats_table table;
    command_stats_init(&table, all_rows());
    struct command_stats *stats = command_stats_of(&table, redis_row(all_rows(), 0));
    command_stats_add(stats, COMMAND_OK, 10, 1);
    command_stats_add(stats, COMMAND_OK, 20, 1);
    command_stats_add(stats, COMMAND_FAILED, 30, 1);
    command_stats_add(stats, COMMAND_REJECTED, 40, 1);
    assert_int_equal(command_stats_count(stats->executed), 3);
    assert_int_equal(stats->executed->sum, 60);
    assert_int_equal(command_stats_count(stats->failed), 1);
    assert_int_equal(command_stats_count(stats->rejected), 1);
    command_stats_clear(&table);
    assert_int_equal(command_stats_count(stats->executed), 0);
    command_stats_done(&table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_row_has_its_own_stats),
        cmocka_unit_test(a_failed_request_was_executed_and_a_rejected_one_was_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
