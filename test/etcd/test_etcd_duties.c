/* What a leader does for etcd's keyspace by itself, and what it refuses. */
#include "../cluster/server_cluster.h"
#include "cluster/interface/submit.h"
#include "state/etcd_driver.h"

struct scene {
    struct cluster cluster;
    struct caller callers[SERVERS];
    int open;
    uint64_t until_us;
    int64_t revision; /* for the conditions */
};

static struct scene *scene_of(struct cluster *cluster)
{
    return CONTAINER_OF(cluster, struct scene, cluster);
}

static struct kvapp_node *leader(const struct scene *scene)
{
    return scene->cluster.nodes[leader_of(&scene->cluster)];
}

static void on_done(struct caller *caller, const struct request *request,
                    const struct result *result)
{
    struct scene *scene = (struct scene *)(uintptr_t)request->id;
    (void)caller;
    scene->open--;
    scene->cluster.status = result->reply.status;
    assert_true(result->reply.status != 0 ||
                etcd_reply_decode(result->reply.data).error == ETCD_OK);
}

static bool is_answered(struct cluster *cluster)
{
    return scene_of(cluster)->open == 0;
}

static bool is_time(struct cluster *cluster)
{
    return sim_world_now(cluster->world) >= scene_of(cluster)->until_us;
}

static void pass_ms(struct scene *scene, uint64_t ms)
{
    scene->until_us = sim_world_now(scene->cluster.world) + 1000 * ms;
    run_until(&scene->cluster, is_time);
}

/* Sends a request to the leader so many times, and returns the status of the last one. */
static int write_times(struct scene *scene, int count, enum etcd_kind kind, const char *words)
{
    struct buf request = {0};
    struct buf arguments = {0};
    struct buf bytes = {0};
    struct etcd_summary summary;
    const size_t server = leader_of(&scene->cluster);
    (void)encode_text(words, &request);
    assert_int_equal(etcd_request_check(kind, buf_slice(&request), &summary), ETCD_OK);
    const struct command command =
        etcd_call_make(etcd_call_for(kind, &summary), buf_slice(&request), 0, &arguments);
    command_encode(&command, &bytes);
    const struct request submitted = {
        .caller = &scene->callers[server], .id = (uintptr_t)scene, .size = (uint32_t)bytes.size};
    for (scene->open = 0; scene->open < count; scene->open++) {
        request_accept(&submitted);
        submit_here(&submitted, buf_slice(&bytes));
    }
    sim_host_wake(scene->cluster.hosts[server]);
    run_until(&scene->cluster, is_answered);
    buf_done(&request);
    buf_done(&arguments);
    buf_done(&bytes);
    return scene->cluster.status;
}

static int write_once(struct scene *scene, enum etcd_kind kind, const char *words)
{
    return write_times(scene, 1, kind, words);
}

static int set_up(void **state)
{
    struct scene *scene = memory_new(1, sizeof *scene);
    cluster_init(&scene->cluster);
    for (size_t i = 0; i < SERVERS; i++) {
        caller_init(&scene->callers[i], scene->cluster.nodes[i], on_done);
    }
    run_until(&scene->cluster, has_leader);
    pass_ms(scene, 1000);
    *state = scene;
    return 0;
}

static int tear_down(void **state)
{
    struct scene *scene = *state;
    cluster_done(&scene->cluster);
    free(scene);
    return 0;
}

static bool has_no_keys(struct cluster *cluster)
{
    return etcd_sizes(kv_map(leader(scene_of(cluster))->machine.kv)).keys == 0;
}

static bool all_have_swept(struct cluster *cluster)
{
    for (size_t i = 0; i < SERVERS; i++) {
        const struct map *map = kv_map(cluster->nodes[i]->machine.kv);
        if (map == NULL || !etcd_is_swept(map, scene_of(cluster)->revision)) {
            return false;
        }
    }
    return true;
}

/* Returns how many milliseconds a key with a lease of ten seconds lives. */
static uint64_t life_ms(struct scene *scene, bool loses_leader)
{
    const uint64_t begin_us = sim_world_now(scene->cluster.world);
    assert_int_equal(write_once(scene, ETCD_LEASE_GRANT, "1=10 2=1"), 0);
    assert_int_equal(write_once(scene, ETCD_PUT, "1='k' 3=1"), 0);
    pass_ms(scene, 5000);
    const size_t first = leader_of(&scene->cluster);
    set_isolated(&scene->cluster, first, loses_leader);
    pass_ms(scene, 4000);
    assert_int_equal(leader_of(&scene->cluster) != first, loses_leader);
    run_until(&scene->cluster, has_no_keys);
    return (sim_world_now(scene->cluster.world) - begin_us) / 1000;
}

static void a_lease_ends_on_time_in_an_idle_cluster(void **state)
{
    assert_in_range(life_ms(*state, false), 9999, 10100);
}

static void a_new_leader_does_not_prolong_a_lease(void **state)
{
    assert_in_range(life_ms(*state, true), 9999, 10100);
}

static void all_servers_sweep_a_long_history_and_then_the_log_rests(void **state)
{
    struct scene *scene = *state;
    assert_int_equal(write_times(scene, 3000, ETCD_PUT, "1='k'"), 0);
    assert_int_equal(write_once(scene, ETCD_COMPACT, "1=3001"), 0);
    scene->revision = 3001;
    assert_false(all_have_swept(&scene->cluster));
    run_until(&scene->cluster, all_have_swept);
    const uint64_t index = kvapp_node_applied_index(leader(scene));
    pass_ms(scene, 2000);
    assert_int_equal(kvapp_node_applied_index(leader(scene)), index);
}

static void old_history_is_compacted_only_when_it_takes_its_share_of_memory(void **state)
{
    struct scene *scene = *state;
    struct kvapp_node *node = leader(scene);
    node->options.etcd_history_ms = 5000;
    assert_int_equal(write_times(scene, 100, ETCD_PUT, "1='k'"), 0);
    pass_ms(scene, 7000);
    assert_int_equal(etcd_compacted(kv_map(node->machine.kv)), -1);
    assert_int_equal(write_times(scene, 100, ETCD_PUT, "1='k'"), 0);
    node->options.etcd_history_percent = 0;
    pass_ms(scene, 1000);
    assert_int_equal(etcd_compacted(kv_map(node->machine.kv)), 101);
}

static void full_memory_refuses_only_puts_and_grants(void **state)
{
    struct scene *scene = *state;
    assert_int_equal(write_once(scene, ETCD_LEASE_GRANT, "1=60 2=1"), 0);
    assert_int_equal(write_once(scene, ETCD_PUT, "1='k'"), 0);
    leader(scene)->options.memory_max = 1;
    pass_ms(scene, 2000);
    assert_int_equal(write_once(scene, ETCD_PUT, "1='k'"), KV_ERR_FULL);
    assert_int_equal(write_once(scene, ETCD_TXN, "3{2{1='k'}}"), KV_ERR_FULL);
    assert_int_equal(write_once(scene, ETCD_LEASE_GRANT, "1=60"), KV_ERR_FULL);
    assert_int_equal(write_once(scene, ETCD_TXN, "2{3{1='k'}}"), 0);
    assert_int_equal(write_once(scene, ETCD_DELETE_RANGE, "1='k'"), 0);
    assert_int_equal(write_once(scene, ETCD_LEASE_KEEP_ALIVE, "1=1"), 0);
    assert_int_equal(write_once(scene, ETCD_LEASE_REVOKE, "1=1"), 0);
    assert_int_equal(write_once(scene, ETCD_COMPACT, "1=3"), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_lease_ends_on_time_in_an_idle_cluster),
        TEST(a_new_leader_does_not_prolong_a_lease),
        TEST(all_servers_sweep_a_long_history_and_then_the_log_rests),
        TEST(old_history_is_compacted_only_when_it_takes_its_share_of_memory),
        TEST(full_memory_refuses_only_puts_and_grants),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
