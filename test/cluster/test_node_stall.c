/* Three whole servers in the simulated world: leaders that apply nothing, are new, transfer
 * leadership, cannot read their log, execute a long command, or have no memory. */
#include "cluster/health/health.h"
#include "cluster/members/leadership_transfer.h"
#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/writes/write_queue.h"
#include "server/connections/front.h"
#include "server/server.h"
#include "sim/world/sim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum {
    SERVERS = 3,
    SECOND_US = 1000 * 1000,
    VALUE_SIZE = 8 * 1024,
    WRITES = 16000,
    LONE_WRITES = 100,
    BROKEN_OFFSET = 256 * 1024
};

struct server {
    struct sim_host *host;
    struct io *io;
    struct kvapp_node *node;
};

struct scene {
    struct sim_world *world;
    struct server servers[SERVERS];
    bool stall_reads;    /* of every server, as soon as it has recovered */
    bool drop_transfers; /* the target of a transfer does not hear the leader any more */
    bool slow_elections; /* A leader tries for 2 s to read an entry again before it gives up. */
    const struct server *unreadable; /* the only server with some entries, which it cannot read */
    unsigned handed_over;
    unsigned stepped_down;
    int put_status;  /* 1: not answered yet */
    size_t left;     /* of many writes: how many have no reply yet */
    size_t in_doubt; /* of many writes: how many were answered with an error */
};

static void log_line(void *context, enum kvapp_log_level level, const char *line)
{
    struct scene *scene = context;
    (void)level;
    scene->handed_over += strstr(line, "transfers leadership to another server") != NULL;
    scene->stepped_down += strstr(line, "was asked to step down") != NULL;
}

static void boot(struct scene *scene, size_t number)
{
    struct server *server = &scene->servers[number];
    struct kvapp_node_options options;
    kvapp_node_options_init(&options);
    options.node_id = number + 1;
    options.cluster = "10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000";
    options.data_dir = "/data";
    options.protected_mode = false; /* Otherwise health reports the missing password. */
    options.cache_size = 1; /* All but the newest entry must be read before it can be applied. */
    if (scene->slow_elections) {
        options.timing.election_min_ms = 3000;
        options.timing.election_max_ms = 4000;
    }
    options.log = log_line;
    options.log_context = scene;
    options.log_level = KVAPP_LOG_INFO;
    sim_host_boot(server->host, &server->io);
    char error[256];
    assert_int_equal(node_new_on(server->io, &options, error, sizeof error, &server->node), 0);
}

static void crash(struct server *server)
{
    sim_host_crash(server->host, SIM_CRASH_KILL);
    kvapp_node_free(server->node);
    io_free(server->io);
    server->node = NULL;
}

static struct server *leader_of(struct scene *scene)
{
    struct server *leader = NULL;
    for (size_t i = 0; i < SERVERS; i++) {
        struct server *server = &scene->servers[i];
        if (kvapp_node_role(server->node) == RAFT_LEADER &&
            (leader == NULL || kvapp_node_term(server->node) > kvapp_node_term(leader->node))) {
            leader = server;
        }
    }
    return leader;
}

static void interfere(struct scene *scene, struct server *server)
{
    if (scene->stall_reads && server->node->shared.state == NODE_SERVING &&
        kvapp_node_commit_index(server->node) == 0) {
        sim_disk_stall_reads(server->host, UINT64_MAX);
    }
    uint64_t target =
        server->node->core.raft == NULL ? 0 : raft_transfer_target(server->node->core.raft);
    if (scene->drop_transfers && target != 0) {
        sim_link_block(server->host, scene->servers[target - 1].host, true);
    }
}

typedef bool (*scene_fn)(struct scene *scene);

/* Until it is so, for at most a minute. */
static bool run_until(struct scene *scene, scene_fn is_so)
{
    uint64_t until_us = sim_world_now(scene->world) + (uint64_t)60 * SECOND_US;
    const struct sim_host *host = NULL;
    while (!is_so(scene) && (host = sim_world_step(scene->world, until_us)) != NULL) {
        struct server *server = &scene->servers[sim_host_number(host)];
        assert_int_equal(kvapp_node_step(server->node, 0), 0);
        interfere(scene, server);
        if (server->node->shared.more_work) {
            sim_host_wake(server->host);
        }
    }
    return is_so(scene);
}

/* The no-op of the first leader and the entry behind it. */
static bool all_have_applied(struct scene *scene)
{
    bool all = true;
    for (size_t i = 0; i < SERVERS; i++) {
        all = all && kvapp_node_applied_index(scene->servers[i].node) >= 2;
    }
    return all;
}

static bool all_have_applied_all(struct scene *scene)
{
    uint64_t last = 0;
    for (size_t i = 0; i < SERVERS; i++) {
        const uint64_t index = kvapp_node_last_index(scene->servers[i].node);
        last = index > last ? index : last;
    }
    bool all = true;
    for (size_t i = 0; i < SERVERS; i++) {
        all = all && kvapp_node_applied_index(scene->servers[i].node) == last;
    }
    return all;
}

static bool leader_has_committed(struct scene *scene)
{
    const struct server *leader = leader_of(scene);
    return leader != NULL && kvapp_node_commit_index(leader->node) > 0;
}

static bool leader_has_applied(struct scene *scene)
{
    const struct server *leader = leader_of(scene);
    return leader != NULL && kvapp_node_applied_index(leader->node) > 0;
}

static void on_proposed(struct kvapp_proposal *proposal, int status, uint64_t revision)
{
    (void)revision;
    *(int *)proposal->context = status;
}

static bool put_is_answered(struct scene *scene)
{
    return scene->put_status != 1;
}

static void encode_put(const char *key, struct buf *out)
{
    static const uint8_t value[VALUE_SIZE];
    const struct command command = {
        .operation = OPERATION_PUT,
        .key = slice_of_string(key),
        .value = slice_of(value, sizeof value),
    };
    command_encode(&command, out);
}

static void put_something(struct scene *scene)
{
    struct kvapp_proposal proposal = {.done = on_proposed, .context = &scene->put_status};
    struct buf bytes = {0};
    encode_put("k", &bytes);
    struct server *leader = leader_of(scene);
    scene->put_status = 1;
    assert_int_equal(kvapp_node_propose(leader->node, bytes.data, bytes.size, &proposal), 0);
    sim_host_wake(leader->host);
    assert_true(run_until(scene, put_is_answered));
    assert_int_equal(scene->put_status, 0);
    buf_done(&bytes);
}

static void begin(struct scene *scene)
{
    scene->world = sim_world_new(7);
    for (size_t i = 0; i < SERVERS; i++) {
        char address[32];
        (void)snprintf(address, sizeof address, "10.0.0.%zu", i + 1);
        scene->servers[i].host = sim_host_new(scene->world, address);
        assert_int_equal(sim_disk_make_path(scene->servers[i].host, "/data"), 0);
        boot(scene, i);
    }
    assert_true(run_until(scene, leader_has_applied));
    put_something(scene);
    assert_true(run_until(scene, all_have_applied));
}

/* The servers forget how far they had applied, so that only a leader lets them apply again. */
static void restart_all(struct scene *scene)
{
    for (size_t i = 0; i < SERVERS; i++) {
        scene->servers[i].node->quarantine->record->mark = (struct replay_mark){0};
        crash(&scene->servers[i]);
        boot(scene, i);
    }
}

/* A leader that can commit but not apply, while its followers could do both. */
static struct server *stalled_leader(struct scene *scene)
{
    begin(scene);
    assert_true(run_until(scene, all_have_applied_all));
    restart_all(scene);
    scene->stall_reads = true;
    assert_true(run_until(scene, leader_has_committed));
    scene->stall_reads = false;
    struct server *leader = leader_of(scene);
    for (size_t i = 0; i < SERVERS; i++) {
        if (&scene->servers[i] != leader) {
            sim_disk_stall(scene->servers[i].host, 0);
        }
    }
    return leader;
}

static void scene_done(struct scene *scene)
{
    for (size_t i = 0; i < SERVERS; i++) {
        crash(&scene->servers[i]);
    }
    sim_world_free(scene->world);
}

static void a_leader_that_applies_nothing_transfers_leadership(void **state)
{
    (void)state;
    struct scene scene = {.world = NULL};
    struct server *stalled = stalled_leader(&scene);
    assert_true(run_until(&scene, leader_has_applied));
    assert_ptr_not_equal(leader_of(&scene), stalled);
    assert_int_equal(kvapp_node_applied_index(stalled->node), 0);
    assert_int_equal(scene.handed_over, 1);
    assert_int_equal(scene.stepped_down, 0);
    sim_disk_stall(stalled->host, 0);
    assert_true(run_until(&scene, all_have_applied));
    scene_done(&scene);
}

static void a_leader_steps_down_when_the_transfer_fails(void **state)
{
    (void)state;
    struct scene scene = {.drop_transfers = true};
    struct server *stalled = stalled_leader(&scene);
    assert_true(run_until(&scene, leader_has_applied));
    assert_ptr_not_equal(leader_of(&scene), stalled);
    assert_int_equal(scene.handed_over, 1);
    assert_int_equal(scene.stepped_down, 1);
    scene_done(&scene);
}

static void a_member_that_lacks_entries_is_not_caught_up_with_a_new_leader(void **state)
{
    (void)state;
    struct scene scene = {.world = NULL};
    begin(&scene);
    size_t behind = leader_of(&scene) == &scene.servers[0] ? 1 : 0;
    for (size_t i = 0; i < SERVERS; i++) {
        if (i != behind) {
            sim_link_block(scene.servers[i].host, scene.servers[behind].host, true);
        }
    }
    put_something(&scene);
    restart_all(&scene);
    assert_true(run_until(&scene, leader_has_committed));
    const struct kvapp_node *leader = leader_of(&scene)->node;
    for (size_t i = 0; i < SERVERS; i++) {
        assert_int_equal(leadership_transfer_is_caught_up(leader, i + 1), i != behind);
    }
    scene_done(&scene);
}

static void on_one_answered(struct kvapp_proposal *proposal, int status, uint64_t revision)
{
    struct scene *scene = proposal->context;
    (void)revision;
    scene->left--;
    scene->in_doubt += status != 0;
}

static bool all_are_answered(struct scene *scene)
{
    return scene->left == 0;
}

static bool leader_has_committed_all(struct scene *scene)
{
    const struct kvapp_node *leader = leader_of(scene)->node;
    return kvapp_node_commit_index(leader) == kvapp_node_last_index(leader) &&
           request_queue_size(&leader->queue->writes) == 0;
}

static void a_leader_that_transfers_leadership_answers_committed_writes(void **state)
{
    (void)state;
    struct scene scene = {.left = WRITES};
    struct kvapp_proposal proposals[WRITES];
    struct buf bytes = {0};
    begin(&scene);
    struct server *leader = leader_of(&scene);
    sim_host_turn_time(leader->host, 100, 100); /* As long as to apply what a turn does. */
    command_encode(&(struct command){.operation = OPERATION_PUT, .key = slice_of("k", 1)}, &bytes);
    for (size_t i = 0; i < WRITES; i++) {
        proposals[i] = (struct kvapp_proposal){.done = on_one_answered, .context = &scene};
        assert_int_equal(kvapp_node_propose(leader->node, bytes.data, bytes.size, &proposals[i]),
                         0);
    }
    sim_host_wake(leader->host);
    assert_true(run_until(&scene, leader_has_committed_all));
    assert_true(scene.left > 0);
    assert_int_equal(step_transfer(leader->node, 0), 0);
    sim_host_wake(leader->host);
    assert_true(run_until(&scene, all_are_answered));
    assert_ptr_not_equal(leader_of(&scene), leader);
    assert_int_equal(scene.in_doubt, 0);
    buf_done(&bytes);
    scene_done(&scene);
}

/* A server that is not stopping leads, and knows that both followers have its whole log. */
static bool serving_leader_is_settled(struct scene *scene)
{
    const struct server *leader = leader_of(scene);
    bool is_so = leader != NULL && leader->node->shared.state == NODE_SERVING;
    for (uint64_t id = 1; is_so && id <= SERVERS; id++) {
        is_so = id == leader->node->config.id || raft_match_index(leader->node->core.raft, id) ==
                                                     kvapp_node_last_index(leader->node);
    }
    return is_so;
}

static void two_stopping_servers_transfer_leadership_to_the_third(void **state)
{
    (void)state;
    struct scene scene = {.world = NULL};
    begin(&scene);
    const uint64_t term = kvapp_node_term(leader_of(&scene)->node);
    /* The last follower always replies later than the two others, which are stopped. */
    const size_t slow = leader_of(&scene) == &scene.servers[2] ? 1 : 2;
    const struct sim_link link = {
        .delay_min_us = 3000, .delay_mean_us = 3000, .delay_max_us = 3000};
    sim_link_set(scene.servers[slow].host, scene.servers[(slow + 1) % SERVERS].host, &link);
    sim_link_set(scene.servers[slow].host, scene.servers[(slow + 2) % SERVERS].host, &link);
    for (int stopped = 0; stopped < 2; stopped++) {
        struct server *leader = leader_of(&scene);
        kvapp_node_stop(leader->node);
        sim_host_wake(leader->host);
        assert_true(run_until(&scene, serving_leader_is_settled));
    }
    /* The second server cannot know that the first is stopping, and may try it once. */
    assert_in_range(kvapp_node_term(leader_of(&scene)->node), term + 2, term + 3);
    scene_done(&scene);
}

static bool log_is_on_the_disk(struct scene *scene)
{
    const struct kvapp_node *node = scene->unreadable->node;
    return storage_cached_from(node->core.storage) >
           kvapp_node_commit_index(node) + LONE_WRITES / 2;
}

static bool has_recovered(struct scene *scene)
{
    return scene->unreadable->node->shared.state == NODE_SERVING;
}

static bool it_leads(struct scene *scene)
{
    return kvapp_node_role(scene->unreadable->node) == RAFT_LEADER;
}

static bool another_one_leads(struct scene *scene)
{
    const struct server *leader = leader_of(scene);
    return leader != NULL && leader != scene->unreadable &&
           kvapp_node_commit_index(leader->node) == kvapp_node_last_index(leader->node);
}

/* A server whose log has uncommitted entries that no other server has. */
static size_t write_alone(struct scene *scene)
{
    static struct kvapp_proposal proposals[LONE_WRITES];
    struct buf bytes = {0};
    const size_t number = (size_t)(leader_of(scene) - scene->servers);
    const struct server *leader = &scene->servers[number];
    put_something(scene); /* Writes wait until a new cluster has committed its feature level. */
    for (size_t i = 0; i < SERVERS; i++) {
        if (i != number) {
            crash(&scene->servers[i]);
        }
    }
    encode_put("k", &bytes);
    for (size_t i = 0; i < LONE_WRITES; i++) {
        proposals[i] = (struct kvapp_proposal){.done = on_one_answered, .context = scene};
        assert_int_equal(kvapp_node_propose(leader->node, bytes.data, bytes.size, &proposals[i]),
                         0);
    }
    buf_done(&bytes);
    sim_host_wake(leader->host);
    scene->unreadable = leader;
    assert_true(run_until(scene, log_is_on_the_disk));
    return number;
}

static void a_leader_that_cannot_read_uncommitted_entries_steps_down(void **state)
{
    (void)state;
    struct scene scene = {.slow_elections = true, .left = LONE_WRITES};
    begin(&scene);
    const size_t number = write_alone(&scene);
    crash(&scene.servers[number]);
    boot(&scene, number);
    assert_true(run_until(&scene, has_recovered));
    /* The new feature level has its own log layout, and so a second segment. */
    assert_int_equal(
        sim_disk_break(scene.unreadable->host, "/data/log-0000000000000002", BROKEN_OFFSET), 0);
    boot(&scene, (number + 1) % SERVERS);
    assert_true(run_until(&scene, it_leads)); /* Only its log is long enough for two voters. */
    boot(&scene, (number + 2) % SERVERS);
    assert_true(run_until(&scene, another_one_leads));
    put_something(&scene);
    scene_done(&scene);
}

/* ---- commands that take many turns, or more memory than there is ---- */

static void assert_equal_states(const struct scene *scene)
{
    const uint64_t digest = kvapp_node_digest(scene->servers[0].node);
    for (size_t i = 1; i < SERVERS; i++) {
        assert_int_equal(kvapp_node_digest(scene->servers[i].node), digest);
    }
}

static void a_leader_keeps_its_role_during_a_long_command(void **state)
{
    (void)state;
    enum { PUTS = 1000, TURN_US = 5000 };
    struct scene scene = {.world = NULL};
    struct kvapp_proposal proposal = {.done = on_proposed, .context = &scene.put_status};
    begin(&scene);
    const struct kvapp_node *leader = leader_of(&scene)->node;
    const uint64_t term = kvapp_node_term(leader);
    for (size_t i = 0; i < SERVERS; i++) {
        sim_host_turn_time(scene.servers[i].host, TURN_US, TURN_US);
        scene.servers[i].node->machine.turn_budget = 1;
    }
    struct buf commands = {0};
    struct buf bytes = {0};
    for (uint32_t i = 0; i < PUTS; i++) {
        const struct command put = {.operation = OPERATION_PUT, .key = slice_of(&i, sizeof i)};
        command_encode_into_batch(&put, &commands);
    }
    command_encode(
        &(struct command){.operation = OPERATION_BATCH, .commands = buf_slice(&commands)}, &bytes);
    const uint64_t before_us = sim_world_now(scene.world);
    scene.put_status = 1;
    assert_int_equal(kvapp_node_propose(leader_of(&scene)->node, bytes.data, bytes.size, &proposal),
                     0);
    sim_host_wake(leader_of(&scene)->host);
    assert_true(run_until(&scene, put_is_answered));
    assert_int_equal(scene.put_status, 0);
    assert_true(sim_world_now(scene.world) - before_us > (uint64_t)PUTS * TURN_US);
    assert_true(run_until(&scene, all_have_applied_all));
    assert_equal_states(&scene);
    assert_ptr_equal(leader_of(&scene)->node, leader);
    assert_int_equal(kvapp_node_term(leader), term);
    buf_done(&commands);
    buf_done(&bytes);
    scene_done(&scene);
}

static bool another_leads(struct scene *scene)
{
    const struct server *leader = leader_of(scene);
    return leader != NULL && !state_machine_lacks_memory(&leader->node->machine);
}

static void a_leader_without_memory_transfers_leadership_and_applies_later(void **state)
{
    (void)state;
    struct scene scene = {.world = NULL};
    struct kvapp_proposal proposal = {.done = on_proposed, .context = &scene.put_status};
    struct buf bytes = {0};
    begin(&scene);
    struct server *full = leader_of(&scene);
    full->node->machine.task.pauser.allocations = 0;
    scene.put_status = 1;
    encode_put("new", &bytes);
    assert_int_equal(kvapp_node_propose(full->node, bytes.data, bytes.size, &proposal), 0);
    sim_host_wake(full->host);
    assert_true(run_until(&scene, put_is_answered));
    assert_true(run_until(&scene, another_leads));
    assert_ptr_not_equal(leader_of(&scene), full);
    put_something(&scene);
    assert_true(state_machine_lacks_memory(&full->node->machine));
    struct health health;
    view_health(full->node, HEALTH_WITH_KEYS, &health);
    assert_false(health.serves_reads);
    assert_int_equal(health.findings[0].problem, HEALTH_MEMORY_FULL);

    full->node->machine.task.pauser.allocations = INT64_MAX;
    sim_host_wake(full->host);
    assert_true(run_until(&scene, all_have_applied_all));
    assert_false(state_machine_lacks_memory(&full->node->machine));
    assert_equal_states(&scene);
    buf_done(&bytes);
    scene_done(&scene);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leader_keeps_its_role_during_a_long_command),
        cmocka_unit_test(a_leader_without_memory_transfers_leadership_and_applies_later),
        cmocka_unit_test(a_leader_that_applies_nothing_transfers_leadership),
        cmocka_unit_test(a_leader_steps_down_when_the_transfer_fails),
        cmocka_unit_test(a_member_that_lacks_entries_is_not_caught_up_with_a_new_leader),
        cmocka_unit_test(a_leader_that_transfers_leadership_answers_committed_writes),
        cmocka_unit_test(two_stopping_servers_transfer_leadership_to_the_third),
        cmocka_unit_test(a_leader_that_cannot_read_uncommitted_entries_steps_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
