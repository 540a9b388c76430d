/* The cluster time that follows from the wall clocks of the voters. */
#include "cluster/cluster_clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { SECOND_US = 1000 * 1000, FRESH_US = 2 * SECOND_US, HOUR_MS = 3600 * 1000 };

/* The beginning of each test, on the wall clock and on the monotonic clock. */
static const uint64_t WALL_MS = 1700000000000;
static const uint64_t BEGIN_US = 77 * (uint64_t)SECOND_US;

struct voters {
    struct cluster_clock clock;
    struct raft_membership membership;
    uint64_t now_us;
};

static void begin(struct voters *voters, size_t count)
{
    *voters = (struct voters){.now_us = BEGIN_US};
    cluster_clock_set(&voters->clock, BEGIN_US, 0);
    voters->membership.count = count;
    for (size_t i = 0; i < count; i++) {
        voters->membership.members[i] = (struct raft_member){.id = i + 1, .voter = true};
    }
}

static uint64_t right_ms(const struct voters *voters)
{
    return WALL_MS + (voters->now_us - BEGIN_US) / 1000;
}

/* A server reports its wall clock, which is wrong by `wrong_ms`. */
static void hear(struct voters *voters, uint64_t id, int64_t wrong_ms)
{
    cluster_clock_add_sample(&voters->clock, voters->now_us, id,
                             right_ms(voters) + (uint64_t)wrong_ms);
}

static void correct(struct voters *voters)
{
    cluster_clock_correct(&voters->clock, voters->now_us, FRESH_US, &voters->membership);
}

static int64_t ahead_ms(const struct voters *voters)
{
    uint64_t time_us = cluster_clock_time_us(&voters->clock, voters->now_us);
    return (int64_t)(time_us / 1000) - (int64_t)right_ms(voters);
}

/* Lets some seconds pass. In each one, all members report their clocks, with these errors. */
static void pass(struct voters *voters, int seconds, const int64_t *wrong_ms)
{
    for (int i = 0; i < seconds; i++) {
        voters->now_us += SECOND_US;
        for (size_t n = 0; n < voters->membership.count; n++) {
            hear(voters, voters->membership.members[n].id, wrong_ms[n]);
        }
        correct(voters);
    }
}

static void the_time_begins_once_a_majority_has_told_its_clocks(void **state)
{
    (void)state;
    struct voters voters;
    begin(&voters, 3);
    hear(&voters, 1, 0);
    correct(&voters);
    assert_int_equal(cluster_clock_time_us(&voters.clock, voters.now_us), 0);
    hear(&voters, 3, 0);
    correct(&voters);
    assert_int_equal(ahead_ms(&voters), 0);
}

static void clocks_of_a_minority_that_jump_change_nothing(void **state)
{
    (void)state;
    const int64_t jumps_ms[] = {HOUR_MS, -HOUR_MS, 1, -1, INT64_C(-1000000000000)};
    for (size_t i = 0; i < sizeof jumps_ms / sizeof jumps_ms[0]; i++) {
        for (size_t who = 0; who < 3; who++) {
            struct voters voters;
            int64_t wrong_ms[3] = {0};
            begin(&voters, 3);
            pass(&voters, 1, wrong_ms);
            wrong_ms[who] = jumps_ms[i];
            pass(&voters, 1000, wrong_ms);
            assert_int_equal(ahead_ms(&voters), 0);
        }
    }
}

static void two_wrong_clocks_of_five_change_nothing(void **state)
{
    (void)state;
    struct voters voters;
    begin(&voters, 5);
    pass(&voters, 100, (const int64_t[]){0, HOUR_MS, 0, -HOUR_MS, 0});
    assert_int_equal(ahead_ms(&voters), 0);
    pass(&voters, 100, (const int64_t[]){0, HOUR_MS, 0, 2 * HOUR_MS, 0});
    assert_int_equal(ahead_ms(&voters), 0);
    pass(&voters, 100, (const int64_t[]){0, -HOUR_MS, 0, -2 * HOUR_MS, 0});
    assert_int_equal(ahead_ms(&voters), 0);
}

static void the_time_jumps_forward_when_two_of_three_clocks_do(void **state)
{
    (void)state;
    struct voters voters;
    begin(&voters, 3);
    pass(&voters, 10, (const int64_t[]){0, 0, 0});
    pass(&voters, 1, (const int64_t[]){0, HOUR_MS, HOUR_MS + 5});
    assert_int_equal(ahead_ms(&voters), HOUR_MS);
}

static void a_time_ahead_of_a_majority_runs_slower_but_never_back(void **state)
{
    (void)state;
    struct voters voters;
    const int64_t right_ms[] = {0, 0, 0};
    begin(&voters, 3);
    pass(&voters, 10, (const int64_t[]){0, 3000, 3000});
    assert_int_equal(ahead_ms(&voters), 3000);
    for (int64_t second = 1; second <= 3000; second++) {
        pass(&voters, 1, right_ms);
        assert_in_range(ahead_ms(&voters), 3000 - second, 3001 - second);
    }
    pass(&voters, 1000, right_ms);
    assert_in_range(ahead_ms(&voters) + 1, 0, 2);
}

static void a_time_that_is_an_hour_ahead_is_right_within_two_days(void **state)
{
    (void)state;
    struct voters voters;
    begin(&voters, 1);
    pass(&voters, 1, (const int64_t[]){HOUR_MS});
    pass(&voters, 1, (const int64_t[]){0});
    const int seconds = (int)(cluster_clock_recovery_ms(&voters.clock) / 1000);
    assert_in_range(seconds, 1, 48 * 3600);
    pass(&voters, seconds + 100, (const int64_t[]){0});
    assert_in_range(ahead_ms(&voters) + 1, 0, 2);
}

static void a_jump_of_years_waits_and_a_correction_cancels_it(void **state)
{
    (void)state;
    const int64_t years_ms = INT64_C(20000) * HOUR_MS;
    struct voters voters;
    begin(&voters, 3);
    voters.clock.jump_wait_us = 600 * SECOND_US;
    pass(&voters, 1, (const int64_t[]){0, 0, 0}); /* The first jump, from 1970, does not wait. */
    for (int i = 0; i < 2; i++) {
        pass(&voters, 1, (const int64_t[]){0, 0, 0});
        pass(&voters, 590, (const int64_t[]){0, years_ms, years_ms});
        assert_int_equal(ahead_ms(&voters), 0);
    }
    pass(&voters, 20, (const int64_t[]){0, years_ms, years_ms});
    assert_int_equal(ahead_ms(&voters), years_ms);
}

static void frequent_corrections_do_not_slow_the_time_down_more(void **state)
{
    (void)state;
    struct voters voters;
    begin(&voters, 1);
    hear(&voters, 1, 10 * 1000);
    correct(&voters);
    for (int i = 0; i < SECOND_US; i += 7) {
        voters.now_us += 7;
        hear(&voters, 1, 0);
        correct(&voters);
    }
    assert_in_range(ahead_ms(&voters), 9998, 9999);
}

static void without_a_majority_nothing_is_corrected(void **state)
{
    (void)state;
    struct voters voters;
    begin(&voters, 5);
    pass(&voters, 1, (const int64_t[]){0, 0, 0, 0, 0});
    voters.now_us += FRESH_US + 1; /* All reports are too old. */
    hear(&voters, 1, HOUR_MS);
    hear(&voters, 2, HOUR_MS);
    correct(&voters);
    assert_int_equal(ahead_ms(&voters), 0);
    hear(&voters, 1, -HOUR_MS);
    hear(&voters, 2, -HOUR_MS);
    for (int i = 0; i < 100; i++) {
        voters.now_us += 10 * 1000;
        correct(&voters);
    }
    assert_int_equal(ahead_ms(&voters), 0);
    /* Three clocks are a majority. Two are an hour ahead, so the third one decides. */
    hear(&voters, 1, HOUR_MS);
    hear(&voters, 2, HOUR_MS);
    hear(&voters, 3, 20);
    correct(&voters);
    assert_int_equal(ahead_ms(&voters), 20);
}

static void four_voters_need_three_clocks(void **state)
{
    (void)state;
    struct voters voters;
    begin(&voters, 4);
    pass(&voters, 10, (const int64_t[]){0, 0, 0, 0});
    pass(&voters, 100, (const int64_t[]){0, HOUR_MS, HOUR_MS, 0});
    assert_int_equal(ahead_ms(&voters), 0);
    pass(&voters, 100, (const int64_t[]){0, -HOUR_MS, -HOUR_MS, 0});
    assert_int_equal(ahead_ms(&voters), 0);
    pass(&voters, 1, (const int64_t[]){0, HOUR_MS, HOUR_MS, HOUR_MS});
    assert_int_equal(ahead_ms(&voters), HOUR_MS);
}

static void a_single_voter_follows_its_own_clock(void **state)
{
    (void)state;
    struct voters voters;
    begin(&voters, 1);
    pass(&voters, 1, (const int64_t[]){0});
    assert_int_equal(ahead_ms(&voters), 0);
    pass(&voters, 1, (const int64_t[]){HOUR_MS});
    assert_int_equal(ahead_ms(&voters), HOUR_MS);
    pass(&voters, 1, (const int64_t[]){0});
    assert_in_range(ahead_ms(&voters), HOUR_MS - 1, HOUR_MS);
}

static void a_joint_membership_needs_a_majority_of_both_sets(void **state)
{
    (void)state;
    struct voters voters;
    begin(&voters, 6);
    voters.membership.joint = true;
    for (size_t i = 0; i < 6; i++) {
        voters.membership.members[i].voter = i >= 3;
        voters.membership.members[i].voter_old = i < 3;
    }
    pass(&voters, 1, (const int64_t[]){0, 0, 0, 0, 0, 0});
    assert_int_equal(ahead_ms(&voters), 0);
    pass(&voters, 1, (const int64_t[]){0, 0, 0, HOUR_MS, HOUR_MS, HOUR_MS});
    assert_int_equal(ahead_ms(&voters), 0);
    pass(&voters, 1, (const int64_t[]){HOUR_MS, HOUR_MS, HOUR_MS, 0, 0, 0});
    assert_int_equal(ahead_ms(&voters), 0);
    pass(&voters, 1000, (const int64_t[]){-HOUR_MS, -HOUR_MS, -HOUR_MS, 0, 0, 0});
    assert_int_equal(ahead_ms(&voters), 0);
    pass(&voters, 1, (const int64_t[]){HOUR_MS, 60, 50, 0, 70, 40});
    assert_int_equal(ahead_ms(&voters), 40);
}

static void clocks_of_learners_and_other_servers_do_not_count(void **state)
{
    (void)state;
    struct voters voters;
    begin(&voters, 5);
    voters.membership.members[3].voter = false;
    voters.membership.members[4].voter = false;
    pass(&voters, 10, (const int64_t[]){0, 0, 0, HOUR_MS, HOUR_MS});
    for (uint64_t id = 6; id < 40; id++) {
        hear(&voters, id, HOUR_MS);
        hear(&voters, 1, 0);
        hear(&voters, 2, 0);
        correct(&voters);
    }
    assert_int_equal(ahead_ms(&voters), 0);
}

static void a_follower_takes_the_leaders_time_and_runs_slower(void **state)
{
    (void)state;
    struct voters voters;
    begin(&voters, 3);
    cluster_clock_set(&voters.clock, voters.now_us, right_ms(&voters));
    assert_int_equal(ahead_ms(&voters), 0);
    voters.now_us += 1000 * (uint64_t)SECOND_US;
    cluster_clock_follow(&voters.clock, voters.now_us);
    assert_int_equal(ahead_ms(&voters), -1000);
    cluster_clock_set(&voters.clock, voters.now_us, right_ms(&voters) - 5000);
    assert_int_equal(ahead_ms(&voters), -5000);
    /* The server is elected. It continues from its time until a majority corrects it. */
    hear(&voters, 1, 0);
    correct(&voters);
    assert_int_equal(ahead_ms(&voters), -5000);
    hear(&voters, 2, 0);
    correct(&voters);
    assert_int_equal(ahead_ms(&voters), 0);
    /* The server is a follower again, so its time runs slower. */
    cluster_clock_follow(&voters.clock, voters.now_us);
    voters.now_us += 1000 * (uint64_t)SECOND_US;
    assert_int_equal(ahead_ms(&voters), -1000);
}

static void a_restarted_server_continues_from_the_newest_entry(void **state)
{
    (void)state;
    struct voters voters;
    begin(&voters, 3);
    cluster_clock_reach(&voters.clock, voters.now_us, WALL_MS - HOUR_MS);
    assert_int_equal(ahead_ms(&voters), -HOUR_MS);
    cluster_clock_reach(&voters.clock, voters.now_us, WALL_MS - 2 * HOUR_MS);
    assert_int_equal(ahead_ms(&voters), -HOUR_MS);
    pass(&voters, 1, (const int64_t[]){HOUR_MS, 0, 0});
    assert_int_equal(ahead_ms(&voters), 0);
}

static void very_late_clocks_do_not_overflow_the_time(void **state)
{
    (void)state;
    struct voters voters;
    begin(&voters, 3);
    cluster_clock_add_sample(&voters.clock, voters.now_us, 1, UINT64_MAX);
    cluster_clock_add_sample(&voters.clock, voters.now_us, 2, UINT64_MAX);
    correct(&voters);
    voters.now_us += SECOND_US;
    correct(&voters);
    const uint64_t time_us = cluster_clock_time_us(&voters.clock, voters.now_us);
    cluster_clock_set(&voters.clock, voters.now_us, UINT64_MAX);
    assert_true(cluster_clock_time_us(&voters.clock, voters.now_us) <= time_us);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_time_begins_once_a_majority_has_told_its_clocks),
        cmocka_unit_test(clocks_of_a_minority_that_jump_change_nothing),
        cmocka_unit_test(two_wrong_clocks_of_five_change_nothing),
        cmocka_unit_test(the_time_jumps_forward_when_two_of_three_clocks_do),
        cmocka_unit_test(a_time_ahead_of_a_majority_runs_slower_but_never_back),
        cmocka_unit_test(a_time_that_is_an_hour_ahead_is_right_within_two_days),
        cmocka_unit_test(a_jump_of_years_waits_and_a_correction_cancels_it),
        cmocka_unit_test(frequent_corrections_do_not_slow_the_time_down_more),
        cmocka_unit_test(without_a_majority_nothing_is_corrected),
        cmocka_unit_test(four_voters_need_three_clocks),
        cmocka_unit_test(a_single_voter_follows_its_own_clock),
        cmocka_unit_test(a_joint_membership_needs_a_majority_of_both_sets),
        cmocka_unit_test(clocks_of_learners_and_other_servers_do_not_count),
        cmocka_unit_test(a_follower_takes_the_leaders_time_and_runs_slower),
        cmocka_unit_test(a_restarted_server_continues_from_the_newest_entry),
        cmocka_unit_test(very_late_clocks_do_not_overflow_the_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
