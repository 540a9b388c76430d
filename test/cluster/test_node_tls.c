/* TLS between servers, in a simulated world: clusters that change over, and servers without it. */
#include "../io/certificates.h"

#include "cluster/node.h"
#include "cluster/peers/peers.h"
#include "io/tls.h"
#include "server/server.h"
#include "sim/world/sim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { SERVERS = 3, SEGMENT_SIZE = 4 * 1024 * 1024 };

static const uint64_t SECOND_US = 1000 * 1000;

struct server {
    struct sim_host *host;
    struct io *io;
    struct kvapp_node *node;
    struct kvapp_node_options options;
    char said[100000];
};

struct scene {
    struct sim_world *world;
    struct server servers[SERVERS];
};

static char directory[] = "/tmp/kvapp-node-tls-XXXXXX";
static char authority[64];
static char certificate[64];
static char other_certificate[64]; /* of a server that is no member */

static void log_line(void *context, enum kvapp_log_level level, const char *line)
{
    struct server *server = context;
    (void)level;
    size_t used = strlen(server->said);
    (void)snprintf(server->said + used, sizeof server->said - used, "%s\n", line);
}

/* `first_certificate` is that of the first server. */
static void begin(struct scene *scene, uint64_t seed, const enum kvapp_tls modes[SERVERS],
                  const char *first_certificate)
{
    scene->world = sim_world_new(seed);
    for (size_t i = 0; i < SERVERS; i++) {
        struct server *server = &scene->servers[i];
        char address[32];
        char error[512];
        (void)snprintf(address, sizeof address, "10.0.0.%zu", i + 1);
        server->host = sim_host_new(scene->world, address);
        assert_int_equal(sim_disk_make_path(server->host, "/data"), 0);
        sim_host_boot(server->host, &server->io);
        kvapp_node_options_init(&server->options);
        server->options.node_id = i + 1;
        server->options.cluster = "10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000";
        server->options.data_dir = "/data";
        server->options.segment_size = SEGMENT_SIZE;
        server->options.log = log_line;
        server->options.log_context = server;
        server->options.tls = modes[i];
        server->options.tls_certificate = i == 0 ? first_certificate : certificate;
        server->options.tls_authorities = authority;
        int err = node_new_on(server->io, &server->options, error, sizeof error, &server->node);
        assert_int_equal(err, 0);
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

/* Returns the hash of the run. */
static uint64_t end(struct scene *scene)
{
    uint64_t hash = sim_world_hash(scene->world);
    for (size_t i = 0; i < SERVERS; i++) {
        sim_host_crash(scene->servers[i].host, SIM_CRASH_KILL);
        kvapp_node_free(scene->servers[i].node);
        io_free(scene->servers[i].io);
    }
    sim_world_free(scene->world);
    return hash;
}

static size_t encrypted(const struct scene *scene)
{
    size_t count = 0;
    for (size_t i = 0; i < SERVERS; i++) {
        const struct peers *peers = scene->servers[i].node->peers;
        for (size_t slot = 0; slot < peers->outbound_count; slot++) {
            const struct outbound *outbound = &peers->outbounds[slot];
            assert_int_equal(outbound->state, OUTBOUND_UP);
            count += io_tls_is_ready(outbound->stream) ? 1 : 0;
        }
    }
    return count;
}

static void change(struct scene *scene, enum kvapp_tls mode)
{
    for (size_t i = 0; i < SERVERS; i++) {
        struct server *server = &scene->servers[i];
        char error[512];
        server->options.tls = mode;
        int err = kvapp_node_change_options(server->node, &server->options, error, sizeof error);
        assert_int_equal(err, 0);
        sim_host_wake(server->host);
        run_for(scene, 1);
    }
}

static uint64_t change_over(uint64_t seed)
{
    static const enum kvapp_tls off[SERVERS] = {KVAPP_TLS_OFF, KVAPP_TLS_OFF, KVAPP_TLS_OFF};
    struct scene *scene = calloc(1, sizeof *scene);
    begin(scene, seed, off, certificate);
    run_for(scene, 5);
    const uint64_t term = kvapp_node_term(scene->servers[0].node);
    assert_int_equal(encrypted(scene), 0);
    change(scene, KVAPP_TLS_ALLOW);
    change(scene, KVAPP_TLS_REQUIRE);
    assert_int_equal(encrypted(scene), SERVERS * (SERVERS - 1));
    run_for(scene, 30);
    assert_int_equal(encrypted(scene), SERVERS * (SERVERS - 1));
    change(scene, KVAPP_TLS_ALLOW);
    change(scene, KVAPP_TLS_OFF);
    sim_link_reset(scene->servers[0].host, scene->servers[1].host);
    run_for(scene, 5);
    assert_int_equal(encrypted(scene), 4);
    assert_int_equal(kvapp_node_term(scene->servers[0].node), term);
    uint64_t hash = end(scene);
    free(scene);
    return hash;
}

static void connections_change_to_tls_without_an_election(void **state)
{
    (void)state;
    const uint64_t first = change_over(1);
    assert_true(change_over(1) == first);
    assert_true(change_over(2) != first);
}

static void a_server_that_allows_tls_also_talks_to_plain_ones(void **state)
{
    (void)state;
    static const enum kvapp_tls mixed[SERVERS] = {KVAPP_TLS_OFF, KVAPP_TLS_ALLOW, KVAPP_TLS_ALLOW};
    struct scene *scene = calloc(1, sizeof *scene);
    begin(scene, 3, mixed, certificate);
    run_for(scene, 5);
    assert_int_equal(encrypted(scene), 2);
    assert_non_null(strstr(scene->servers[1].said, "retrying without TLS"));
    assert_non_null(strstr(scene->servers[0].said, "it uses TLS, but this server has no"));
    (void)end(scene);
    free(scene);
}

static void a_plain_server_is_told_that_tls_is_required(void **state)
{
    (void)state;
    static const enum kvapp_tls mixed[SERVERS] = {KVAPP_TLS_OFF, KVAPP_TLS_REQUIRE,
                                                  KVAPP_TLS_REQUIRE};
    static const char sentence[] = "requires TLS (--tls require), but node 1 connected without TLS";
    struct scene *scene = calloc(1, sizeof *scene);
    begin(scene, 4, mixed, certificate);
    run_for(scene, 5);
    assert_non_null(strstr(scene->servers[0].said, sentence));
    assert_non_null(strstr(scene->servers[1].said, sentence));
    assert_int_equal(kvapp_node_leader(scene->servers[1].node), 0); /* A new cluster needs all. */
    assert_int_equal(kvapp_node_leader(scene->servers[0].node), 0);
    (void)end(scene);
    free(scene);
}

static void a_certificate_of_another_host_does_not_make_a_member(void **state)
{
    (void)state;
    static const enum kvapp_tls on[SERVERS] = {KVAPP_TLS_REQUIRE, KVAPP_TLS_REQUIRE,
                                               KVAPP_TLS_REQUIRE};
    static const char sentence[] =
        "the certificate of node 1 (web server) does not match the host of any member";
    struct scene *scene = calloc(1, sizeof *scene);
    begin(scene, 5, on, certificate);
    run_for(scene, 5);
    struct server *first = &scene->servers[0];
    char error[512];
    sim_host_crash(first->host, SIM_CRASH_KILL);
    kvapp_node_free(first->node);
    io_free(first->io);
    sim_host_boot(first->host, &first->io);
    first->options.tls_certificate = other_certificate;
    assert_int_equal(node_new_on(first->io, &first->options, error, sizeof error, &first->node), 0);
    run_for(scene, 5);
    assert_non_null(strstr(scene->servers[0].said, sentence));
    assert_non_null(strstr(scene->servers[1].said, sentence));
    assert_non_null(strstr(scene->servers[1].said, "is not valid for the name 10.0.0.1"));
    assert_int_not_equal(kvapp_node_leader(scene->servers[1].node), 0);
    assert_int_equal(kvapp_node_leader(scene->servers[0].node), 0);
    (void)end(scene);
    free(scene);
}

static void copy(const char *from, const char *to, const char *mode)
{
    char bytes[8192];
    FILE *file = fopen(from, "r");
    const size_t size = fread(bytes, 1, sizeof bytes, file);
    (void)fclose(file);
    file = fopen(to, mode);
    assert_int_equal(fwrite(bytes, 1, size, file), size);
    (void)fclose(file);
}

/* The first server has a certificate of another authority than the others, and all trust both. */
static void an_authority_that_a_member_needs_stays_trusted(void **state)
{
    (void)state;
    static const enum kvapp_tls on[SERVERS] = {KVAPP_TLS_REQUIRE, KVAPP_TLS_REQUIRE,
                                               KVAPP_TLS_REQUIRE};
    char second[64];
    char own[64];
    char only_second[64];
    (void)snprintf(second, sizeof second, "%s/second.pem", directory);
    (void)snprintf(own, sizeof own, "%s/own.pem", directory);
    (void)snprintf(only_second, sizeof only_second, "%s/only.pem", directory);
    certificate_write(&(struct certificate){.path = second, .name = "second"});
    certificate_write(&(struct certificate){
        .path = own, .issuer = second, .name = "own", .names = "IP:10.0.0.1"});
    copy(second, only_second, "w");
    copy(authority, second, "a");
    char first[sizeof authority];
    memcpy(first, authority, sizeof authority);
    memcpy(authority, second, sizeof authority);
    struct scene *scene = calloc(1, sizeof *scene);
    begin(scene, 6, on, own);
    run_for(scene, 5);
    assert_int_equal(encrypted(scene), SERVERS * (SERVERS - 1));
    copy(only_second, second, "w");
    run_for(scene, 25);
    assert_non_null(strstr(scene->servers[0].said, "another server has a certificate (server)"));
    assert_non_null(strstr(scene->servers[1].said, "(authority) that is not in"));
    for (size_t i = 1; i < SERVERS; i++) {
        sim_link_reset(scene->servers[0].host, scene->servers[i].host);
    }
    run_for(scene, 5);
    assert_int_equal(encrypted(scene), SERVERS * (SERVERS - 1));
    (void)end(scene);
    free(scene);
    memcpy(authority, first, sizeof authority);
    (void)unlink(second);
    (void)unlink(own);
    (void)unlink(only_second);
}

static void write_certificates(void)
{
    struct certificate server = {.path = certificate,
                                 .issuer = authority,
                                 .name = "server",
                                 .names = "IP:10.0.0.1,IP:10.0.0.2,IP:10.0.0.3"};
    assert_non_null(mkdtemp(directory));
    (void)snprintf(authority, sizeof authority, "%s/authority.pem", directory);
    (void)snprintf(certificate, sizeof certificate, "%s/server.pem", directory);
    (void)snprintf(other_certificate, sizeof other_certificate, "%s/other.pem", directory);
    certificate_write(&(struct certificate){.path = authority, .name = "authority"});
    certificate_write(&server);
    server.path = other_certificate;
    server.name = "web server";
    server.names = "IP:10.0.0.4,DNS:web.example";
    certificate_write(&server);
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        cmocka_unit_test(connections_change_to_tls_without_an_election),
        cmocka_unit_test(a_server_that_allows_tls_also_talks_to_plain_ones),
        cmocka_unit_test(a_plain_server_is_told_that_tls_is_required),
        cmocka_unit_test(a_certificate_of_another_host_does_not_make_a_member),
        cmocka_unit_test(an_authority_that_a_member_needs_stays_trusted),
    };
    write_certificates();
    int failed = cmocka_run_group_tests(cases, NULL, NULL);
    (void)unlink(authority);
    (void)unlink(certificate);
    (void)unlink(other_certificate);
    (void)rmdir(directory);
    return failed;
}
