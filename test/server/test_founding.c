/* The feature level and the Redis version of a new cluster whose servers restart early. */
#include "server_cluster.h"

static void kill_server(struct cluster *cluster, size_t server)
{
    sim_host_crash(cluster->hosts[server], SIM_CRASH_KILL);
    kvapp_node_free(cluster->nodes[server]);
    io_free(cluster->ios[server]);
}

enum restart { PLAIN, HOLDS_LEVEL, AS_SHARD };

static void restart(struct cluster *cluster, size_t server, enum restart how)
{
    char error[256];
    struct kvapp_node_options options;
    kvapp_node_options_init(&options);
    options.node_id = server + 1;
    options.cluster = "10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000";
    options.data_dir = "/data";
    options.hold_feature_level = how == HOLDS_LEVEL;
    options.has_shard = how == AS_SHARD;
    kill_server(cluster, server);
    sim_host_boot(cluster->hosts[server], &cluster->ios[server]);
    assert_int_equal(
        node_new_on(cluster->ios[server], &options, error, sizeof error, &cluster->nodes[server]),
        0);
}

static const struct raft_membership *members(const struct cluster *cluster)
{
    return newest_members(cluster->nodes[leader_of(cluster)]);
}

static bool has_committed_membership(struct cluster *cluster)
{
    if (!has_leader(cluster)) {
        return false;
    }
    const struct core *core = &cluster->nodes[leader_of(cluster)]->core;
    const uint64_t index = raft_membership(core->raft)->index;
    return index > 0 && index <= core->commit_index;
}

static bool third_is_recorded(struct cluster *cluster)
{
    return has_committed_membership(cluster) && members(cluster)->members[2].incarnation != 0;
}

static bool has_led_for_two_heartbeats(struct cluster *cluster)
{
    if (!has_leader(cluster)) {
        return false;
    }
    const struct kvapp_node *leader = cluster->nodes[leader_of(cluster)];
    return shared_now_ms(&leader->shared) >=
           leader->core.led_since_ms + 2 * (uint64_t)leader->config.timing.heartbeat_ms;
}

/* Two servers log a membership without the third. Then all three restart. */
static void begin_with_version(struct cluster *cluster, uint32_t first_version, enum restart how)
{
    cluster_init(cluster);
    for (size_t i = 0; i < SERVERS; i++) {
        cluster->nodes[i]->level.understood = first_version;
    }
    set_isolated(cluster, 2, true);
    run_until(cluster, has_committed_membership);
    assert_false(third_is_recorded(cluster));
    for (size_t i = 0; i < SERVERS; i++) {
        restart(cluster, i, how);
    }
    set_isolated(cluster, 2, false);
}

static void begin(struct cluster *cluster, enum restart how)
{
    begin_with_version(cluster, LEVEL_NEWEST, how);
}

static void end_at_level(struct cluster *cluster, uint32_t level)
{
    run_until(cluster, third_is_recorded);
    assert_int_equal(level_of(members(cluster)), level);
    cluster_done(cluster);
}

static void a_cluster_is_still_new_after_a_restart(void **state)
{
    struct cluster cluster;
    (void)state;
    begin(&cluster, PLAIN);
    end_at_level(&cluster, LEVEL_NEWEST);
}

static void a_restart_that_holds_the_level_allows_a_rollback(void **state)
{
    struct cluster cluster;
    (void)state;
    begin(&cluster, HOLDS_LEVEL);
    end_at_level(&cluster, LEVEL_FIRST);
}

static void the_leader_waits_for_the_level_of_a_restarting_member(void **state)
{
    struct cluster cluster;
    (void)state;
    begin(&cluster, PLAIN);
    set_isolated(&cluster, 1, true);
    run_until(&cluster, has_led_for_two_heartbeats);
    set_isolated(&cluster, 1, false);
    restart(&cluster, 1, PLAIN);
    end_at_level(&cluster, LEVEL_NEWEST);
}

static void a_new_cluster_gets_its_level_although_a_member_stays_down(void **state)
{
    struct cluster cluster;
    (void)state;
    begin(&cluster, PLAIN);
    set_isolated(&cluster, 1, true);
    end_at_level(&cluster, LEVEL_NEWEST);
}

static void an_older_cluster_keeps_its_level_while_a_member_stays_down(void **state)
{
    struct cluster cluster;
    (void)state;
    begin_with_version(&cluster, LEVEL_FIRST, PLAIN);
    set_isolated(&cluster, 1, true);
    end_at_level(&cluster, LEVEL_FIRST); /* That member may run an older version. */
}

static void a_new_shard_gets_its_level_although_a_member_stays_down(void **state)
{
    struct cluster cluster;
    (void)state;
    begin(&cluster, AS_SHARD);
    set_isolated(&cluster, 1, true);
    end_at_level(&cluster, LEVEL_SHARDS);
}

static bool all_store_the_redis_version(struct cluster *cluster)
{
    bool all = true;
    for (size_t i = 0; i < SERVERS; i++) {
        const struct kv *kv = node_kv(cluster->nodes[i]);
        all = all && kv != NULL && kv_setting(kv, SETTING_REDIS_COMPATIBILITY)->is_stored;
    }
    return all;
}

static void a_later_leader_logs_the_redis_version_if_the_first_has_not(void **state)
{
    struct cluster cluster;
    (void)state;
    cluster_init(&cluster);
    set_isolated(&cluster, 2, true);
    run_until(&cluster, has_committed_membership);
    /* The leader omits the setting, as if only the membership had reached the followers. */
    struct kvapp_node *leader = cluster.nodes[leader_of(&cluster)];
    leader->founding.staged_term = raft_term(leader->core.raft);
    set_isolated(&cluster, 2, false);
    run_until(&cluster, third_is_recorded);
    assert_false(kv_setting(node_kv(leader), SETTING_REDIS_COMPATIBILITY)->is_stored);
    assert_true(view_is_redis_8(leader));
    for (size_t i = 0; i < SERVERS; i++) {
        restart(&cluster, i, PLAIN);
    }
    run_until(&cluster, all_store_the_redis_version);
    assert_true(view_is_redis_8(cluster.nodes[0]));
    cluster_done(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cluster_is_still_new_after_a_restart),
        cmocka_unit_test(a_restart_that_holds_the_level_allows_a_rollback),
        cmocka_unit_test(the_leader_waits_for_the_level_of_a_restarting_member),
        cmocka_unit_test(a_new_cluster_gets_its_level_although_a_member_stays_down),
        cmocka_unit_test(an_older_cluster_keeps_its_level_while_a_member_stays_down),
        cmocka_unit_test(a_new_shard_gets_its_level_although_a_member_stays_down),
        cmocka_unit_test(a_later_leader_logs_the_redis_version_if_the_first_has_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
