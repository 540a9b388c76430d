/* The log of a server: no line is repeated again and again, and each warning says what to do. */
#include "base/trace.h"
#include "cluster/log.h"
#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "server/connections/front.h"
#include "server/server.h"
#include "sim/world/sim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static const uint64_t SECOND_US = 1000 * 1000;

/* ---- lines that repeat ---- */

struct paper {
    size_t lines;
    char last[1200];
};

static void write_on_paper(void *context, enum trace_level level, const char *line)
{
    struct paper *paper = context;
    (void)level;
    paper->lines++;
    (void)snprintf(paper->last, sizeof paper->last, "%s", line);
}

/* Logs a line in each of these seconds. */
static void repeat(struct log *log, uint64_t *now_us, unsigned seconds, const char *format)
{
    for (unsigned i = 0; i < seconds; i++) {
        char line[200];
        *now_us += SECOND_US;
        (void)snprintf(line, sizeof line, "%s%u", format, i);
        log_take(log, *now_us, TRACE_WARN, line);
        log_step(log, *now_us);
    }
}

static void take_line(void *context, enum trace_level level, const char *line)
{
    log_take(context, SECOND_US, level, line);
}

static struct paper run_task(const char *task, uint64_t duration_us)
{
    struct paper paper = {0};
    struct log log;
    log_init(&log, write_on_paper, &paper);
    const struct trace trace = {.sink = take_line, .context = &log, .level = TRACE_INFO};
    struct milestones milestones = {.trace = &trace, .task = task};
    for (uint64_t done = 0; done <= 1000; done++) {
        milestones_note(&milestones, duration_us * done / 1000, done, 1000);
    }
    log_flush(&log, SECOND_US);
    log_done(&log);
    return paper;
}

static void only_a_long_task_reports_progress_and_no_report_is_held_back(void **state)
{
    (void)state;
    const struct paper paper = run_task("loading", 20 * SECOND_US);
    assert_int_equal(paper.lines, 3);
    assert_string_equal(paper.last, "loading: 75% done");
    assert_int_equal(run_task("loading", SECOND_US / 2).lines, 0);
    assert_int_equal(run_task(NULL, 20 * SECOND_US).lines, 0);
}

static void a_repeated_line_is_written_rarely_and_with_a_count(void **state)
{
    (void)state;
    struct paper paper = {0};
    struct log log;
    uint64_t now_us = SECOND_US;
    log_init(&log, write_on_paper, &paper);
    repeat(&log, &now_us, 30, "a client sent rubbish from 10.0.0.9:");
    assert_in_range(paper.lines, 1, 3);
    repeat(&log, &now_us, 3600, "a client sent rubbish from 10.0.0.9:");
    assert_in_range(paper.lines, 4, 8);
    paper.lines = 0;
    repeat(&log, &now_us, 24 * 3600, "a client sent rubbish from 10.0.0.9:");
    assert_in_range(paper.lines, 23, 25);
    assert_non_null(strstr(paper.last, "(3600 similar in the last 60 min)"));
    log_done(&log);
}

static void a_new_line_is_written_at_once(void **state)
{
    (void)state;
    struct paper paper = {0};
    struct log log;
    uint64_t now_us = SECOND_US;
    log_init(&log, write_on_paper, &paper);
    log_take(&log, now_us, TRACE_INFO, "connected to node 2 at 10.0.0.2:7000");
    log_take(&log, now_us, TRACE_INFO, "connected to node 3 at 10.0.0.3:7000");
    log_take(&log, now_us, TRACE_INFO, "cannot reach node 3 at 10.0.0.3:7000");
    assert_int_equal(paper.lines, 3);
    log_take(&log, now_us, TRACE_INFO, "connected to node 3 at 10.0.0.3:7000");
    assert_int_equal(paper.lines, 3);
    /* A minute later at most, the last line shows the present state. */
    log_step(&log, now_us + 61 * SECOND_US);
    assert_int_equal(paper.lines, 4);
    assert_non_null(strstr(paper.last, "connected to node 3"));
    log_take(&log, now_us + 600 * SECOND_US, TRACE_INFO, "cannot reach node 3 at 10.0.0.3:7000");
    assert_string_equal(paper.last, "cannot reach node 3 at 10.0.0.3:7000");
    log_done(&log);
}

/* ---- situations that last ---- */

enum { SERVERS = 3, SEGMENT_SIZE = 4 * 1024 * 1024 };

struct server {
    struct sim_host *host;
    struct io *io;
    struct kvapp_node *node; /* NULL: it is off */
    size_t lines;
    char said[32 * 1024];
};

struct scene {
    struct sim_world *world;
    struct server servers[SERVERS];
};

static const char members[] = "10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000";

static void log_line(void *context, enum kvapp_log_level level, const char *line)
{
    struct server *server = context;
    (void)level;
    server->lines++;
    size_t used = strlen(server->said);
    (void)snprintf(server->said + used, sizeof server->said - used, "%s\n", line);
}

static void boot(struct scene *scene, size_t number, const char *cluster)
{
    struct server *server = &scene->servers[number];
    struct kvapp_node_options options;
    kvapp_node_options_init(&options);
    options.node_id = number + 1;
    options.cluster = cluster;
    options.data_dir = "/data";
    options.segment_size = SEGMENT_SIZE;
    options.log = log_line;
    options.log_context = server;
    options.log_level = KVAPP_LOG_INFO;
    sim_host_boot(server->host, &server->io);
    char error[256];
    assert_int_equal(node_new_on(server->io, &options, error, sizeof error, &server->node), 0);
}

static void stop(struct scene *scene, size_t number)
{
    struct server *server = &scene->servers[number];
    if (server->node != NULL) {
        sim_host_crash(server->host, SIM_CRASH_KILL);
        kvapp_node_free(server->node);
        io_free(server->io);
        server->node = NULL;
    }
}

static void run_for(struct scene *scene, uint64_t seconds)
{
    uint64_t until_us = sim_world_now(scene->world) + seconds * SECOND_US;
    const struct sim_host *host;
    while ((host = sim_world_step(scene->world, until_us)) != NULL) {
        struct server *server = &scene->servers[sim_host_number(host)];
        assert_int_equal(kvapp_node_step(server->node, 0), 0);
        if (server->node->shared.more_work) {
            sim_host_wake(server->host);
        }
    }
}

static void forget_lines(struct scene *scene)
{
    for (size_t i = 0; i < SERVERS; i++) {
        scene->servers[i].lines = 0;
        scene->servers[i].said[0] = '\0';
    }
}

/* `space`: bytes on each disk; 0: no limit. */
static void begin(struct scene *scene, uint64_t space)
{
    scene->world = sim_world_new(7);
    for (size_t i = 0; i < SERVERS; i++) {
        char address[32];
        (void)snprintf(address, sizeof address, "10.0.0.%zu", i + 1);
        scene->servers[i].host = sim_host_new(scene->world, address);
        assert_int_equal(sim_disk_make_path(scene->servers[i].host, "/data"), 0);
        struct sim_disk_faults faults = *sim_disk_get(scene->servers[i].host);
        faults.space = space;
        sim_disk_set(scene->servers[i].host, &faults);
        boot(scene, i, members);
    }
    run_for(scene, 5);
    if (space == 0) {
        forget_lines(scene);
    }
}

static void scene_done(struct scene *scene)
{
    for (size_t i = 0; i < SERVERS; i++) {
        stop(scene, i);
    }
    sim_world_free(scene->world);
}

static size_t leader_of(const struct scene *scene)
{
    for (size_t i = 0; i < SERVERS; i++) {
        const struct kvapp_node *node = scene->servers[i].node;
        if (node != NULL && kvapp_node_role(node) == RAFT_LEADER) {
            return i;
        }
    }
    return SERVERS;
}

/* Lets four minutes pass, and then checks that hardly any lines are logged. */
static void assert_calm(struct scene *scene, const char *name)
{
    run_for(scene, 240);
    size_t first[SERVERS];
    for (size_t i = 0; i < SERVERS; i++) {
        first[i] = scene->servers[i].lines;
        scene->servers[i].lines = 0;
    }
    run_for(scene, 480);
    for (size_t i = 0; i < SERVERS; i++) {
        printf("# %s: server %zu: %zu lines in 4 minutes, then %zu in 8\n", name, i + 1, first[i],
               scene->servers[i].lines);
        assert_in_range(first[i], 0, 50);
        assert_in_range(scene->servers[i].lines, 0, 24);
    }
}

static void without_a_quorum_the_log_says_what_to_do(void **state)
{
    (void)state;
    struct scene scene = {0};
    begin(&scene, 0);
    stop(&scene, 1);
    stop(&scene, 2);
    run_for(&scene, 15);
    const struct server *left = &scene.servers[0];
    assert_non_null(strstr(left->said, "no leader for 10 s"));
    assert_non_null(strstr(left->said, "node 2 at 10.0.0.2:7000, node 3 at 10.0.0.3:7000"));
    assert_calm(&scene, "no quorum");
    boot(&scene, 1, members);
    run_for(&scene, 5);
    assert_non_null(strstr(left->said, "has a leader again"));
    scene_done(&scene);
}

static void the_log_says_when_a_member_is_away_and_when_it_is_back(void **state)
{
    (void)state;
    struct scene scene = {0};
    begin(&scene, 0);
    size_t off = leader_of(&scene) == 0 ? 1 : 0;
    stop(&scene, off);
    run_for(&scene, 70);
    struct server *leader = &scene.servers[leader_of(&scene)];
    assert_non_null(strstr(leader->said, "has been unavailable for 60 s"));
    assert_non_null(strstr(leader->said, "member replace"));
    assert_calm(&scene, "a member is off");
    boot(&scene, off, members);
    run_for(&scene, 5);
    assert_non_null(strstr(leader->said, "is available again"));
    scene_done(&scene);
}

static void a_wiped_member_floods_no_log(void **state)
{
    (void)state;
    struct scene scene = {0};
    begin(&scene, 0);
    size_t wiped = leader_of(&scene) == 0 ? 1 : 0;
    stop(&scene, wiped);
    sim_disk_wipe(scene.servers[wiped].host);
    assert_int_equal(sim_disk_make_path(scene.servers[wiped].host, "/data"), 0);
    boot(&scene, wiped, members);
    assert_calm(&scene, "a member was wiped");
    assert_non_null(strstr(scene.servers[wiped].said, "kvapp client member replace"));
    scene_done(&scene);
}

static void a_server_of_another_cluster_floods_no_log(void **state)
{
    (void)state;
    struct scene scene = {0};
    begin(&scene, 0);
    stop(&scene, 2);
    sim_disk_wipe(scene.servers[2].host);
    assert_int_equal(sim_disk_make_path(scene.servers[2].host, "/data"), 0);
    boot(&scene, 2, "1=10.0.0.1:7000,3=10.0.0.3:7000");
    assert_calm(&scene, "another cluster's server");
    scene_done(&scene);
}

static void a_name_that_does_not_resolve_floods_no_log(void **state)
{
    (void)state;
    struct scene scene = {0};
    begin(&scene, 0);
    for (size_t i = 0; i < SERVERS; i++) {
        stop(&scene, i);
        sim_disk_wipe(scene.servers[i].host);
        assert_int_equal(sim_disk_make_path(scene.servers[i].host, "/data"), 0);
    }
    boot(&scene, 0, "10.0.0.1:7000,10.0.0.2:7000,nowhere.invalid:7000");
    boot(&scene, 1, "10.0.0.1:7000,10.0.0.2:7000,nowhere.invalid:7000");
    assert_calm(&scene, "an unknown name");
    assert_non_null(strstr(scene.servers[0].said, "nowhere.invalid:7000 does not respond"));
    scene_done(&scene);
}

static void full_disks_flood_no_log(void **state)
{
    (void)state;
    struct scene scene = {0};
    begin(&scene, SEGMENT_SIZE + SEGMENT_SIZE / 2);
    assert_calm(&scene, "full disks");
    assert_non_null(strstr(scene.servers[0].said, "the disk is full"));
    scene_done(&scene);
}

static void wrong_clocks_flood_no_log(void **state)
{
    (void)state;
    struct scene scene = {0};
    begin(&scene, 0);
    sim_clock_jump(scene.servers[0].host, 3600 * 1000);
    sim_clock_rate(scene.servers[1].host, 100 * 1000);
    assert_calm(&scene, "wrong clocks");
    scene_done(&scene);
}

static void a_link_that_works_one_way_floods_no_log(void **state)
{
    (void)state;
    struct scene scene = {0};
    begin(&scene, 0);
    size_t leader = leader_of(&scene);
    sim_link_block(scene.servers[leader].host, scene.servers[leader == 0 ? 1 : 0].host, true);
    assert_calm(&scene, "a link that works one way");
    scene_done(&scene);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_long_task_reports_progress_and_no_report_is_held_back),
        cmocka_unit_test(a_repeated_line_is_written_rarely_and_with_a_count),
        cmocka_unit_test(a_new_line_is_written_at_once),
        cmocka_unit_test(without_a_quorum_the_log_says_what_to_do),
        cmocka_unit_test(the_log_says_when_a_member_is_away_and_when_it_is_back),
        cmocka_unit_test(a_wiped_member_floods_no_log),
        cmocka_unit_test(a_server_of_another_cluster_floods_no_log),
        cmocka_unit_test(a_name_that_does_not_resolve_floods_no_log),
        cmocka_unit_test(full_disks_flood_no_log),
        cmocka_unit_test(wrong_clocks_flood_no_log),
        cmocka_unit_test(a_link_that_works_one_way_floods_no_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
