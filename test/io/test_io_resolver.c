/*
 * Host names with the backends of the kernel. This file replaces the system's resolver for the
 * whole program, so that it can be silent.
 */
#include "io_end.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

typedef int (*resolver_fn)(const char *, const char *, const struct addrinfo *, struct addrinfo **);

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t answers = PTHREAD_COND_INITIALIZER;
static bool silent;
static int silent_questions;
static bool a_signal_was_open;

static int numbers(const char *hosts[2], const char *port, const struct addrinfo *hints,
                   struct addrinfo **ret_found)
{
    union {
        void *symbol;
        resolver_fn call;
    } real = {.symbol = dlsym(RTLD_NEXT, "getaddrinfo")};
    int err = real.call(hosts[0], port, hints, ret_found);
    return err != 0 || hosts[1] == NULL ? err
                                        : real.call(hosts[1], port, hints, &(*ret_found)->ai_next);
}

int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
                struct addrinfo **ret_found)
{
    const char *hosts[2] = {host, NULL};
    if ((hints->ai_flags & AI_NUMERICHOST) != 0) {
        return numbers(hosts, port, hints, ret_found);
    }
    sigset_t blocked;
    (void)pthread_sigmask(SIG_SETMASK, NULL, &blocked);
    (void)pthread_mutex_lock(&lock);
    a_signal_was_open =
        a_signal_was_open || (gettid() != getpid() && sigismember(&blocked, SIGUSR1) != 1);
    silent_questions += silent;
    while (silent) {
        (void)pthread_cond_wait(&answers, &lock);
    }
    (void)pthread_mutex_unlock(&lock);
    if (strcmp(host, "here") == 0) {
        hosts[0] = "127.0.0.1";
    } else if (strcmp(host, "twice") == 0) {
        hosts[0] = "127.0.0.9"; /* nothing listens there */
        hosts[1] = "127.0.0.1";
    } else if (strcmp(host, "repeated") == 0) {
        hosts[0] = "127.0.0.1";
        hosts[1] = "127.0.0.1";
    } else {
        return EAI_NONAME;
    }
    return numbers(hosts, port, hints, ret_found);
}

static void name_server(bool is_silent)
{
    (void)pthread_mutex_lock(&lock);
    silent = is_silent;
    silent_questions = 0;
    (void)pthread_cond_broadcast(&answers);
    (void)pthread_mutex_unlock(&lock);
}

/* ---- calls ---- */

struct call {
    struct io_dial dial;
    bool done;
    struct io_stream *stream;
    int64_t result;
};

static void on_dialed(struct io_dial *dial, struct io_stream *stream, int64_t result)
{
    struct call *call = CONTAINER_OF(dial, struct call, dial);
    assert_false(call->done);
    call->done = true;
    call->stream = stream;
    call->result = result;
}

static void call_start(struct world *world, struct call *call, const char *host,
                       const struct accepting *accepting)
{
    char text[64];
    (void)snprintf(text, sizeof text, "%s:%u", host,
                   accepting == NULL ? 9U : io_listener_port(accepting->listener));
    *call = (struct call){.dial.on_done = on_dialed};
    io_dial_start(world->io, &call->dial, text);
    assert_false(call->done);
}

static void call_end(struct world *world, struct call *call)
{
    if (!call->done) {
        turn_until(world, &call->done);
    }
    if (call->stream != NULL) {
        io_stream_close(world->io, call->stream, NULL);
    }
}

static size_t threads(void)
{
    size_t count = 0;
    DIR *tasks = opendir("/proc/self/task");
    assert_non_null(tasks);
    while (readdir(tasks) != NULL) {
        count++;
    }
    assert_int_equal(closedir(tasks), 0);
    return count;
}

/* Returns how many descriptors are open, with the one that the first turn may open. */
static size_t descriptors_kept(struct world *world)
{
    turn_for(world, 1);
    return descriptors_open();
}

/* Waits until all resolver threads have ended and closed their descriptors. */
static void threads_end(struct world *world, size_t descriptors)
{
    name_server(false);
    while (descriptors_open() > descriptors) {
        turn_for(world, 1);
    }
}

/* ---- cases ---- */

static void resolving_a_name_does_not_block_the_loop(void **state)
{
    struct world *world = *state;
    struct accepting *accepting = accepting_new(world->io, "127.0.0.1:0");
    size_t descriptors = descriptors_kept(world);
    struct call call;
    static const char *const hosts[] = {"here", "twice", "localhost"};
    for (size_t i = 0; i < 3; i++) {
        call_start(world, &call, hosts[i], accepting);
        call_end(world, &call);
        assert_int_equal(call.result, 0);
        assert_non_null(call.stream);
    }
    call_start(world, &call, "nobody", accepting);
    call_end(world, &call);
    assert_int_equal(call.result, IO_ERR_NAME_UNKNOWN);
    assert_false(a_signal_was_open);
    accepting_free(world->io, accepting);
    threads_end(world, descriptors);
}

static void a_silent_name_server_does_not_block_the_loop(void **state)
{
    struct world *world = *state;
    struct accepting *accepting = accepting_new(world->io, "127.0.0.1:0");
    enum { COUNT = 20 };
    size_t descriptors = descriptors_kept(world);
    struct call known;
    struct call unknown[COUNT];
    call_start(world, &known, "here", accepting);
    call_end(world, &known);
    name_server(true);
    size_t before = threads();
    uint64_t begun_us = io_now_us(world->io);
    for (int i = 0; i < COUNT; i++) {
        call_start(world, &unknown[i], "nobody", accepting);
    }
    call_start(world, &known, "here", accepting);
    call_end(world, &known);
    assert_non_null(known.stream);
    assert_true(io_now_us(world->io) - begun_us < 3 * 1000 * 1000);
    assert_true(threads() <= before + 2); /* one for each name */
    for (int i = 0; i < COUNT; i++) {
        assert_false(unknown[i].done);
        io_dial_cancel(world->io, &unknown[i].dial);
        call_end(world, &unknown[i]);
        assert_int_equal(unknown[i].result, -ECANCELED);
    }
    accepting_free(world->io, accepting);
    threads_end(world, descriptors);
}

/* A program that makes many ios, each with a request to the resolver. */
static void threads_are_bounded_and_outlive_their_io(void **state)
{
    struct world *world = *state;
    size_t before = threads();
    size_t descriptors = descriptors_kept(world);
    name_server(true);
    for (int i = 0; i < 100; i++) {
        struct world other = {.backend = world->backend};
        char reason[200];
        assert_int_equal(io_new(world->backend, reason, sizeof reason, &other.io), 0);
        struct call call;
        call_start(&other, &call, "nobody", NULL);
        turn_for(&other, 1);
        if (!call.done) {
            io_dial_cancel(other.io, &call.dial);
        }
        call_end(&other, &call);
        io_free(other.io);
    }
    assert_true(threads() <= before + 64);
    /* A child process has none of these threads and can start its own. */
    pid_t child = fork();
    if (child == 0) {
        char reason[200];
        struct world own = {.backend = world->backend};
        struct call call;
        (void)io_new(world->backend, reason, sizeof reason, &own.io);
        call_start(&own, &call, "nobody", NULL);
        turn_for(&own, 20);
        _exit(call.done);
    }
    int status = -1;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    threads_end(world, descriptors);
}

static void a_server_listens_on_every_address_of_its_name(void **state)
{
    struct world *world = *state;
    struct io_addresses addresses;
    assert_int_equal(io_resolve(world->io, "twice:0", &addresses), 0);
    assert_int_equal(addresses.count, 2);
    struct io_listeners listeners;
    struct accepting *any = accepting_new(world->io, "127.0.0.1:0");
    assert_int_equal(io_listen_all(world->io, &addresses, &any->accept, &listeners), 0);
    assert_int_equal(listeners.count, 2);
    static const char *const hosts[] = {"127.0.0.9", "127.0.0.1"};
    for (size_t i = 0; i < 2; i++) {
        char text[64];
        struct call call = {.dial.on_done = on_dialed};
        (void)snprintf(text, sizeof text, "%s:%u", hosts[i], io_listener_port(listeners.at[i]));
        io_dial_start(world->io, &call.dial, text);
        call_end(world, &call);
        assert_int_equal(call.result, 0);
    }
    io_listeners_close(world->io, &listeners);
    /* The address of another machine is ignored, unless it is the only one. */
    assert_int_equal(io_address_parse("192.0.2.1:0", &addresses.at[0]), 0);
    assert_int_equal(io_listen_all(world->io, &addresses, &any->accept, &listeners), 0);
    assert_int_equal(listeners.count, 1);
    io_listeners_close(world->io, &listeners);
    addresses.count = 1;
    assert_int_equal(io_listen_all(world->io, &addresses, &any->accept, &listeners),
                     -EADDRNOTAVAIL);
    accepting_free(world->io, any);
}

/* Two lines of /etc/hosts may have the same address, but a server can listen only once on it. */
static void repeated_addresses_of_the_resolver_are_used_once(void **state)
{
    struct world *world = *state;
    struct io_addresses addresses;
    assert_int_equal(io_resolve(world->io, "repeated:0", &addresses), 0);
    assert_int_equal(addresses.count, 1);
}

static void names_without_an_address_are_reported_in_time(void **state)
{
    struct world *world = *state;
    enum { LONG_US = 20 * 1000 * 1000, SHORT_US = 50 * 1000 };
    static const char *const nobody[] = {"nobody:1", "neither:1"};
    static const char *const one[] = {"nobody:1", "here:1"};
    static const char *const number[] = {"nobody:1", "127.0.0.1:1"};
    size_t descriptors = descriptors_kept(world);
    assert_true(io_none_resolves(nobody, 2, LONG_US));
    assert_false(io_none_resolves(one, 2, LONG_US));
    name_server(true);
    assert_false(io_none_resolves(number, 2, LONG_US));
    uint64_t begun_us = io_clock_us(world->io);
    assert_false(io_none_resolves(nobody, 2, SHORT_US));
    assert_in_range(io_clock_us(world->io) - begun_us, SHORT_US, LONG_US / 2);
    threads_end(world, descriptors);
}

/* The process ends while a thread still waits, without a memory leak. */
static void leave_a_question(void)
{
    char reason[200];
    struct world world = {.backend = IO_BACKEND_PORTABLE};
    struct call call;
    name_server(true);
    assert_int_equal(io_new(world.backend, reason, sizeof reason, &world.io), 0);
    call_start(&world, &call, "nobody", NULL);
    io_dial_cancel(world.io, &call.dial);
    call_end(&world, &call);
    io_free(world.io);
}

int main(void)
{
    const struct CMUnitTest cases[] = {
        kernel_unit_test(resolving_a_name_does_not_block_the_loop),
        kernel_unit_test(a_silent_name_server_does_not_block_the_loop),
        kernel_unit_test(threads_are_bounded_and_outlive_their_io),
        kernel_unit_test(a_server_listens_on_every_address_of_its_name),
        kernel_unit_test(repeated_addresses_of_the_resolver_are_used_once),
        kernel_unit_test(names_without_an_address_are_reported_in_time),
    };
    int failed = run_on_backends("io_resolver", cases, sizeof cases / sizeof cases[0]);
    leave_a_question();
    return failed;
}
