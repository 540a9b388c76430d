/* Which hosts a server accepts while the members change. Each host has its own certificate. */
#include "../io/certificates.h"

#include "cluster/admin/admin.h"
#include "cluster/interface/submit.h"
#include "cluster/known_members.h"
#include "cluster/node.h"
#include "server/server.h"
#include "sim/world/sim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { HOSTS = 5, SECOND_US = 1000 * 1000, UNANSWERED = 1 };

struct server {
    struct sim_host *host;
    struct io *io;
    struct kvapp_node *node; /* NULL: not running */
    struct kvapp_node_options options;
    char address[32];
    char said[100000];
};

struct scene {
    struct sim_world *world;
    struct server servers[HOSTS + 1]; /* by node id */
    struct server *chosen;            /* for the conditions */
    struct caller caller;
    int status;
};

static char directory[] = "/tmp/kvapp-tls-members-XXXXXX";
static char authority[64];
static char certificates[HOSTS + 1][64];

/* ---- servers ---- */

static void log_line(void *context, enum kvapp_log_level level, const char *line)
{
    struct server *server = context;
    (void)level;
    const size_t used = strlen(server->said);
    (void)snprintf(server->said + used, sizeof server->said - used, "%s\n", line);
}

static void start(struct server *server)
{
    char error[512];
    sim_host_boot(server->host, &server->io);
    assert_int_equal(node_new_on(server->io, &server->options, error, sizeof error, &server->node),
                     0);
}

static void stop(struct server *server)
{
    sim_host_crash(server->host, SIM_CRASH_KILL);
    kvapp_node_free(server->node);
    io_free(server->io);
    server->node = NULL;
}

static void run_until(struct scene *scene, bool (*is_true)(const struct scene *scene))
{
    const uint64_t until_us = sim_world_now(scene->world) + (uint64_t)60 * SECOND_US;
    const struct sim_host *host = NULL;
    while (!is_true(scene) && (host = sim_world_step(scene->world, until_us)) != NULL) {
        struct server *server = &scene->servers[sim_host_number(host) + 1];
        const int err = kvapp_node_step(server->node, 0);
        if (err != 0) {
            assert_int_equal(err, KV_ERR_REMOVED);
            stop(server);
        } else if (server->node->shared.more_work) {
            sim_host_wake(server->host);
        }
    }
    assert_true(is_true(scene));
}

static struct kvapp_node *leader_of(const struct scene *scene)
{
    for (size_t id = 1; id <= HOSTS; id++) {
        struct kvapp_node *node = scene->servers[id].node;
        if (node != NULL && kvapp_node_role(node) == RAFT_LEADER) {
            return node;
        }
    }
    return NULL;
}

/* ---- conditions ---- */

static bool is_settled(const struct scene *scene)
{
    const struct kvapp_node *leader = leader_of(scene);
    return leader != NULL && leader->level.used == LEVEL_NEWEST && !logged_members(leader)->joint &&
           kvapp_node_applied_index(leader) == kvapp_node_last_index(leader);
}

static bool is_answered(const struct scene *scene)
{
    return scene->status != UNANSWERED;
}

static bool is_voter(const struct scene *scene)
{
    const struct kvapp_node *node = scene->chosen->node;
    const struct raft_member *self = is_settled(scene) && node->core.raft != NULL
                                         ? node_member(&node->core, node->config.id)
                                         : NULL;
    return self != NULL && self->voter;
}

static bool has_left(const struct scene *scene)
{
    return scene->chosen->node == NULL && is_settled(scene);
}

static bool has_recovered(const struct scene *scene)
{
    return scene->chosen->node->core.raft != NULL;
}

static bool has_stored_entries(const struct scene *scene)
{
    return raft_match_index(leader_of(scene)->core.raft, scene->chosen->options.node_id) > 0;
}

static bool has_refused_a_host(const struct scene *scene)
{
    return strstr(scene->chosen->said, "does not match the host of any member") != NULL;
}

/* ---- the operator ---- */

static void on_answer(struct caller *caller, const struct request *request,
                      const struct result *result)
{
    (void)request;
    CONTAINER_OF(caller, struct scene, caller)->status =
        result->admin != NULL ? result->admin->status : result->reply.status;
}

/* Returns an accepted request at the leader. */
static struct request begin_request(struct scene *scene, size_t size)
{
    caller_init(&scene->caller, leader_of(scene), on_answer);
    const struct request request = {.caller = &scene->caller, .size = (uint32_t)size};
    request_accept(&request);
    scene->status = UNANSWERED;
    sim_host_wake(scene->servers[leader_of(scene)->config.id].host);
    return request;
}

static void await_answer(struct scene *scene)
{
    run_until(scene, is_answered);
    assert_int_equal(scene->status, 0);
    caller_done(&scene->caller);
}

static void write_more_than_one_append(struct scene *scene)
{
    static const uint8_t value[512 * 1024];
    const struct command command = {
        .operation = OPERATION_PUT,
        .key = slice_of("k", 1),
        .value = slice_of(value, sizeof value),
    };
    struct buf bytes = {0};
    command_encode(&command, &bytes);
    for (size_t size = 0; size < 8 * APPEND_SIZE_MAX; size += sizeof value) {
        const struct request request = begin_request(scene, bytes.size);
        submit_here(&request, buf_slice(&bytes));
        await_answer(scene);
    }
    buf_done(&bytes);
}

static void change(struct scene *scene, enum edit_operation operation, uint64_t id)
{
    struct admin_request asked = {
        .verb = ADMIN_CHANGE,
        .force = true,
        .edit_count = 1,
        .edits = {{.operation = operation, .id = id}},
    };
    scene->chosen = &scene->servers[id];
    if (operation == EDIT_ADD_LEARNER) {
        memcpy(asked.edits[0].address, scene->chosen->address, sizeof scene->chosen->address);
    }
    const struct request request = begin_request(scene, 0);
    admin_submit(leader_of(scene), &request, &asked);
    await_answer(scene);
}

static void begin_to_add(struct scene *scene, uint64_t id)
{
    change(scene, EDIT_ADD_LEARNER, id);
    scene->chosen->options.join = scene->servers[leader_of(scene)->config.id].address;
    start(scene->chosen);
}

static void add(struct scene *scene, uint64_t id)
{
    begin_to_add(scene, id);
    run_until(scene, is_voter);
}

static void replace(struct scene *scene, uint64_t old_id, uint64_t new_id)
{
    add(scene, new_id);
    change(scene, EDIT_REMOVE, old_id);
    run_until(scene, has_left);
}

/* ---- cases ---- */

/* Node 1 founds the cluster alone. */
static int set_up(void **state)
{
    struct scene *scene = calloc(1, sizeof *scene);
    scene->world = sim_world_new(1);
    for (size_t id = 1; id <= HOSTS; id++) {
        struct server *server = &scene->servers[id];
        char host[16];
        (void)snprintf(host, sizeof host, "10.0.0.%zu", id);
        (void)snprintf(server->address, sizeof server->address, "%s:7000", host);
        server->host = sim_host_new(scene->world, host);
        assert_int_equal(sim_disk_make_path(server->host, "/data"), 0);
        kvapp_node_options_init(&server->options);
        server->options.node_id = id;
        server->options.bind = server->address;
        server->options.data_dir = "/data";
        server->options.log = log_line;
        server->options.log_context = server;
        server->options.tls = KVAPP_TLS_REQUIRE;
        server->options.tls_certificate = certificates[id];
        server->options.tls_authorities = authority;
    }
    start(&scene->servers[1]);
    run_until(scene, is_settled);
    *state = scene;
    return 0;
}

static int tear_down(void **state)
{
    struct scene *scene = *state;
    for (size_t id = 1; id <= HOSTS; id++) {
        if (scene->servers[id].node != NULL) {
            stop(&scene->servers[id]);
        }
    }
    sim_world_free(scene->world);
    free(scene);
    return 0;
}

static void a_new_server_whose_log_names_only_past_members_joins_after_a_restart(void **state)
{
    struct scene *scene = *state;
    struct server *third = &scene->servers[3];
    write_more_than_one_append(scene);
    replace(scene, 1, 2);
    begin_to_add(scene, 3);
    run_until(scene, has_stored_entries);
    stop(third);
    start(third);
    run_until(scene, has_recovered);
    assert_int_equal(logged_members(third->node)->count, 1);
    assert_int_equal(logged_members(third->node)->members[0].id, 1);
    run_until(scene, is_voter);
    assert_false(has_refused_a_host(scene));
}

static void a_server_that_has_joined_refuses_hosts_that_no_member_introduces(void **state)
{
    struct scene *scene = *state;
    struct server *third = &scene->servers[3];
    add(scene, 2);
    add(scene, 3);
    stop(third);
    replace(scene, 1, 4);
    replace(scene, 2, 5);
    start(third);
    scene->chosen = third;
    run_until(scene, has_refused_a_host);
    assert_non_null(strstr(third->said, "node 3 is behind. If all other members were replaced"));
    assert_int_equal(kvapp_node_leader(third->node), 0);
}

static void a_server_that_was_removed_while_it_was_down_learns_that(void **state)
{
    struct scene *scene = *state;
    add(scene, 2);
    add(scene, 3);
    stop(&scene->servers[3]);
    change(scene, EDIT_REMOVE, 3);
    start(&scene->servers[3]);
    run_until(scene, has_left);
}

static void write_certificates(void)
{
    assert_non_null(mkdtemp(directory));
    (void)snprintf(authority, sizeof authority, "%s/authority.pem", directory);
    certificate_write(&(struct certificate){.path = authority, .name = "authority"});
    for (size_t id = 1; id <= HOSTS; id++) {
        char names[32];
        (void)snprintf(names, sizeof names, "IP:10.0.0.%zu", id);
        (void)snprintf(certificates[id], sizeof certificates[id], "%s/%zu.pem", directory, id);
        certificate_write(&(struct certificate){
            .path = certificates[id], .issuer = authority, .name = "server", .names = names});
    }
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        cmocka_unit_test_setup_teardown(
            a_new_server_whose_log_names_only_past_members_joins_after_a_restart, set_up,
            tear_down),
        cmocka_unit_test_setup_teardown(
            a_server_that_has_joined_refuses_hosts_that_no_member_introduces, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_server_that_was_removed_while_it_was_down_learns_that,
                                        set_up, tear_down),
    };
    write_certificates();
    const int failed = cmocka_run_group_tests(cases, NULL, NULL);
    for (size_t id = 1; id <= HOSTS; id++) {
        (void)unlink(certificates[id]);
    }
    (void)unlink(authority);
    (void)rmdir(directory);
    return failed;
}
