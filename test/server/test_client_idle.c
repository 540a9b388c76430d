/*
 * A client that is idle for a long time between writes, in virtual time. It must not matter if its
 * connection breaks meanwhile.
 */
#include "client/client.h"
#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "server/connections/front.h"
#include "server/server.h"
#include "sim/world/sim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { SECOND_US = 1000 * 1000, SEEDS = 8 };

struct scene {
    struct sim_world *world;
    struct sim_host *server;
    struct io *server_io;
    struct kvapp_node *node;
    struct sim_host *user;
    struct io *user_io;
    struct kvapp_client *client;
    int status; /* of the last write; 1: no reply yet */
};

static void boot_server(struct scene *scene)
{
    struct kvapp_node_options options;
    kvapp_node_options_init(&options);
    options.node_id = 1;
    options.cluster = "10.0.0.1:7000";
    options.protected_mode = false; /* The client has its own host, and no password. */
    options.data_dir = "/data";
    char error[256];
    sim_host_boot(scene->server, &scene->server_io);
    assert_int_equal(node_new_on(scene->server_io, &options, error, sizeof error, &scene->node), 0);
}

static void crash_server(struct scene *scene, enum sim_crash crash)
{
    sim_host_crash(scene->server, crash);
    kvapp_node_free(scene->node);
    io_free(scene->server_io);
}

/* Runs for this time, or until the write has its reply. */
static void run_for(struct scene *scene, uint64_t seconds, bool until_answered)
{
    uint64_t until_us = sim_world_now(scene->world) + seconds * SECOND_US;
    const struct sim_host *host = NULL;
    while (!(until_answered && scene->status != 1) &&
           (host = sim_world_step(scene->world, until_us)) != NULL) {
        if (host == scene->user) {
            assert_int_equal(kvapp_client_run(scene->client, 0), 0);
            if (!list_empty(&scene->client->loop->marked)) {
                sim_host_wake(scene->user); /* it has more to send */
            }
            continue;
        }
        assert_int_equal(kvapp_node_step(scene->node, 0), 0);
        if (scene->node->shared.more_work) {
            sim_host_wake(scene->server);
        }
    }
}

static void on_put(struct kvapp_request *request, const struct kvapp_reply *reply)
{
    ((struct scene *)request->context)->status = reply->status;
}

static int put(struct scene *scene)
{
    struct kvapp_request request = {
        .kind = KVAPP_PUT,
        .key = "k",
        .key_size = 1,
        .value = "v",
        .value_size = 1,
        .done = on_put,
        .context = scene,
    };
    scene->status = 1;
    kvapp_submit(scene->client, &request);
    sim_host_wake(scene->user);
    run_for(scene, 30, true);
    return scene->status;
}

/* The server's machine loses power while the client is idle. The client often does not notice. */
static void a_write_after_a_long_idle_time_reaches_a_restarted_server(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct scene scene = {.world = sim_world_new(seed)};
        scene.server = sim_host_new(scene.world, "10.0.0.1");
        scene.user = sim_host_new(scene.world, "10.0.0.2");
        assert_int_equal(sim_disk_make_path(scene.server, "/data"), 0);
        boot_server(&scene);
        sim_host_boot(scene.user, &scene.user_io);
        /* Without a session, nothing may be sent twice. So a lost write would have an unknown
         * outcome. */
        const struct kvapp_client_options options = {.cluster = "10.0.0.1:7000",
                                                     .no_session = seed % 2 == 0};
        assert_int_equal(client_new_on(scene.user_io, &options, &scene.client), 0);
        assert_int_equal(put(&scene), 0);
        crash_server(&scene, SIM_CRASH_POWER);
        boot_server(&scene);
        run_for(&scene, 300, false);
        assert_int_equal(put(&scene), 0);
        crash_server(&scene, SIM_CRASH_KILL);
        sim_host_crash(scene.user, SIM_CRASH_KILL);
        kvapp_client_free(scene.client);
        io_free(scene.user_io);
        sim_world_free(scene.world);
    }
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        cmocka_unit_test(a_write_after_a_long_idle_time_reaches_a_restarted_server),
    };
    return cmocka_run_group_tests_name("client_idle", cases, NULL, NULL);
}
