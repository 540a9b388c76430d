/*
 * Whole servers inside this process, driven in turn by one thread through the public header: what
 * a program that embeds kvapp sees. Real sockets on loopback, real files in a temporary directory.
 */
#include "base/bytes.h"
#include "kvapp/node.h"
#include "store/encoding/command.h"

#include <arpa/inet.h>
#include <ftw.h>
#include <netinet/in.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

enum { NODES_MAX = 3, WAIT_MS = 20000 };

struct world {
    size_t count;
    char directory[64];
    char cluster[256];
    char data[NODES_MAX][96];
    struct kvapp_node *nodes[NODES_MAX];
    uint16_t port;
};

static uint64_t clock_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status;
    (void)kind;
    (void)place;
    return remove(path);
}

static void remove_directory(const char *path)
{
    assert_int_equal(nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS), 0);
}

/* ---- the world ---- */

/* Below the ephemeral range, and another range for each process that runs at the same time. */
static uint16_t some_port(unsigned attempt)
{
    return (uint16_t)(20000 + ((unsigned)getpid() * 16 + attempt * 160) % 2000);
}

static void start_node(struct world *world, size_t i)
{
    char bind[64];
    (void)snprintf(bind, sizeof bind, "127.0.0.1:%u", world->port + (unsigned)i);
    struct kvapp_node_options options;
    kvapp_node_options_init(&options);
    options.bind = bind;
    options.cluster = world->cluster;
    options.data_dir = world->data[i];
    options.client_port_offset = 100;
    options.segment_size = 4 * 1024 * 1024;
    char error[512] = "";
    int err = kvapp_node_new(&options, error, sizeof error, &world->nodes[i]);
    if (err != 0) {
        fail_msg("%s", error);
    }
}

/* True when the ports from `port` on can be had: another program may own one of them. */
static bool ports_are_free(uint16_t port, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char bind[64];
        char directory[] = "/tmp/kvapp-probe-XXXXXX";
        (void)snprintf(bind, sizeof bind, "127.0.0.1:%u", port + (unsigned)i);
        assert_non_null(mkdtemp(directory));
        struct kvapp_node_options options;
        kvapp_node_options_init(&options);
        options.bind = bind;
        options.data_dir = directory;
        options.client_port_offset = 100;
        char error[512] = "";
        struct kvapp_node *node = NULL;
        int err = kvapp_node_new(&options, error, sizeof error, &node);
        kvapp_node_free(node);
        remove_directory(directory);
        if (err != 0) {
            return false;
        }
    }
    return true;
}

static void world_init(struct world *world, size_t count)
{
    *world = (struct world){.count = count, .directory = "/tmp/kvapp-embed-XXXXXX"};
    assert_non_null(mkdtemp(world->directory));
    for (unsigned attempt = 0; world->port == 0; attempt++) {
        uint16_t port = some_port(attempt);
        world->port = ports_are_free(port, count) ? port : 0;
    }
    size_t at = 0;
    for (size_t i = 0; i < count; i++) {
        at += (size_t)snprintf(world->cluster + at, sizeof world->cluster - at, "%s127.0.0.1:%u",
                               i == 0 ? "" : ",", world->port + (unsigned)i);
        (void)snprintf(world->data[i], sizeof world->data[i], "%s/%zu", world->directory, i + 1);
    }
    for (size_t i = 0; i < count; i++) {
        start_node(world, i);
    }
}

static void step_all(struct world *world)
{
    for (size_t i = 0; i < world->count; i++) {
        if (world->nodes[i] != NULL) {
            assert_int_equal(kvapp_node_step(world->nodes[i], 1), 0);
        }
    }
}

static void stop_node(struct world *world, size_t i)
{
    kvapp_node_free(world->nodes[i]);
    world->nodes[i] = NULL;
}

static void world_done(struct world *world)
{
    for (size_t i = 0; i < world->count; i++) {
        stop_node(world, i);
    }
    remove_directory(world->directory);
}

/* Until it has applied these, a new cluster needs all its servers. */
enum { FOUNDING_ENTRIES = 3 };

static struct kvapp_node *wait_for_leader(struct world *world)
{
    uint64_t end_ms = clock_ms() + WAIT_MS;
    while (clock_ms() < end_ms) {
        step_all(world);
        for (size_t i = 0; i < world->count; i++) {
            if (world->nodes[i] != NULL && kvapp_node_role(world->nodes[i]) == RAFT_LEADER &&
                kvapp_node_applied_index(world->nodes[i]) >= FOUNDING_ENTRIES) {
                return world->nodes[i];
            }
        }
    }
    fail_msg("no leader within %d ms", WAIT_MS);
    return NULL;
}

/* ---- proposals ---- */

struct proposal {
    struct kvapp_proposal base;
    bool done;
    int status;
    uint64_t revision;
};

static void proposal_done(struct kvapp_proposal *base, int status, uint64_t revision)
{
    struct proposal *proposal = (struct proposal *)base;
    assert_false(proposal->done);
    proposal->done = true;
    proposal->status = status;
    proposal->revision = revision;
}

static int propose(struct kvapp_node *node, struct proposal *proposal, enum operation operation,
                   unsigned key)
{
    char text[32];
    (void)snprintf(text, sizeof text, "key-%u", key);
    const struct command command = {
        .operation = operation,
        .key = slice_of_string(text),
        .value = operation == OPERATION_PUT ? slice_of_string("value") : slice_of(NULL, 0),
    };
    struct buf bytes = {0};
    command_encode(&command, &bytes);
    *proposal = (struct proposal){.base.done = proposal_done};
    int err = kvapp_node_propose(node, bytes.data, bytes.size, &proposal->base);
    buf_done(&bytes);
    return err;
}

static void wait_for(struct world *world, const struct proposal *proposals, size_t count)
{
    uint64_t end_ms = clock_ms() + WAIT_MS;
    for (size_t i = 0; i < count; i++) {
        while (!proposals[i].done && clock_ms() < end_ms) {
            step_all(world);
        }
        assert_true(proposals[i].done);
        assert_int_equal(proposals[i].status, 0);
    }
}

/* Whether all nodes have applied the whole log. The leader may still add entries of its own. */
static bool are_equal(struct world *world)
{
    uint64_t last = kvapp_node_last_index(wait_for_leader(world));
    for (size_t i = 0; i < world->count; i++) {
        if (kvapp_node_last_index(world->nodes[i]) != last ||
            kvapp_node_applied_index(world->nodes[i]) != last) {
            return false;
        }
    }
    return true;
}

static void wait_until_equal(struct world *world)
{
    uint64_t end_ms = clock_ms() + WAIT_MS;
    while (!are_equal(world)) {
        assert_true(clock_ms() < end_ms);
        step_all(world);
    }
    for (size_t i = 0; i < world->count; i++) {
        assert_int_equal(kvapp_node_digest(world->nodes[i]), kvapp_node_digest(world->nodes[0]));
    }
}

/* ---- tests ---- */

static void one_node_commits_alone(void **state)
{
    (void)state;
    struct world world;
    struct proposal proposal;
    world_init(&world, 1);
    struct kvapp_node *leader = wait_for_leader(&world);
    assert_int_equal(propose(leader, &proposal, OPERATION_PUT, 1), 0);
    wait_for(&world, &proposal, 1);
    assert_true(kvapp_node_is_committed(leader, proposal.revision));
    assert_false(kvapp_node_is_committed(leader, proposal.revision + 1));
    world_done(&world);
}

static void ten_commands_take_less_than_a_second(void **state)
{
    (void)state;
    struct world world;
    struct proposal proposals[10];
    world_init(&world, 3);
    struct kvapp_node *leader = wait_for_leader(&world);
    uint64_t start_ms = clock_ms();
    for (unsigned i = 0; i < 10; i++) {
        assert_int_equal(propose(leader, &proposals[i], OPERATION_PUT, i), 0);
        wait_for(&world, &proposals[i], 1);
    }
    assert_in_range(clock_ms() - start_ms, 0, 1000);
    world_done(&world);
}

static void fifty_at_once_come_in_order_and_all_nodes_agree(void **state)
{
    (void)state;
    struct world world;
    static struct proposal proposals[50];
    world_init(&world, 3);
    struct kvapp_node *leader = wait_for_leader(&world);
    for (unsigned i = 0; i < 50; i++) {
        assert_int_equal(propose(leader, &proposals[i], OPERATION_PUT, i % 20), 0);
    }
    wait_for(&world, proposals, 50);
    for (unsigned i = 1; i < 50; i++) {
        assert_int_equal(proposals[i].revision, proposals[i - 1].revision + 1);
    }
    assert_int_equal(propose(leader, &proposals[0], OPERATION_DELETE, 3), 0);
    wait_for(&world, proposals, 1);
    wait_until_equal(&world);
    /* The same entries stand in every log. */
    for (uint64_t index = 1; index <= proposals[0].revision; index++) {
        struct kvapp_entry entries[3];
        for (size_t i = 0; i < 3; i++) {
            assert_int_equal(kvapp_node_entry(world.nodes[i], index, &entries[i]), 0);
            assert_int_equal(entries[i].term, entries[0].term);
            assert_int_equal(entries[i].command_size, entries[0].command_size);
        }
    }
    world_done(&world);
}

static void only_the_leader_takes_proposals(void **state)
{
    (void)state;
    struct world world;
    struct proposal proposal;
    world_init(&world, 3);
    struct kvapp_node *leader = wait_for_leader(&world);
    for (size_t i = 0; i < 3; i++) {
        if (world.nodes[i] != leader) {
            assert_int_equal(propose(world.nodes[i], &proposal, OPERATION_PUT, 1),
                             KV_ERR_NOT_LEADER);
        }
    }
    proposal = (struct proposal){.base.done = proposal_done};
    assert_int_equal(kvapp_node_propose(leader, "nonsense", 8, &proposal.base),
                     KV_ERR_COMMAND_UNKNOWN);
    assert_int_equal(propose(leader, &proposal, OPERATION_GET, 1), KV_ERR_INVALID);
    world_done(&world);
}

static void a_node_that_is_freed_answers_what_was_proposed(void **state)
{
    (void)state;
    struct world world;
    struct proposal proposal;
    world_init(&world, 1);
    assert_int_equal(propose(wait_for_leader(&world), &proposal, OPERATION_PUT, 1), 0);
    assert_false(proposal.done);
    stop_node(&world, 0);
    assert_true(proposal.done);
    world_done(&world);
}

static void a_node_that_was_away_catches_up_and_a_restart_keeps_everything(void **state)
{
    (void)state;
    struct world world;
    static struct proposal proposals[200];
    world_init(&world, 3);
    struct kvapp_node *leader = wait_for_leader(&world);
    size_t away = world.nodes[0] == leader ? 1 : 0;
    stop_node(&world, away);
    for (unsigned i = 0; i < 200; i++) {
        assert_int_equal(propose(leader, &proposals[i], OPERATION_PUT, i), 0);
    }
    wait_for(&world, proposals, 200);
    start_node(&world, away);
    wait_until_equal(&world);
    uint64_t digest = kvapp_node_digest(leader);
    uint64_t applied = kvapp_node_applied_index(leader);
    for (size_t i = 0; i < 3; i++) {
        stop_node(&world, i);
    }
    for (size_t i = 0; i < 3; i++) {
        start_node(&world, i);
    }
    wait_until_equal(&world);
    leader = wait_for_leader(&world);
    assert_true(kvapp_node_applied_index(leader) > applied);
    struct kvapp_entry entry;
    assert_int_equal(kvapp_node_entry(leader, applied + 1, &entry), 0);
    assert_int_equal(entry.command_size, 0); /* the new leader's no-op, and nothing else */
    assert_int_not_equal(digest, 0);
    world_done(&world);
}

static void a_second_server_on_the_same_port_or_directory_is_refused(void **state)
{
    (void)state;
    struct world world;
    world_init(&world, 1);
    (void)wait_for_leader(&world);
    char error[512] = "";
    char bind[64];
    struct kvapp_node *second = NULL;
    struct kvapp_node_options options;
    kvapp_node_options_init(&options);
    options.client_port_offset = 100;
    options.bind = world.cluster;
    options.data_dir = "/tmp/kvapp-not-made";
    options.segment_size = 4096;
    assert_int_equal(kvapp_node_new(&options, error, sizeof error, &second), KV_ERR_INVALID);
    assert_non_null(strstr(error, "have 4194304 to 4294967296 bytes, not 4096"));
    options.segment_size = 4 * 1024 * 1024;
    assert_int_equal(kvapp_node_new(&options, error, sizeof error, &second), KV_ERR_ADDRESS);
    assert_non_null(strstr(error, "cannot listen on the raft address"));
    assert_int_not_equal(access(options.data_dir, F_OK), 0);
    (void)snprintf(bind, sizeof bind, "127.0.0.1:%u", world.port + 50U);
    options.bind = bind;
    options.data_dir = world.data[0];
    assert_int_equal(kvapp_node_new(&options, error, sizeof error, &second), 0);
    assert_int_equal(kvapp_node_run(second), KV_ERR_LOCKED);
    assert_non_null(strstr(kvapp_node_error(second), world.data[0]));
    kvapp_node_free(second);
    world_done(&world);
}

/* With an empty path the files would be made in the root directory. */
static void a_server_without_a_data_directory_is_refused(void **state)
{
    (void)state;
    static const char *const none[] = {NULL, ""};
    for (size_t i = 0; i < 2; i++) {
        struct kvapp_node_options options;
        kvapp_node_options_init(&options);
        options.bind = "127.0.0.1:1";
        options.data_dir = none[i];
        char error[512] = "";
        struct kvapp_node *node = NULL;
        assert_int_equal(kvapp_node_new(&options, error, sizeof error, &node), KV_ERR_INVALID);
        assert_non_null(strstr(error, "a data directory is needed"));
    }
}

static void options_that_cannot_be_are_refused(void **state)
{
    (void)state;
    struct kvapp_node_options wrong[3];
    for (size_t i = 0; i < 3; i++) {
        kvapp_node_options_init(&wrong[i]);
        wrong[i].bind = "127.0.0.1:1";
        wrong[i].data_dir = "/dev/null/data";
    }
    wrong[0].segment_size = 4 * 1024 * 1024 - 1;
    wrong[1].segment_size = UINT64_MAX; /* would fill the disk before anything is served */
    wrong[2].io = (enum kvapp_io)(KVAPP_IO_PORTABLE + 1);
    for (size_t i = 0; i < 3; i++) {
        char error[512] = "";
        struct kvapp_node *node = NULL;
        assert_int_equal(kvapp_node_new(&wrong[i], error, sizeof error, &node), KV_ERR_INVALID);
        assert_non_null(strstr(error, i < 2 ? "log segments" : "invalid I/O backend"));
    }
}

static void options_change_while_a_node_runs_or_stay_as_a_whole(void **state)
{
    (void)state;
    struct world world;
    world_init(&world, 1);
    (void)wait_for_leader(&world);
    struct kvapp_node_options options;
    kvapp_node_options_init(&options);
    char error[512] = "";
    options.log_level = KVAPP_LOG_ERROR;
    options.timing.client_delay_ms = 1;
    assert_int_equal(kvapp_node_change_options(world.nodes[0], &options, error, sizeof error), 0);
    options.timing.network_delay_ms = options.timing.election_min_ms;
    assert_int_equal(kvapp_node_change_options(world.nodes[0], &options, error, sizeof error),
                     KV_ERR_INVALID);
    assert_non_null(strstr(error, "no leader could stay elected"));
    options.timing.network_delay_ms = 0;
    options.snapshot_rate = 0;
    assert_int_equal(kvapp_node_change_options(world.nodes[0], &options, error, sizeof error),
                     KV_ERR_INVALID);
    world_done(&world);
}

static void *run_node(void *context)
{
    return (void *)(intptr_t)kvapp_node_run(context);
}

static void a_server_that_failed_in_its_thread_is_freed_by_another(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        char bind[64];
        struct kvapp_node_options options;
        kvapp_node_options_init(&options);
        options.client_port_offset = 100;
        options.bind = bind;
        options.data_dir = "/dev/null/data";
        options.io = i == 0 ? KVAPP_IO_AUTO : KVAPP_IO_PORTABLE;
        char error[512] = "";
        struct kvapp_node *node = NULL;
        for (unsigned attempt = 0; node == NULL; attempt++) {
            (void)snprintf(bind, sizeof bind, "127.0.0.1:%u", some_port(attempt));
            (void)kvapp_node_new(&options, error, sizeof error, &node);
        }
        pthread_t thread;
        void *result = NULL;
        assert_int_equal(pthread_create(&thread, NULL, run_node, node), 0);
        assert_int_equal(pthread_join(thread, &result), 0);
        assert_int_equal((intptr_t)result, KV_ERR_IO);
        assert_non_null(strstr(kvapp_node_error(node), options.data_dir));
        kvapp_node_free(node);
    }
}

static int listen_at(uint16_t port)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET,
        .sin_port = htons(port),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };
    const int socket_fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_true(socket_fd >= 0);
    if (bind(socket_fd, (const struct sockaddr *)&address, sizeof address) == 0 &&
        listen(socket_fd, 1) == 0) {
        return socket_fd;
    }
    (void)close(socket_fd);
    return -1;
}

static void *close_soon(void *context)
{
    (void)usleep(100 * 1000);
    (void)close(*(int *)context);
    return NULL;
}

static void *step_and_free(void *context)
{
    const int err = kvapp_node_step(context, 0);
    kvapp_node_free(context);
    return (void *)(intptr_t)err;
}

/* The port of a server that was killed may be taken for a moment. */
static void a_server_that_waited_for_its_port_runs_in_another_thread(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        char directory[] = "/tmp/kvapp-embed-XXXXXX";
        char bind_to[64];
        char error[512] = "";
        int taken = -1;
        uint16_t port = 0;
        for (unsigned attempt = 0; taken < 0; attempt++) {
            port = some_port(attempt);
            taken = ports_are_free(port, 1) ? listen_at(port) : -1;
        }
        assert_non_null(mkdtemp(directory));
        (void)snprintf(bind_to, sizeof bind_to, "127.0.0.1:%u", port);
        struct kvapp_node_options options;
        kvapp_node_options_init(&options);
        options.client_port_offset = 100;
        options.bind = bind_to;
        options.data_dir = directory;
        options.io = i == 0 ? KVAPP_IO_AUTO : KVAPP_IO_PORTABLE;
        pthread_t closer;
        pthread_t runner;
        void *result = NULL;
        struct kvapp_node *node = NULL;
        assert_int_equal(pthread_create(&closer, NULL, close_soon, &taken), 0);
        assert_int_equal(kvapp_node_new(&options, error, sizeof error, &node), 0);
        assert_int_equal(pthread_join(closer, NULL), 0);
        assert_int_equal(pthread_create(&runner, NULL, step_and_free, node), 0);
        assert_int_equal(pthread_join(runner, &result), 0);
        assert_int_equal((intptr_t)result, 0);
        remove_directory(directory);
    }
}

/* ---- calls from inside ---- */

static void free_within(void *context, enum kvapp_log_level level, const char *line)
{
    (void)level;
    (void)line;
    struct kvapp_node **node = context;
    kvapp_node_free(*node); /* While it is made, there is none. */
}

static void free_in_a_step(const char *directory)
{
    char bind[64];
    char error[512];
    struct kvapp_node *node = NULL;
    struct kvapp_node_options options;
    kvapp_node_options_init(&options);
    options.client_port_offset = 100;
    options.bind = bind;
    options.data_dir = directory;
    options.log = free_within;
    options.log_context = &node;
    for (unsigned attempt = 0; node == NULL; attempt++) {
        (void)snprintf(bind, sizeof bind, "127.0.0.1:%u", some_port(attempt));
        (void)kvapp_node_new(&options, error, sizeof error, &node);
    }
    while (kvapp_node_step(node, 10) == 0) {
    }
}

static void a_server_that_is_freed_in_its_own_step_ends_the_process(void **state)
{
    (void)state;
    char directory[] = "/tmp/kvapp-embed-XXXXXX";
    assert_non_null(mkdtemp(directory));
    (void)fflush(stdout);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        free_in_a_step(directory);
        _exit(0);
    }
    int status = 0;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGABRT);
    remove_directory(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_node_commits_alone),
        cmocka_unit_test(ten_commands_take_less_than_a_second),
        cmocka_unit_test(fifty_at_once_come_in_order_and_all_nodes_agree),
        cmocka_unit_test(only_the_leader_takes_proposals),
        cmocka_unit_test(a_node_that_is_freed_answers_what_was_proposed),
        cmocka_unit_test(a_node_that_was_away_catches_up_and_a_restart_keeps_everything),
        cmocka_unit_test(a_second_server_on_the_same_port_or_directory_is_refused),
        cmocka_unit_test(a_server_without_a_data_directory_is_refused),
        cmocka_unit_test(options_that_cannot_be_are_refused),
        cmocka_unit_test(options_change_while_a_node_runs_or_stay_as_a_whole),
        cmocka_unit_test(a_server_that_failed_in_its_thread_is_freed_by_another),
        cmocka_unit_test(a_server_that_waited_for_its_port_runs_in_another_thread),
        cmocka_unit_test(a_server_that_is_freed_in_its_own_step_ends_the_process),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
