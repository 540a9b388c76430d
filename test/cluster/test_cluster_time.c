/* The cluster time of whole servers. test/cluster/test_node_clock.c covers the arithmetic. */
#include "cluster/cluster_clock.h"
#include "cluster/health/alarm.h"
#include "server_cluster.h"

enum { HOUR_MS = 3600 * 1000 };

/* Lets time pass while no server runs. */
static void stall(struct cluster *cluster, uint64_t duration_us)
{
    const uint64_t until_us = sim_world_now(cluster->world) + duration_us;
    for (size_t i = 0; i < SERVERS; i++) {
        sim_host_pause(cluster->hosts[i], until_us + 1);
    }
    assert_null(sim_world_step(cluster->world, until_us));
}

static bool leader_knows_a_clock_that_is_ahead(struct cluster *cluster)
{
    const struct clock_sample *samples = cluster->chosen->clock->samples;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        if (samples[i].wall_us > sim_world_wall_us(cluster->world) + SECOND_US) {
            return true;
        }
    }
    return false;
}

/* With one clock ahead, the leader's own clock decides, as it does on a single server. */
static void a_stall_in_the_middle_of_a_turn_does_not_count_twice(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_init(&cluster);
    run_until(&cluster, has_leader);
    const size_t leader = leader_of(&cluster);
    cluster.chosen = cluster.nodes[leader];
    sim_clock_jump(cluster.hosts[(leader + 1) % SERVERS], HOUR_MS);
    run_until(&cluster, leader_knows_a_clock_that_is_ahead);

    stall(&cluster, 1000);
    assert_int_equal(io_run(cluster.ios[leader], 0), 0);
    stall(&cluster, (uint64_t)10 * SECOND_US);
    (void)cluster_clock_now_ms(cluster.chosen);

    assert_int_equal(io_run(cluster.ios[leader], 0), 0);
    const uint64_t wall_ms = io_wall_ms(cluster.ios[leader]);
    assert_in_range(cluster_clock_now_ms(cluster.chosen), wall_ms - 20, wall_ms);
    cluster_done(&cluster);
}

static bool leader_has_warned(struct cluster *cluster)
{
    return cluster->chosen->alarms->clock.is_logged;
}

static bool leader_has_looked_again(struct cluster *cluster)
{
    return cluster->chosen->alarms->look_ms > (uint64_t)cluster->status;
}

static void run_for_seconds(struct cluster *cluster, int seconds)
{
    cluster->status = (int)cluster->chosen->alarms->look_ms + 1000 * seconds;
    run_until(cluster, leader_has_looked_again);
}

/* Sets the first `count` clocks an hour ahead for a while, and corrects them. */
static void jump_and_return(struct cluster *cluster, size_t count)
{
    for (int64_t sign = 1; sign >= -1; sign -= 2) {
        for (size_t i = 0; i < count; i++) {
            sim_clock_jump(cluster->hosts[i], sign * HOUR_MS);
        }
        run_for_seconds(cluster, 3);
    }
}

static void the_leader_warns_only_after_a_majority_of_the_clocks_was_ahead(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_init(&cluster);
    run_until(&cluster, has_leader);
    cluster.chosen = cluster.nodes[leader_of(&cluster)];
    jump_and_return(&cluster, 1);
    assert_false(leader_has_warned(&cluster));

    jump_and_return(&cluster, 2);
    assert_true(leader_has_warned(&cluster));
    assert_int_equal(cluster_clock_recovery_ms(cluster.chosen->clock) / HOUR_MS, 26);
    cluster_done(&cluster);
}

static bool has_logged_again(struct cluster *cluster)
{
    return kvapp_node_applied_index(cluster->chosen) > (uint64_t)cluster->status;
}

static void an_idle_leader_logs_one_entry_each_day(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_init(&cluster);
    run_until(&cluster, is_founded);
    cluster.chosen = cluster.nodes[leader_of(&cluster)];
    run_for_seconds(&cluster, 3);
    const uint64_t index = kvapp_node_applied_index(cluster.chosen);
    for (size_t i = 0; i < SERVERS; i++) {
        sim_clock_jump(cluster.hosts[i], 24 * HOUR_MS);
    }
    cluster.status = (int)index;
    run_until(&cluster, has_logged_again);
    run_for_seconds(&cluster, 3);
    assert_int_equal(kvapp_node_applied_index(cluster.chosen), index + 1);
    cluster_done(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stall_in_the_middle_of_a_turn_does_not_count_twice),
        cmocka_unit_test(the_leader_warns_only_after_a_majority_of_the_clocks_was_ahead),
        cmocka_unit_test(an_idle_leader_logs_one_entry_each_day),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
