/* The steps of cluster/founding.h, while servers restart or are cut off. `kvapp sim --accidents`
 * adds lost disks. */
#include "cluster/founding.h"
#include "cluster/interface/submit.h"
#include "server_cluster.h"

static void restart(struct cluster *cluster, size_t server, enum kvapp_founding founding)
{
    char error[256];
    struct kvapp_node_options options;
    kvapp_node_options_init(&options);
    options.node_id = server + 1;
    options.cluster = "10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000";
    options.data_dir = "/data";
    options.founding = founding;
    sim_host_crash(cluster->hosts[server], SIM_CRASH_KILL);
    kvapp_node_free(cluster->nodes[server]);
    io_free(cluster->ios[server]);
    sim_host_boot(cluster->hosts[server], &cluster->ios[server]);
    assert_int_equal(
        node_new_on(cluster->ios[server], &options, error, sizeof error, &cluster->nodes[server]),
        0);
}

static void restart_all(struct cluster *cluster, enum kvapp_founding founding)
{
    for (size_t i = 0; i < SERVERS; i++) {
        restart(cluster, i, founding);
    }
}

static void run_for_a_while(struct cluster *cluster)
{
    const uint64_t until_us = sim_world_now(cluster->world) + 10 * (uint64_t)SECOND_US;
    for (const struct sim_host *host; (host = sim_world_step(cluster->world, until_us)) != NULL;) {
        struct kvapp_node *node = cluster->nodes[sim_host_number(host)];
        assert_int_equal(kvapp_node_step(node, 0), 0);
        if (node->shared.more_work) {
            sim_host_wake(cluster->hosts[sim_host_number(host)]);
        }
    }
}

static struct found_response permit(struct cluster *cluster, size_t server, uint64_t cluster_id)
{
    sim_host_wake(cluster->hosts[server]);
    return submit_found(cluster->nodes[server], cluster_id, NULL);
}

static void permit_all(struct cluster *cluster, uint64_t cluster_id)
{
    for (size_t i = 0; i < SERVERS; i++) {
        (void)permit(cluster, i, cluster_id);
    }
    run_for_a_while(cluster);
}

static bool has_first_leader(struct cluster *cluster)
{
    bool leads = false;
    for (size_t i = 0; i < SERVERS; i++) {
        leads = leads || kvapp_node_role(cluster->nodes[i]) == RAFT_LEADER;
    }
    return leads;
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

/* A follower is cut off between its vote and the first membership. Returns that server. */
static size_t begin_without_a_follower(struct cluster *cluster)
{
    cluster_init(cluster);
    run_until(cluster, has_first_leader);
    const size_t follower = kvapp_node_role(cluster->nodes[0]) == RAFT_LEADER;
    set_isolated(cluster, follower, true);
    run_for_a_while(cluster);
    return follower;
}

static void writes_wait_until_every_voter_has_stored_the_members(void **state)
{
    struct cluster cluster;
    (void)state;
    const size_t follower = begin_without_a_follower(&cluster);
    const struct kvapp_node *leader = cluster.nodes[leader_of(&cluster)];
    assert_int_equal(leader->level.used, LEVEL_NEWEST);
    assert_int_equal(founding_awaited_voter(leader), follower + 1);
    assert_true(founding_is_due(leader));
    set_isolated(&cluster, follower, false);
    run_until(&cluster, all_store_the_redis_version);
    assert_false(founding_is_due(cluster.nodes[leader_of(&cluster)]));
    cluster_done(&cluster);
}

static void a_later_leader_logs_the_redis_version_if_the_first_has_not(void **state)
{
    struct cluster cluster;
    (void)state;
    const size_t follower = begin_without_a_follower(&cluster);
    assert_true(view_is_redis_8(cluster.nodes[leader_of(&cluster)]));
    restart_all(&cluster, KVAPP_FOUNDING_MANUAL);
    set_isolated(&cluster, follower, false);
    run_until(&cluster, all_store_the_redis_version);
    assert_true(view_is_redis_8(cluster.nodes[0]));
    cluster_done(&cluster);
}

static void a_cluster_gets_its_level_although_all_restart_after_the_first_election(void **state)
{
    struct cluster cluster;
    (void)state;
    cluster_init(&cluster);
    run_until(&cluster, has_first_leader);
    restart_all(&cluster, KVAPP_FOUNDING_AUTOMATIC);
    run_until(&cluster, all_store_the_redis_version);
    assert_true(is_founded(&cluster));
    cluster_done(&cluster);
}

static void manual_founding_needs_the_permission_of_every_server(void **state)
{
    struct cluster cluster;
    (void)state;
    cluster_init(&cluster);
    restart_all(&cluster, KVAPP_FOUNDING_MANUAL);
    (void)permit(&cluster, 0, 0);
    (void)permit(&cluster, 1, 0);
    assert_int_equal(submit_found(cluster.nodes[2], 0, "a wrong login").state, FOUND_REFUSED);
    run_for_a_while(&cluster);
    assert_int_equal(permit(&cluster, 0, 0).state, FOUND_EMPTY);
    assert_non_null(
        strstr(view_waiting(cluster.nodes[0]), "10.0.0.3:7000 has no data either (and waits"));
    (void)permit(&cluster, 2, 0);
    run_for_a_while(&cluster);
    assert_int_equal(permit(&cluster, 0, 0).state, FOUND_PREPARED);
    cluster_done(&cluster);
}

static void nobody_votes_until_a_client_has_named_the_new_cluster(void **state)
{
    struct cluster cluster;
    (void)state;
    cluster_init(&cluster);
    restart_all(&cluster, KVAPP_FOUNDING_MANUAL);
    permit_all(&cluster, 0);
    const uint64_t id = permit(&cluster, 2, 0).cluster_id;
    permit_all(&cluster, id + 1);
    assert_false(has_first_leader(&cluster));
    restart_all(&cluster, KVAPP_FOUNDING_MANUAL);
    permit_all(&cluster, id);
    assert_true(is_founded(&cluster));
    assert_int_equal(cluster.nodes[0]->cluster_id, id);
    assert_int_equal(permit(&cluster, 0, 0).state, FOUND_DONE);
    cluster_done(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(writes_wait_until_every_voter_has_stored_the_members),
        cmocka_unit_test(a_later_leader_logs_the_redis_version_if_the_first_has_not),
        cmocka_unit_test(a_cluster_gets_its_level_although_all_restart_after_the_first_election),
        cmocka_unit_test(manual_founding_needs_the_permission_of_every_server),
        cmocka_unit_test(nobody_votes_until_a_client_has_named_the_new_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
