/* A cache on three simulated servers: when it evicts keys, and how it copes with a slow disk. */
#include "server_cluster.h"

#include "cluster/disk/small_disk.h"
#include "cluster/memory/ceiling.h"
#include "cluster/memory/eviction.h"
#include "cluster/snapshots/snapshots.h"
#include "server/defragment.h"
#include "store/commands/call.h"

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
        if (node->snapshot->state == SNAPSHOT_PAUSING) {
            io_timer_set(node->io, &node->snapshot->pause, io_now_us(node->io) + 60 * SECOND_US);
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
    assert_non_null(node->snapshot->frozen);
    assert_true(kv_key_count(cluster.chosen->machine.kv) > KEYS / 2);
    cluster_done(&cluster);
}

/* ---- in containers ---- */

enum { MIB = 1024 * 1024 };

static uint64_t container_size;
static uint64_t overhead; /* what each server uses beside its trees; no trim returns it */
static uint64_t end_us;

/* Plays the kernel of the containers. */
static bool is_time_up(struct cluster *cluster)
{
    for (size_t i = 0; i < SERVERS; i++) {
        const uint64_t used = cluster->nodes[i]->memory.trees + overhead;
        const struct io_memory_limit limit = {
            .kind = IO_MEMORY_GROUP, .size = container_size, .available = container_size - used};
        sim_memory_set(cluster->hosts[i],
                       &(struct io_memory){.used = used, .limit_count = 1, .limits = {limit}});
    }
    return io_now_us(cluster->chosen->io) >= end_us;
}

static void pass(struct cluster *cluster, uint64_t ms)
{
    end_us = io_now_us(cluster->chosen->io) + ms * 1000;
    sim_host_wake(cluster->hosts[leader_of(cluster)]);
    run_until(cluster, is_time_up);
}

/* Returns the leader of a cache with 10 MiB of keys. */
static struct kvapp_node *start_cache(struct cluster *cluster, unsigned container_mib,
                                      unsigned overhead_mib)
{
    cluster_init(cluster);
    run_until(cluster, is_founded);
    cluster->chosen = cluster->nodes[leader_of(cluster)];
    configure(cluster, "maxmemory-policy", "allkeys-lru");
    for (unsigned key = 0; key < KEYS; key++) {
        put(cluster, (uint8_t)key);
    }
    container_size = (uint64_t)container_mib * MIB;
    overhead = (uint64_t)overhead_mib * MIB;
    pass(cluster, 2000);
    return cluster->chosen;
}

static void a_write_that_is_refused_again_causes_evictions_although_there_is_room(void **state)
{
    (void)state;
    struct cluster cluster;
    struct kvapp_node *leader = start_cache(&cluster, 128, 80);
    eviction_make_room(leader, MIB);
    pass(&cluster, 100);
    assert_int_equal(kv_key_count(leader->machine.kv), KEYS);
    eviction_make_room(leader, MIB);
    pass(&cluster, 100);
    assert_in_range(kv_key_count(leader->machine.kv), KEYS / 2, KEYS - 1);
    cluster_done(&cluster);
}

static void keys_are_evicted_as_soon_as_a_trim_has_not_met_a_demand(void **state)
{
    (void)state;
    struct cluster cluster;
    struct kvapp_node *leader = start_cache(&cluster, 128, 80);
    struct memory_account *memory = &leader->memory;
    /* The next trim is due in 100 ms, and seems to promise enough. */
    memory->trimmed_us = io_clock_us(leader->io);
    memory->trim_took_us = SECOND_US / 100;
    memory->unused_min = 70 * MIB;
    assert_false(memory_demand(memory, DEMAND_OF_REQUEST, memory_request_room(memory) + MIB));
    pass(&cluster, 50);
    assert_int_equal(kv_key_count(leader->machine.kv), KEYS);
    pass(&cluster, 200);
    assert_in_range(kv_key_count(leader->machine.kv), KEYS / 2, KEYS - MIB / VALUE_SIZE);
    cluster_done(&cluster);
}

static void a_script_that_has_used_all_free_memory_gets_evictions_if_they_can_help(void **state)
{
    (void)state;
    struct cluster cluster;
    struct memory_account *memory = &start_cache(&cluster, 48, 30)->memory;
    struct fork_memory script = memory_of_new_fork(memory);
    memory->free -= script.room;
    script.missing = 64 * MIB;
    assert_false(memory_evicts_for_script(memory, &script));
    script.missing = MIB;
    assert_true(memory_evicts_for_script(memory, &script));
    cluster_done(&cluster);
}

static void a_script_gets_evictions_if_only_another_member_lacks_memory(void **state)
{
    (void)state;
    struct cluster cluster;
    struct memory_account *memory = &start_cache(&cluster, 48, 30)->memory;
    const uint64_t count = kv_key_count(cluster.chosen->machine.kv);
    memory->reclaimable = 0; /* This server's own demand would gain nothing. */
    memory->members.system_free = memory_critical_line(memory) + 2 * MIB;
    const struct fork_memory script = memory_of_new_fork(memory);
    assert_true(memory_evicts_for_script(memory, &script));
    pass(&cluster, 200);
    assert_in_range(kv_key_count(cluster.chosen->machine.kv), count / 2, count - MIB / VALUE_SIZE);
    cluster_done(&cluster);
}

static void no_demand_or_retry_evicts_more_than_the_share(void **state)
{
    (void)state;
    struct cluster cluster;
    struct kvapp_node *leader = start_cache(&cluster, 48, 30);
    const uint64_t count = kv_key_count(leader->machine.kv);
    for (unsigned i = 0; i < 20; i++) {
        assert_false(memory_demand(&leader->memory, DEMAND_OF_READ, 64 * MIB));
        eviction_make_room(leader, 64 * MIB);
        pass(&cluster, 200);
    }
    assert_in_range(kv_key_count(leader->machine.kv), count * 6 / 10, count * 7 / 10);
    cluster_done(&cluster);
}

static void the_end_of_one_wait_leaves_the_demand_of_another_owner(void **state)
{
    (void)state;
    struct cluster cluster;
    struct kvapp_node *leader = start_cache(&cluster, 48, 30);
    struct memory_account *memory = &leader->memory;
    const uint64_t needed = memory_request_room(memory) + MIB;
    assert_false(memory_demand(memory, DEMAND_OF_SCRIPT, needed));
    memory_end_wait(memory, DEMAND_OF_READ);
    pass(&cluster, 500);
    assert_true(memory_request_room(memory) >= needed);
    cluster_done(&cluster);
}

static void a_compaction_stays_within_maxmemory(void **state)
{
    (void)state;
    struct cluster cluster;
    struct kvapp_node *leader = start_cache(&cluster, 128, 20);
    leader->memory.needs_compaction = true;
    defragment_step(leader);
    assert_in_range(leader->memory.slabs.room, 40 * MIB, 50 * MIB);
    configure(&cluster, "maxmemory", "40mb");
    pass(&cluster, 2000);
    leader->memory.needs_compaction = true;
    defragment_step(leader);
    assert_in_range(leader->memory.slabs.room, MIB, 5 * MIB);
    cluster_done(&cluster);
}

/* Returns the pressure while clients hold 20 MiB. */
static enum memory_pressure pressure_with(struct memory_account *memory, unsigned free_mib)
{
    memory->clients.buffers = 20 * MIB;
    memory->system.limits[0].available = (uint64_t)free_mib * MIB;
    memory_judge_pressure(memory);
    return memory->pressure;
}

static void memory_is_critical_sooner_while_writes_have_large_replies(void **state)
{
    (void)state;
    struct cluster cluster;
    struct memory_account *memory = &start_cache(&cluster, 128, 20)->memory;
    assert_int_equal(pressure_with(memory, 16), PRESSURE_SHORT);
    memory_note_large_reply(memory, 3 * MIB);
    memory_note_large_reply(memory, 100 * 1000);
    assert_int_equal(pressure_with(memory, 16), PRESSURE_CRITICAL);
    assert_int_equal(pressure_with(memory, 22), PRESSURE_SHORT);
    assert_int_equal(pressure_with(memory, 28), PRESSURE_NONE);
    pass(&cluster, 1100);
    assert_int_equal(pressure_with(memory, 16), PRESSURE_SHORT);
    memory_note_large_reply(memory, 100 * 1000);
    assert_int_equal(pressure_with(memory, 16), PRESSURE_SHORT);
    cluster_done(&cluster);
}

/* ---- disks ---- */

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
    cluster.nodes[slow]->small_disk->read_space = read_little_space;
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

static uint64_t disk_size;

static bool read_disk_size(const struct kvapp_node *node, uint64_t *ret_free)
{
    struct storage_stats stats;
    storage_stats(node->core.storage, &stats);
    *ret_free = disk_size - stats.segment_count * SEGMENT_SIZE;
    return true;
}

static bool is_time_up_in_snapshots(struct cluster *cluster)
{
    interfere(cluster);
    return io_now_us(cluster->chosen->io) >= end_us;
}

static void a_cache_uses_disk_space_that_is_freed_during_a_snapshot(void **state)
{
    (void)state;
    struct cluster cluster;
    struct kvapp_node *leader = start_cache(&cluster, 128, 20);
    disk_size = 3 * SEGMENT_SIZE + 3 * 6 * MIB;
    for (size_t i = 0; i < SERVERS; i++) {
        cluster.nodes[i]->small_disk->read_space = read_disk_size;
    }
    pass(&cluster, 3000);
    assert_in_range(kv_key_count(leader->machine.kv), KEYS / 4, 6 * MIB / VALUE_SIZE);
    put(&cluster, 0);
    for (size_t i = 0; i < SERVERS; i++) {
        (void)snapshot_ask(cluster.nodes[i]);
    }
    end_us = io_now_us(leader->io) + SECOND_US / 2;
    run_until(&cluster, is_time_up_in_snapshots);
    disk_size = 1024 * MIB;
    end_us += SECOND_US + SECOND_US / 4;
    run_until(&cluster, is_time_up_in_snapshots);
    assert_in_range(leader->memory.members.nearest.memory.state_max, 64 * MIB, disk_size);
    for (unsigned key = 0; key < KEYS; key++) {
        put(&cluster, (uint8_t)key);
    }
    settle(&cluster);
    assert_int_equal(kv_key_count(leader->machine.kv), KEYS);
    for (size_t i = 0; i < SERVERS; i++) {
        assert_false(snapshot_is_idle(cluster.nodes[i]->snapshot));
    }
    cluster_done(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stalled_snapshot_neither_fails_writes_nor_evicts_the_newest_key),
        cmocka_unit_test(a_write_that_is_refused_again_causes_evictions_although_there_is_room),
        cmocka_unit_test(keys_are_evicted_as_soon_as_a_trim_has_not_met_a_demand),
        cmocka_unit_test(a_script_that_has_used_all_free_memory_gets_evictions_if_they_can_help),
        cmocka_unit_test(a_script_gets_evictions_if_only_another_member_lacks_memory),
        cmocka_unit_test(no_demand_or_retry_evicts_more_than_the_share),
        cmocka_unit_test(the_end_of_one_wait_leaves_the_demand_of_another_owner),
        cmocka_unit_test(a_compaction_stays_within_maxmemory),
        cmocka_unit_test(memory_is_critical_sooner_while_writes_have_large_replies),
        cmocka_unit_test(a_slow_follower_leaves_disk_space_for_its_next_snapshot),
        cmocka_unit_test(a_cache_uses_disk_space_that_is_freed_during_a_snapshot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
