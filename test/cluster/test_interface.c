/* Two replicated groups in one process, used only through submit, view and observe. */
#include "cluster/interface/observe.h"
#include "cluster/interface/submit.h"
#include "server_cluster.h"

enum { GROUPS = 2, UNANSWERED = 1 };

struct group {
    struct cluster cluster;
    struct caller caller;
    struct retry retry;
    bool is_retried;
    size_t seen[SERVERS]; /* the writes that each server's observer has got */
    uint64_t seen_index;  /* of the last one */
    uint64_t reply_index; /* the revision in the last reply */
    bool was_forwarded;
};

static struct group groups[GROUPS];

static void count_writes(struct kvapp_node *node, const struct applied_entry *entry)
{
    for (size_t i = 0; i < GROUPS * SERVERS; i++) {
        struct group *group = &groups[i / SERVERS];
        if (group->cluster.nodes[i % SERVERS] == node && entry->command.size > 0 &&
            entry->command.data[0] == OPERATION_PUT) {
            group->seen[i % SERVERS]++;
            group->seen_index = entry->index;
        }
    }
}

static void on_done(struct caller *caller, const struct request *request,
                    const struct result *result)
{
    struct group *group = CONTAINER_OF(caller, struct group, caller);
    group->cluster.status = result->reply.status;
    group->reply_index = result->reply.revision;
    group->was_forwarded = request->is_forwarded;
    group->is_retried = result->reply.status != 0 &&
                        retry_after(&group->retry, request, result->reply.status) == RETRY_AGAIN;
}

static bool is_answered(struct cluster *cluster)
{
    return cluster->status != UNANSWERED;
}

static bool is_recovered(struct cluster *cluster)
{
    return view_is_serving(cluster->nodes[0]);
}

static int put(struct group *group, size_t server, const char *key)
{
    struct kvapp_node *node = group->cluster.nodes[server];
    const struct command command = {.operation = OPERATION_PUT, .key = slice_of_string(key)};
    caller_init(&group->caller, node, on_done);
    retry_begin(&group->retry, node);
    group->cluster.status = UNANSWERED;
    submit_own((struct request){.caller = &group->caller}, &command);
    sim_host_wake(group->cluster.hosts[server]);
    run_until(&group->cluster, is_answered);
    caller_done(&group->caller);
    return group->cluster.status;
}

static bool has_key(struct kvapp_node *node, const char *key)
{
    struct reply reply;
    view_query(node, &(struct command){.operation = OPERATION_GET, .key = slice_of_string(key)},
               &reply);
    return reply.status == 0;
}

static int begin_groups(void **state)
{
    (void)state;
    for (size_t i = 0; i < GROUPS; i++) {
        groups[i] = (struct group){0};
        cluster_init(&groups[i].cluster);
        for (size_t server = 0; server < SERVERS; server++) {
            observe_entries(groups[i].cluster.nodes[server],
                            &(struct observer){.before_reply = count_writes});
        }
    }
    return 0;
}

static int end_groups(void **state)
{
    (void)state;
    for (size_t i = 0; i < GROUPS; i++) {
        cluster_done(&groups[i].cluster);
    }
    return 0;
}

static void each_group_applies_only_its_own_writes(void **state)
{
    static const char *const keys[GROUPS] = {"of the first", "of the second"};
    (void)state;
    for (size_t i = 0; i < GROUPS; i++) {
        run_until(&groups[i].cluster, all_have_applied);
    }
    for (size_t server = 0; server < SERVERS; server++) {
        for (size_t i = 0; i < GROUPS; i++) {
            assert_int_equal(put(&groups[i], server, keys[i]), 0);
            assert_int_equal(groups[i].was_forwarded,
                             !view_is_leader(groups[i].cluster.nodes[server]));
            assert_int_equal(groups[i].seen_index, groups[i].reply_index);
            run_until(&groups[i].cluster, all_have_applied);
        }
    }
    for (size_t i = 0; i < GROUPS; i++) {
        for (size_t server = 0; server < SERVERS; server++) {
            assert_int_equal(groups[i].seen[server], SERVERS);
            assert_true(has_key(groups[i].cluster.nodes[server], keys[i]));
            assert_false(has_key(groups[i].cluster.nodes[server], keys[1 - i]));
        }
    }
}

static void a_write_without_a_leader_is_not_logged_and_may_be_retried(void **state)
{
    struct group *group = &groups[0];
    (void)state;
    run_until(&group->cluster, is_recovered);
    assert_int_equal(view_leader(group->cluster.nodes[0]), 0);
    assert_int_equal(put(group, 0, "early"), KV_ERR_NO_LEADER);
    assert_true(group->is_retried);
    run_until(&group->cluster, all_have_applied);
    assert_int_equal(group->seen[0], 0);
    assert_int_equal(put(group, 0, "early"), 0);
}

static void only_an_idempotent_write_is_retried_after_an_unknown_outcome(void **state)
{
    struct caller caller;
    const struct request request = {.caller = &caller};
    struct retry retry = {0};
    (void)state;
    run_until(&groups[0].cluster, all_have_applied);
    caller_init(&caller, groups[0].cluster.nodes[0], on_done);
    retry_begin(&retry, caller.node);
    assert_int_equal(retry_after(&retry, &request, KV_ERR_OUTCOME_UNKNOWN), RETRY_NEVER);
    retry.is_idempotent = true;
    assert_int_equal(retry_after(&retry, &request, KV_ERR_OUTCOME_UNKNOWN), RETRY_AGAIN);
    assert_int_equal(retry_after(&retry, &request, KV_ERR_FULL), RETRY_NEVER);
    retry.deadline_ms = 0;
    assert_int_equal(retry_after(&retry, &request, KV_ERR_BUSY), RETRY_TOO_LATE);
    caller_done(&caller);
}

#define WITH_GROUPS(test) cmocka_unit_test_setup_teardown(test, begin_groups, end_groups)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_GROUPS(each_group_applies_only_its_own_writes),
        WITH_GROUPS(a_write_without_a_leader_is_not_logged_and_may_be_retried),
        WITH_GROUPS(only_an_idempotent_write_is_retried_after_an_unknown_outcome),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
