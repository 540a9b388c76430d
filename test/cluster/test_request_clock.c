/* The clock by which requests expire. */
#include "cluster/disk/small_disk.h"
#include "server_cluster.h"

static uint64_t end_us;
static uint64_t newest_ms;
static uint64_t real_ms;

static bool is_time_up(struct cluster *cluster)
{
    return io_now_us(cluster->ios[1]) >= end_us;
}

static void pass_seconds(struct cluster *cluster, uint64_t seconds)
{
    end_us = io_now_us(cluster->ios[1]) + seconds * SECOND_US;
    run_until(cluster, is_time_up);
}

/* The server calls this early in a turn, before it applies entries. */
static bool read_clock(const struct kvapp_node *node, uint64_t *ret_free)
{
    const uint64_t now_ms = state_machine_request_ms(&node->machine);
    assert_true(now_ms >= newest_ms);
    newest_ms = now_ms;
    real_ms = shared_now_ms(&node->shared);
    *ret_free = UINT32_MAX;
    return true;
}

static void the_clock_stands_still_during_a_freeze_and_never_goes_back(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_init(&cluster);
    run_until(&cluster, is_founded);
    cluster.nodes[0]->small_disk->read_space = read_clock;
    pass_seconds(&cluster, 3);
    const uint64_t lag_ms = real_ms - newest_ms;
    sim_host_pause(cluster.hosts[0], UINT64_MAX);
    pass_seconds(&cluster, 20);
    sim_host_resume(cluster.hosts[0]);
    pass_seconds(&cluster, 5);
    assert_in_range(real_ms - newest_ms - lag_ms, 19000, 21000);
    cluster_done(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_clock_stands_still_during_a_freeze_and_never_goes_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
