/* A full cache on three simulated servers, one of which has trouble with its disk. */
#include "server_cluster.h"

#include "state/commands/call.h"

enum { VALUE_SIZE = 60 * 1000, KEYS = 180 /* more than fit */ };

static void on_proposed(struct kvapp_proposal *proposal, int status, uint64_t revision)
{
    (void)revision;
    *(int *)proposal->context = status;
}

/* Plays the kernel, for which a server consists of its trees, and keeps snapshots from resuming. */
static void interfere(struct cluster *cluster)
{
    for (size_t i = 0; i < SERVERS; i++) {
        struct kvapp_node *node = cluster->nodes[i];
        sim_memory_set(cluster->hosts[i], &(struct io_memory){.used = node->memory.trees});
        if (node->snapshot.state == SNAPSHOT_PAUSING) {
            io_timer_set(node->io, &node->snapshot.pause, io_now_us(node->io) + 60 * SECOND_US);
        }
    }
}

static bool has_reply(struct cluster *cluster)
{
    interfere(cluster);
    return cluster->status != 1;
}

static void execute(struct cluster *cluster, struct command command)
{
    struct kvapp_proposal proposal = {.done = on_proposed, .context = &cluster->status};
    struct buf bytes = {0};
    command_encode(&command, &bytes);
    cluster->status = 1;
    assert_int_equal(kvapp_node_propose(cluster->chosen, bytes.data, bytes.size, &proposal), 0);
    sim_host_wake(cluster->hosts[leader_of(cluster)]);
    run_until(cluster, has_reply);
    assert_int_equal(cluster->status, command.operation == OPERATION_DELETE ? KV_ERR_NOT_FOUND : 0);
    buf_done(&bytes);
}

static void configure(struct cluster *cluster, const char *name, const char *value)
{
    struct buf arguments = {0};
    buf_put_sized(&arguments, slice_of_string(name));
    buf_put_sized(&arguments, slice_of_string(value));
    execute(cluster,
            (struct command){.operation = OPERATION_CALL,
                             .number = command_row_named(slice_of_string("kv.config"))->number,
                             .arguments = buf_slice(&arguments)});
    buf_done(&arguments);
}

static void put(struct cluster *cluster, uint8_t key)
{
    static const uint8_t value[VALUE_SIZE];
    execute(cluster, (struct command){.operation = OPERATION_PUT,
                                      .key = slice_of(&key, 1),
                                      .value = slice_of(value, sizeof value)});
}

/* Deletes never wait for memory, so these give pending evictions time to be applied. */
static void settle(struct cluster *cluster)
{
    for (unsigned i = 0; i < 4; i++) {
        execute(cluster,
                (struct command){.operation = OPERATION_DELETE, .key = slice_of_string("none")});
    }
}

static bool exists(const struct cluster *cluster, uint8_t key)
{
    const struct map *map = kv_map(cluster->chosen->machine.kv);
    struct item room;
    return items_get(&map->databases[0].items, slice_of(&key, 1), &room) != NULL;
}

static void a_stalled_snapshot_neither_fails_writes_nor_evicts_the_newest_key(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_init(&cluster);
    run_until(&cluster, is_founded);
    cluster.chosen = cluster.nodes[leader_of(&cluster)];
    configure(&cluster, "maxmemory-policy", "allkeys-lru");
    configure(&cluster, "maxmemory", "10mb");
    struct kvapp_node *node = cluster.nodes[(leader_of(&cluster) + 1) % SERVERS];
    for (unsigned key = 0; key < KEYS + 40; key++) {
        if (key == KEYS) {
            assert_false(exists(&cluster, 0));
            (void)snapshot_ask(node);
        }
        put(&cluster, (uint8_t)key);
        settle(&cluster);
        assert_true(exists(&cluster, (uint8_t)key));
    }
    assert_non_null(node->snapshot.frozen);
    assert_true(kv_key_count(cluster.chosen->machine.kv) > KEYS / 2);
    cluster_done(&cluster);
}

enum { SEGMENT_SIZE = 16 * 1024 * 1024, SPARE_SIZE = 1024 * 1024 };

static bool read_little_space(const struct kvapp_node *node, uint64_t *ret_free)
{
    (void)node;
    *ret_free = 2 * SEGMENT_SIZE + SPARE_SIZE;
    return true;
}

static void a_slow_follower_leaves_disk_space_for_its_next_snapshot(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_init(&cluster);
    run_until(&cluster, is_founded);
    cluster.chosen = cluster.nodes[leader_of(&cluster)];
    const size_t slow = (leader_of(&cluster) + 1) % SERVERS;
    assert_int_equal(cluster.nodes[slow]->options.segment_size, SEGMENT_SIZE);
    cluster.nodes[slow]->small_disk.read_space = read_little_space;
    configure(&cluster, "maxmemory-policy", "allkeys-lru");
    sim_disk_stall(cluster.hosts[slow], UINT64_MAX);
    for (unsigned i = 0; i < 2 * SPARE_SIZE / VALUE_SIZE; i++) {
        put(&cluster, 0);
    }
    struct storage_stats stats;
    storage_stats(cluster.nodes[slow]->core.storage, &stats);
    assert_in_range(stats.unwritten_bytes, SPARE_SIZE / 2, SPARE_SIZE + 2 * VALUE_SIZE);
    sim_disk_stall(cluster.hosts[slow], 0);
    run_until(&cluster, all_have_applied);
    cluster_done(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stalled_snapshot_neither_fails_writes_nor_evicts_the_newest_key),
        cmocka_unit_test(a_slow_follower_leaves_disk_space_for_its_next_snapshot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
