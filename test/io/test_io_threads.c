/*
 * What only network threads have to get right. The contract of their streams is tested by
 * test_io_stream.c and test_io_tls.c, which run with threads, too (io_world.h).
 */
#include "io_end.h"

#include "base/memory.h"
#include "io/address.h"
#include "io/threads/call_queue.h"
#include "io/tls.h"

#include "certificates.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

enum { MIB = 1024 * 1024 };

static void start_threads(struct world *world)
{
    char reason[200];
    assert_int_equal(io_threads_start(world->io, 2, reason, sizeof reason), 2);
}

/* ---- the queue ---- */

enum { CALLS = 20000, CALL_SIZE_MAX = 100000 };

struct exchange {
    struct call_queue queue;
    uint8_t *pattern;
    int64_t count; /* calls that were run */
};

static struct slice bytes_of_call(const struct exchange *exchange, int64_t number)
{
    const size_t size = number % 1000 == 999 ? CALL_SIZE_MAX : (size_t)number % 301;
    return slice_of(exchange->pattern + number % 100, size);
}

static void on_call(void *subject, int64_t number, struct slice bytes)
{
    struct exchange *exchange = subject;
    assert_int_equal(number, exchange->count++);
    assert_true(slice_equal(bytes, bytes_of_call(exchange, number)));
}

static void *put_calls(void *context)
{
    struct exchange *exchange = context;
    for (int64_t i = 0; i < CALLS; i++) {
        call_queue_put(&exchange->queue, on_call, exchange, i, bytes_of_call(exchange, i));
        if (i % 7 == 0 || i == CALLS - 1) {
            (void)call_queue_publish(&exchange->queue);
        }
    }
    /* This one is never published, and must not leak. */
    call_queue_put(&exchange->queue, on_call, exchange, 0, bytes_of_call(exchange, 999));
    return NULL;
}

static void calls_of_every_size_reach_another_thread_in_order(void **state)
{
    (void)state;
    struct exchange exchange = {.pattern = pattern_new(CALL_SIZE_MAX + 100)};
    pthread_t writer;
    call_queue_init(&exchange.queue);
    assert_int_equal(pthread_create(&writer, NULL, put_calls, &exchange), 0);
    while (exchange.count < CALLS) {
        if (call_queue_run(&exchange.queue) == 0) {
            (void)usleep(100);
        }
    }
    assert_int_equal(pthread_join(writer, NULL), 0);
    assert_false(call_queue_has_calls(&exchange.queue));
    call_queue_done(&exchange.queue);
    free(exchange.pattern);
}

/* ---- while the main thread is busy ---- */

static int accept_raw(struct world *world, struct accepting *accepting, struct end *ret_server)
{
    const int fd = raw_connect(&accepting->address);
    turn_until(world, &accepting->any);
    end_init(ret_server, world, world->io);
    ret_server->stream = accepting->streams[0];
    accepting->streams[0] = NULL;
    return fd;
}

static void a_flood_waits_in_the_socket_while_the_main_thread_is_busy(void **state)
{
    struct world *world = *state;
    enum { SIZE = 64 * MIB, IDLE_ROUNDS = 20 };
    start_threads(world);
    struct accepting *accepting = accepting_new(world->io, "127.0.0.1:0");
    struct end server;
    const int fd = accept_raw(world, accepting, &server);
    uint8_t *bytes = memory_new(1, SIZE);
    end_receive(&server);
    io_submit(world->io);
    size_t sent = 0;
    for (int idle = 0; idle < IDLE_ROUNDS && sent < SIZE;) {
        const ssize_t size = send(fd, bytes + sent, SIZE - sent, MSG_DONTWAIT);
        sent += size > 0 ? (size_t)size : 0;
        idle = size > 0 ? 0 : idle + 1;
        (void)usleep(size > 0 ? 0 : 2000);
    }
    assert_true(sent < SIZE);
    receive_bytes(&server, sent);
    assert_int_equal(close(fd), 0);
    end_close(&server);
    accepting_free(world->io, accepting);
    free(bytes);
}

static void connections_wait_in_the_backlog_while_the_main_thread_is_busy(void **state)
{
    struct world *world = *state;
    enum { CLIENTS = 200, ACCEPTED_EARLY_MAX = 64 };
    start_threads(world);
    struct accepting *accepting = accepting_new(world->io, "127.0.0.1:0");
    turn_for(world, 20);
    const size_t before = descriptors_open();
    int fds[CLIENTS];
    for (size_t i = 0; i < CLIENTS; i++) {
        fds[i] = raw_connect(&accepting->address);
    }
    (void)usleep(20 * 1000);
    assert_true(descriptors_open() <= before + CLIENTS + ACCEPTED_EARLY_MAX);
    while (accepting->count < CLIENTS) {
        accepting->any = false;
        turn_until(world, &accepting->any);
    }
    for (size_t i = 0; i < CLIENTS; i++) {
        assert_int_equal(close(fds[i]), 0);
    }
    accepting_free(world->io, accepting);
}

/* ---- the change to TLS ---- */

/* The thread has reported the beginning of the handshake, but the owner has not seen it. */
static void tls_gets_what_was_on_its_way_when_it_started(void **state)
{
    struct world *world = *state;
    char path[] = "/tmp/kvapp-threads-XXXXXX";
    char reason[300];
    struct io_tls *tls = NULL;
    assert_int_equal(close(mkstemp(path)), 0);
    certificate_write(&(struct certificate){.path = path, .name = "both"});
    const struct io_tls_options options = {.certificate = path, .authorities = path};
    assert_int_equal(io_tls_new(world->io, &options, reason, sizeof reason, &tls), 0);
    assert_int_equal(unlink(path), 0);

    struct end client;
    struct end server;
    start_threads(world);
    local_pair(world, &client, &server);
    end_receive(&server);
    end_send(&client, "plain", 5);
    receive_bytes(&server, 5);
    while (!client.sent) {
        turn_for(world, 1);
    }
    io_tls_connect(world->io, client.stream, tls, NULL);
    end_send(&client, "secret", 6);
    io_submit(world->io);
    (void)usleep(20 * 1000);

    io_tls_accept(world->io, server.stream, tls, IO_TLS_CLIENTS_IGNORED, NULL, slice_of(NULL, 0));
    io_tls_free(tls);
    end_send(&server, "early", 5);
    end_receive(&server);
    end_receive(&client);
    receive_bytes(&server, 11);
    receive_bytes(&client, 5);
    assert_memory_equal(server.got.data, "plainsecret", 11);
    assert_true(io_tls_is_ready(server.stream));
    end_close(&client);
    end_close(&server);
}

/* ---- life ---- */

static void an_io_works_alone_if_no_thread_can_be_started(void **state)
{
    struct world *world = *state;
    struct rlimit before;
    char reason[200] = "";
    turn_for(world, 1);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    const int first_free = dup(STDOUT_FILENO);
    assert_int_equal(close(first_free), 0);
    for (rlim_t left = 0; left <= 2; left++) {
        const struct rlimit low = {(rlim_t)first_free + left, before.rlim_max};
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &low), 0);
        const size_t count = io_threads_start(world->io, 2, reason, sizeof reason);
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
        assert_int_equal(count, 0);
        assert_non_null(strstr(reason, io_error_sentence(-EMFILE)));
    }
    struct end client;
    struct end server;
    local_pair(world, &client, &server);
    end_receive(&server);
    end_send(&client, "x", 1);
    receive_bytes(&server, 1);
    end_close(&client);
    end_close(&server);
}

static void network_threads_take_no_signals(void **state)
{
    struct world *world = *state;
    start_threads(world);
    DIR *tasks = opendir("/proc/self/task");
    size_t count = 0;
    for (const struct dirent *task = readdir(tasks); task != NULL; task = readdir(tasks)) {
        char path[300];
        char text[4096] = "";
        (void)snprintf(path, sizeof path, "/proc/self/task/%s/status", task->d_name);
        const int file = open(path, O_RDONLY);
        if (file >= 0 && read(file, text, sizeof text - 1) > 0 && strstr(text, "kvapp-network")) {
            const uint64_t blocked = strtoull(strstr(text, "SigBlk:") + 7, NULL, 16);
            assert_true((blocked >> (SIGTERM - 1) & blocked >> (SIGHUP - 1) & 1) != 0);
            count++;
        }
        (void)close(file);
    }
    (void)closedir(tasks);
    assert_int_equal(count, 2);
}

static void settling_closes_what_is_left_and_ends_the_threads(void **state)
{
    struct world *world = *state;
    start_threads(world);
    struct accepting *accepting = accepting_new(world->io, "127.0.0.1:0");
    struct end server;
    const int fd = accept_raw(world, accepting, &server);
    const struct io_address address = accepting->address;
    io_stream_close(world->io, server.stream, NULL);
    accepting_free(world->io, accepting);

    struct accepting again = {.accept.on_done = NULL};
    char text[ADDRESS_SIZE_MAX];
    address_text(&address, text);
    assert_int_equal(listen_on(world->io, &again, text), 0); /* The port is free at once. */
    io_listener_close(world->io, again.listener);

    io_settle(world->io);
    assert_int_equal(io_threads_count(world->io), 0);
    assert_int_equal(recv(fd, text, 1, 0), 0);
    assert_int_equal(close(fd), 0);
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        kernel_unit_test(calls_of_every_size_reach_another_thread_in_order),
        kernel_unit_test(a_flood_waits_in_the_socket_while_the_main_thread_is_busy),
        kernel_unit_test(connections_wait_in_the_backlog_while_the_main_thread_is_busy),
        kernel_unit_test(tls_gets_what_was_on_its_way_when_it_started),
        kernel_unit_test(an_io_works_alone_if_no_thread_can_be_started),
        kernel_unit_test(network_threads_take_no_signals),
        kernel_unit_test(settling_closes_what_is_left_and_ends_the_threads),
    };
    return run_on_backends("io_threads", cases, sizeof cases / sizeof cases[0]);
}
