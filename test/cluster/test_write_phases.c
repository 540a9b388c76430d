/* How long write batches take, across changes of the leader, and what a caller learns of its own
 * write: cluster/writes/write_phases.c. Three whole servers in the simulated world. */
#include "cluster/interface/submit.h"
#include "cluster/writes/write_phases.h"
#include "server_cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { UNANSWERED = 1 };

static bool is_answered(struct cluster *cluster)
{
    return cluster->status != UNANSWERED;
}

static bool former_leads(struct cluster *cluster)
{
    return has_leader(cluster) && cluster->nodes[leader_of(cluster)] == cluster->chosen;
}

static bool another_leads(struct cluster *cluster)
{
    return has_leader(cluster) && kvapp_node_role(cluster->chosen) != RAFT_LEADER;
}

static bool former_is_up_to_date(struct cluster *cluster)
{
    return kvapp_node_applied_index(cluster->chosen) ==
           kvapp_node_last_index(cluster->nodes[leader_of(cluster)]);
}

static void on_done(struct kvapp_proposal *proposal, int status, uint64_t revision)
{
    (void)revision;
    *(int *)proposal->context = status;
}

static int put(struct cluster *cluster, size_t server)
{
    struct kvapp_proposal proposal = {.done = on_done, .context = &cluster->status};
    const struct command command = {.operation = OPERATION_PUT, .key = slice_of("k", 1)};
    struct buf bytes = {0};
    command_encode(&command, &bytes);
    cluster->status = UNANSWERED;
    assert_int_equal(kvapp_node_propose(cluster->nodes[server], bytes.data, bytes.size, &proposal),
                     0);
    sim_host_wake(cluster->hosts[server]);
    run_until(cluster, is_answered);
    buf_done(&bytes);
    return cluster->status;
}

static void expect_batches(const struct kvapp_node *node, uint64_t proposed, uint64_t applied)
{
    const struct write_phases *phases = node->write_phases;
    assert_int_equal(phases->entries->count, proposed);
    assert_int_equal(phases->durations[WRITE_PHASE_QUEUE]->count, proposed);
    assert_int_equal(phases->durations[WRITE_PHASE_REPLICATION]->count, applied);
    assert_int_equal(phases->durations[WRITE_PHASE_APPLY]->count, applied);
    assert_int_equal(phases->writes->count, applied); /* Each batch has one entry. */
    assert_true(phases->writes->sum >= phases->durations[WRITE_PHASE_REPLICATION]->sum);
}

static void a_batch_that_a_deposed_leader_proposed_is_forgotten(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_init(&cluster);
    run_until(&cluster, has_leader);
    const size_t leader = leader_of(&cluster);
    cluster.chosen = cluster.nodes[leader];
    assert_int_equal(put(&cluster, leader), 0);
    expect_batches(cluster.chosen, 1, 1);

    set_isolated(&cluster, leader, true);
    assert_int_equal(put(&cluster, leader), KV_ERR_OUTCOME_UNKNOWN);
    run_until(&cluster, another_leads);
    assert_int_equal(put(&cluster, leader_of(&cluster)), 0);
    set_isolated(&cluster, leader, false);
    run_until(&cluster, former_is_up_to_date);
    expect_batches(cluster.chosen, 2, 1);

    const size_t other = leader_of(&cluster);
    assert_int_equal(step_transfer(cluster.nodes[other], leader + 1), 0);
    sim_host_wake(cluster.hosts[other]);
    run_until(&cluster, former_leads);
    assert_int_equal(put(&cluster, leader), 0);
    expect_batches(cluster.chosen, 3, 2);
    assert_true(cluster.chosen->write_phases->durations[WRITE_PHASE_REPLICATION]->max < SECOND_US);
    cluster_done(&cluster);
}

/* ---- the steps of one write ---- */

struct asker {
    struct caller caller;
    struct timeline timeline;
    struct cluster *cluster;
};

static void on_written(struct caller *caller, const struct request *request,
                       const struct result *result)
{
    struct asker *asker = CONTAINER_OF(caller, struct asker, caller);
    request_look_up(request, io_clock_us(caller->node->io), request->timeline);
    asker->cluster->status = result->reply.status;
}

static void write_and_ask(struct asker *asker, size_t server)
{
    struct kvapp_node *node = asker->cluster->nodes[server];
    const struct command command = {.operation = OPERATION_PUT, .key = slice_of("k", 1)};
    struct buf bytes = {0};
    command_encode(&command, &bytes);
    asker->timeline.started_us = io_now_us(node->io);
    caller_init(&asker->caller, node, on_written);
    const struct request request = {
        .caller = &asker->caller,
        .timeline = &asker->timeline,
        .started_us = asker->timeline.started_us,
        .size = (uint32_t)bytes.size,
    };
    asker->cluster->status = UNANSWERED;
    request_accept(&request);
    submit_here(&request, buf_slice(&bytes));
    sim_host_wake(asker->cluster->hosts[server]);
    run_until(asker->cluster, is_answered);
    caller_done(&asker->caller);
    buf_done(&bytes);
}

static void a_caller_learns_which_servers_stored_its_write(void **state)
{
    (void)state;
    struct cluster cluster;
    cluster_init(&cluster);
    run_until(&cluster, has_leader);
    const size_t leader = leader_of(&cluster);
    const size_t absent = (leader + 1) % SERVERS;
    const uint64_t present_id = (leader + 2) % SERVERS + 1;
    assert_int_equal(put(&cluster, leader), 0);
    set_isolated(&cluster, absent, true);

    struct asker asker = {.cluster = &cluster};
    write_and_ask(&asker, leader);
    assert_int_equal(cluster.status, 0);
    unsigned seen = 0;
    uint64_t before_us = 0;
    struct step step;
    struct reader steps = reader_of(buf_slice(&asker.timeline.steps));
    while (step_next(&steps, &step)) {
        assert_int_equal(seen & 1U << step.kind, 0);
        assert_int_equal(step.server, step.kind == STEP_ACKNOWLEDGED ? present_id : leader + 1);
        assert_true(step.after_us >= before_us);
        before_us = step.after_us;
        if (step.kind == STEP_COMMITTED) {
            assert_int_equal(seen,
                             1U << STEP_PROPOSED | 1U << STEP_STORED | 1U << STEP_ACKNOWLEDGED);
        }
        seen |= 1U << step.kind;
    }
    assert_int_equal(step.kind, STEP_APPLIED);
    assert_true((seen & 1U << STEP_COMMITTED) != 0);
    buf_done(&asker.timeline.steps);
    cluster_done(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_batch_that_a_deposed_leader_proposed_is_forgotten),
        cmocka_unit_test(a_caller_learns_which_servers_stored_its_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
