/* How a server learns the status of the other members for the web page: cluster/peers/reports.c and
 * console/dashboard/http_cluster.c. */
#include "cluster/health/health.h"
#include "cluster/interface/submit.h"
#include "cluster/known_members.h"
#include "cluster/members/leadership_transfer.h"
#include "cluster/peers/peers.h"
#include "cluster/raft_inputs/inputs.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/witness/witness.h"
#include "console/dashboard/dashboard.h"
#include "server_cluster.h"

static bool all_are_connected(struct cluster *cluster)
{
    for (size_t i = 0; i < SERVERS; i++) {
        for (uint64_t id = 1; id <= SERVERS; id++) {
            if (id != i + 1 && !member_takes_part(&cluster->nodes[i]->shared, id)) {
                return false;
            }
        }
    }
    return has_leader(cluster);
}

static bool has_reports(struct cluster *cluster)
{
    return cluster->nodes[0]->peers->reports.state == REPORTS_READY;
}

static bool has_forgotten(struct cluster *cluster)
{
    return cluster->nodes[0]->peers->reports.state == REPORTS_IDLE;
}

/* Lets the first server ask the others. Returns how long that took. */
static uint64_t collect(struct cluster *cluster)
{
    const uint64_t begun_us = sim_world_now(cluster->world);
    assert_false(reports_collect(&cluster->nodes[0]->peers->reports));
    sim_host_wake(cluster->hosts[0]);
    run_until(cluster, has_reports);
    return sim_world_now(cluster->world) - begun_us;
}

/* Whether the first server's page has this text. */
static bool page_has(struct cluster *cluster, const char *text)
{
    struct buf page = {0};
    http_cluster_write(front_of(cluster->nodes[0]), &page);
    const bool has = memmem(page.data, page.size, text, strlen(text)) != NULL;
    buf_done(&page);
    return has;
}

static void every_member_reports_and_is_forgotten_again(void **state)
{
    struct cluster cluster;
    (void)state;
    cluster_init(&cluster);
    run_until(&cluster, all_are_connected);
    assert_true(collect(&cluster) < SECOND_US);
    assert_true(page_has(&cluster, ",\"members\":[{\"id\":1,"));
    assert_true(page_has(&cluster, "},{\"id\":2,\"address\":\"10.0.0.2:7000\",\"reachable\":true,"
                                   "\"role\":"));
    assert_true(page_has(&cluster, "},{\"id\":3,\"address\":\"10.0.0.3:7000\",\"reachable\":true,"
                                   "\"role\":"));
    run_until(&cluster, has_forgotten);
    assert_int_equal(reports_of(&cluster.nodes[0]->peers->reports, 2).size, 0);
    cluster_done(&cluster);
}

static void a_member_that_does_not_answer_for_a_second_is_away(void **state)
{
    struct cluster cluster;
    (void)state;
    cluster_init(&cluster);
    run_until(&cluster, all_are_connected);
    set_isolated(&cluster, 2, true);
    const uint64_t took_us = collect(&cluster);
    /* The server's clock may stand still during its turn. */
    assert_in_range(took_us, SECOND_US * 9 / 10, SECOND_US * 11 / 10);
    assert_true(page_has(&cluster, "},{\"id\":2,\"address\":\"10.0.0.2:7000\",\"reachable\":true,"
                                   "\"role\":"));
    assert_true(page_has(&cluster, "},{\"id\":3,\"address\":\"10.0.0.3:7000\",\"reachable\":false,"
                                   "\"voter\":true}]"));
    cluster_done(&cluster);
}

/* ---- the history ---- */

static bool has_histories(struct cluster *cluster)
{
    return cluster->nodes[0]->peers->histories.state == REPORTS_READY;
}

static bool has_run_for_25_seconds(struct cluster *cluster)
{
    return view_of(cluster->nodes[0]).uptime_ms >= 25 * 1000;
}

/* Reads the first column of a server's samples, and returns their number. */
static size_t read_uptimes(struct front *front, uint64_t uptimes_ms[HISTORY_SAMPLES_MAX + 1])
{
    struct buf page = {0};
    size_t count = 0;
    history_write_own(front, &page);
    buf_put_u8(&page, 0);
    const char *at = strstr((const char *)page.data, "[[");
    while ((at = strchr(at + 1, '[')) != NULL) {
        assert_in_range(count, 0, HISTORY_SAMPLES_MAX);
        uptimes_ms[count++] = strtoull(at + 1, NULL, 10);
    }
    buf_done(&page);
    return count;
}

static void the_history_samples_regularly_and_drops_the_oldest(void **state)
{
    struct cluster cluster;
    uint64_t uptimes_ms[HISTORY_SAMPLES_MAX + 1] = {0};
    (void)state;
    cluster_init(&cluster);
    run_until(&cluster, has_run_for_25_seconds);
    struct front *front = front_of(cluster.nodes[0]);
    assert_int_equal(read_uptimes(front, uptimes_ms), 4);
    const uint64_t third_ms = uptimes_ms[2];
    assert_in_range(third_ms - uptimes_ms[1], HISTORY_PERIOD_MS, HISTORY_PERIOD_MS + 500);
    for (size_t i = 1; i < HISTORY_SAMPLES_MAX; i++) {
        history_add_sample(front);
    }
    assert_int_equal(read_uptimes(front, uptimes_ms), HISTORY_SAMPLES_MAX + 1);
    assert_int_equal(uptimes_ms[0], third_ms);
    assert_true(uptimes_ms[1] > third_ms);
    cluster_done(&cluster);
}

static void members_are_asked_for_their_history(void **state)
{
    struct cluster cluster;
    (void)state;
    cluster_init(&cluster);
    run_until(&cluster, all_are_connected);
    struct reports *histories = &cluster.nodes[0]->peers->histories;
    assert_false(reports_collect(histories));
    (void)collect(&cluster);
    run_until(&cluster, has_histories);
    assert_true(
        slice_has_prefix(reports_of(histories, 3), slice_of_string("{\"id\":3,\"columns\"")));
    assert_true(page_has(&cluster, "},{\"id\":3,\"address\""));
    cluster_done(&cluster);
}

/* ---- a witness ---- */

static bool has_problem(struct kvapp_node *node, enum health_problem problem)
{
    struct health health;
    view_health(node, HEALTH_WITH_KEYS, &health);
    return health.has[problem];
}

static bool witness_is_caught_up(struct cluster *cluster)
{
    return all_are_connected(cluster) && node_is_caught_up(cluster->nodes[2]);
}

static bool witness_has_snapshot(struct cluster *cluster)
{
    return storage_snapshot_newest(cluster->nodes[2]->core.storage) > 0;
}

static bool witness_is_intact(struct cluster *cluster)
{
    return !has_problem(cluster->nodes[2], HEALTH_WITNESS_DAMAGED);
}

static struct kvapp_node *start_with_witness(struct cluster *cluster)
{
    cluster_init(cluster);
    cluster->nodes[2]->config.is_witness = true;
    run_until(cluster, witness_is_caught_up);
    return cluster->nodes[2];
}

static void only_data_members_are_reported_as_open(void **state)
{
    struct cluster cluster;
    (void)state;
    assert_false(has_problem(start_with_witness(&cluster), HEALTH_OPEN));
    assert_true(has_problem(cluster.nodes[0], HEALTH_OPEN));
    cluster_done(&cluster);
}

static void a_damaged_snapshot_is_reported_until_it_is_replaced(void **state)
{
    struct cluster cluster;
    (void)state;
    struct kvapp_node *witness = start_with_witness(&cluster);
    (void)snapshot_ask(witness);
    run_until(&cluster, witness_has_snapshot);
    assert_true(witness_is_intact(&cluster));
    witness->witness->scrub.damaged_index = storage_snapshot_newest(witness->core.storage);
    assert_false(witness_is_intact(&cluster));
    run_until(&cluster, witness_is_intact);
    cluster_done(&cluster);
}

static void a_data_member_that_applies_late_reports_a_slow_failover(void **state)
{
    struct cluster cluster;
    (void)state;
    (void)start_with_witness(&cluster);
    struct kvapp_node *follower = cluster.nodes[leader_of(&cluster) == 0 ? 1 : 0];
    follower->commit_marks->overdue_index = node_progress(follower);
    assert_false(has_problem(follower, HEALTH_SLOW_FAILOVER));
    follower->commit_marks->overdue_index++;
    assert_true(has_problem(follower, HEALTH_SLOW_FAILOVER));
    cluster_done(&cluster);
}

static void leadership_is_not_transferred_to_a_repairing_data_member(void **state)
{
    struct cluster cluster;
    (void)state;
    (void)start_with_witness(&cluster);
    struct kvapp_node *leader = cluster.nodes[leader_of(&cluster)];
    struct raft_message response = {
        .type = RAFT_APPEND_RESPONSE,
        .from = leader->config.id == 1 ? 2 : 1,
        .to = leader->config.id,
        .term = kvapp_node_term(leader),
        .append_response = {.success = true, .lost = true},
    };
    assert_int_equal(inputs_message(leader, &response, slice_of(NULL, 0)), 0);
    assert_int_equal(leadership_transfer_to_any(leader), KV_ERR_INVALID);
    response.append_response.lost = false;
    assert_int_equal(inputs_message(leader, &response, slice_of(NULL, 0)), 0);
    assert_int_equal(leadership_transfer_to_any(leader), 0);
    assert_int_equal(raft_transfer_target(leader->core.raft), response.from);
    cluster_done(&cluster);
}

static void a_very_long_log_needs_a_copy_however_large_the_snapshot_is(void **state)
{
    const uint64_t gib = 1 << 30;
    (void)state;
    assert_int_equal(copies_request_for_log(7, 40 * gib, 1000 * gib).index, 0);
    const struct copy_request regular = copies_request_for_log(7, 40 * gib, 40 * gib);
    assert_true(regular.index == 8 && !regular.is_urgent);
    const struct copy_request capped = copies_request_for_log(7, 50 * gib, 1000 * gib);
    assert_true(capped.index == 8 && capped.is_urgent);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_member_reports_and_is_forgotten_again),
        cmocka_unit_test(a_member_that_does_not_answer_for_a_second_is_away),
        cmocka_unit_test(the_history_samples_regularly_and_drops_the_oldest),
        cmocka_unit_test(members_are_asked_for_their_history),
        cmocka_unit_test(only_data_members_are_reported_as_open),
        cmocka_unit_test(a_damaged_snapshot_is_reported_until_it_is_replaced),
        cmocka_unit_test(a_data_member_that_applies_late_reports_a_slow_failover),
        cmocka_unit_test(leadership_is_not_transferred_to_a_repairing_data_member),
        cmocka_unit_test(a_very_long_log_needs_a_copy_however_large_the_snapshot_is),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
