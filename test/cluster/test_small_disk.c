/* How a server reads its free disk space while a snapshot is unfinished. */
#include "server_cluster.h"

#include "cluster/disk/disk_full.h"
#include "cluster/disk/small_disk.h"
#include "cluster/snapshots/snapshots.h"
#include "store/commands/call.h"

enum { MIB = 1024 * 1024 };

static uint64_t free_size;
static uint64_t end_us;

static bool read_free_size(const struct kvapp_node *node, uint64_t *ret_free)
{
    (void)node;
    *ret_free = free_size;
    return true;
}

static bool is_time_up(struct cluster *cluster)
{
    return io_now_us(cluster->ios[0]) >= end_us;
}

static void pass_seconds(struct cluster *cluster, uint64_t seconds)
{
    end_us = io_now_us(cluster->ios[0]) + seconds * SECOND_US;
    run_until(cluster, is_time_up);
}

/* Makes the next reading due, and takes it. */
static void read_now(struct kvapp_node *node, uint64_t size)
{
    free_size = size;
    node->small_disk->read_us = 0;
    small_disk_step(node);
}

static void on_proposed(struct kvapp_proposal *proposal, int status, uint64_t revision)
{
    (void)proposal;
    (void)revision;
    assert_int_equal(status, 0);
}

static struct kvapp_node *start_cache(struct cluster *cluster)
{
    cluster_init(cluster);
    run_until(cluster, is_founded);
    struct kvapp_node *leader = cluster->nodes[leader_of(cluster)];
    struct kvapp_proposal proposal = {.done = on_proposed};
    struct buf arguments = {0};
    struct buf bytes = {0};
    buf_put_sized(&arguments, slice_of_string("maxmemory-policy"));
    buf_put_sized(&arguments, slice_of_string("allkeys-lru"));
    command_encode(
        &(struct command){.operation = OPERATION_CALL,
                          .number = command_row_named(slice_of_string("kv.config"))->number,
                          .arguments = buf_slice(&arguments)},
        &bytes);
    assert_int_equal(kvapp_node_propose(leader, bytes.data, bytes.size, &proposal), 0);
    pass_seconds(cluster, 2);
    assert_true(memory_is_cache(&leader->memory));
    buf_done(&bytes);
    buf_done(&arguments);
    return leader;
}

static void freed_space_does_not_lower_the_limit_of_a_cache_during_a_snapshot(void **state)
{
    (void)state;
    struct cluster cluster;
    struct kvapp_node *node = start_cache(&cluster);
    node->small_disk->read_space = read_free_size;
    node->options.segment_size = 4 * MIB;
    node->small_disk->newest_size = 300 * MIB;
    node->disk_full->is_full = true;
    node->snapshot->has_failed = true;
    read_now(node, MIB);
    const uint64_t limit = node->small_disk->state_max;
    assert_in_range(limit, 90 * MIB, 110 * MIB);

    node->snapshot->state = SNAPSHOT_PAUSING;
    read_now(node, 8 * MIB);
    assert_in_range(node->small_disk->state_max, limit, 110 * MIB);

    /* Once that attempt has failed too, only a smaller cache can get the log truncated. */
    node->snapshot->state = SNAPSHOT_IDLE;
    read_now(node, 8 * MIB);
    assert_in_range(node->small_disk->state_max, MIB, 8 * MIB);
    cluster_done(&cluster);
}

static bool is_always_receiving(const struct kvapp_node *node)
{
    (void)node;
    return true;
}

static void a_witness_resumes_its_log_when_space_is_freed_during_a_copy(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_init(&cluster);
    struct kvapp_node *witness = cluster.nodes[2];
    witness->config.is_witness = true;
    run_until(&cluster, is_founded);
    witness->small_disk->read_space = read_free_size;
    read_now(witness, witness->options.segment_size);

    const struct node_callbacks *real = witness->shared.callbacks;
    struct node_callbacks receiving = *real;
    receiving.is_receiving_snapshot = is_always_receiving;
    witness->shared.callbacks = &receiving;
    read_now(witness, witness->options.segment_size);
    assert_true(witness->small_disk->pauses_log);
    read_now(witness, 100 * witness->options.segment_size);
    assert_false(witness->small_disk->pauses_log);
    witness->shared.callbacks = real;
    cluster_done(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(freed_space_does_not_lower_the_limit_of_a_cache_during_a_snapshot),
        cmocka_unit_test(a_witness_resumes_its_log_when_space_is_freed_during_a_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
