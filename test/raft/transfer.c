/* The target of a leadership transfer, when the driver allows only some of the servers. */
#include "script.h"

#include "base/memory.h"
#include "raft/transfer.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>
#include <stdlib.h>

struct fixture {
    struct buf output;
    struct stage *stage;
};

static void command(struct fixture *fixture, const char *line)
{
    assert_true(stage_command(fixture->stage, line));
}

/* Server 1 leads five voters, which all have its log. */
static int set_up(void **state)
{
    struct fixture *fixture = memory_new(1, sizeof *fixture);
    fixture->stage = stage_new(&fixture->output);
    command(fixture, "cluster 5");
    command(fixture, "start");
    command(fixture, "elect 1");
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    stage_free(fixture->stage);
    buf_done(&fixture->output);
    free(fixture);
    return 0;
}

static uint64_t best_of(struct fixture *fixture, uint64_t first, uint64_t second)
{
    const uint64_t ids[] = {first, second};
    return transfer_best_among(cluster_server(&fixture->stage->cluster, 1)->raft, ids, 2);
}

static void the_allowed_server_with_the_longest_log_is_chosen(void **state)
{
    struct fixture *fixture = *state;
    command(fixture, "cut 1-2");
    command(fixture, "propose 1 1");
    command(fixture, "settle");
    command(fixture, "cut 1-3");
    command(fixture, "propose 1 1");
    command(fixture, "settle");
    /* Servers 4 and 5 have more entries than both. */
    assert_int_equal(best_of(fixture, 2, 3), 3);
    assert_int_equal(best_of(fixture, 3, 2), 3);
}

static void of_equal_logs_the_server_that_replied_last_is_chosen(void **state)
{
    struct fixture *fixture = *state;
    command(fixture, "crash 2");
    command(fixture, "crash 5");
    command(fixture, "run 100");
    assert_int_equal(best_of(fixture, 2, 3), 3);
    assert_int_equal(best_of(fixture, 4, 5), 4);
}

static void neither_the_leader_nor_a_server_outside_the_cluster_is_chosen(void **state)
{
    struct fixture *fixture = *state;
    assert_int_equal(best_of(fixture, 1, 9), 0);
    assert_int_equal(best_of(fixture, 1, 2), 2);
}

static void a_server_that_is_repairing_its_log_is_not_chosen(void **state)
{
    struct fixture *fixture = *state;
    command(fixture, "crash 2");
    command(fixture, "lose 2 unbounded");
    command(fixture, "restart 2");
    command(fixture, "run 200");
    const struct raft *repairing = cluster_server(&fixture->stage->cluster, 2)->raft;
    assert_int_equal(raft_last_index(repairing), 1);
    assert_int_equal(best_of(fixture, 1, 2), 0);
    assert_int_equal(best_of(fixture, 2, 3), 3);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(the_allowed_server_with_the_longest_log_is_chosen),
        CASE(of_equal_logs_the_server_that_replied_last_is_chosen),
        CASE(neither_the_leader_nor_a_server_outside_the_cluster_is_chosen),
        CASE(a_server_that_is_repairing_its_log_is_not_chosen),
    };
    return cmocka_run_group_tests_name("raft_transfer", tests, NULL, NULL);
}
