/*
 * The libuv backend, for systems that forbid io_uring: setup, turns, signals and files. Sockets are
 * in libuv_stream.c and libuv_listen.c.
 *
 * A turn is one uv_run(UV_RUN_ONCE), and a timer limits its wait. A turn that must not wait uses
 * UV_RUN_NOWAIT. libuv counts in milliseconds, so a wait can end up to one millisecond late. File
 * operations are blocking system calls (posix_file.h) in libuv's threads.
 */
#include "io/libuv.h"

#include "base/memory.h"
#include "io/posix.h"
#include "io/posix_file.h"
#include "io/resolver.h"
#include "kvapp/err.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* io_run may return early, but it must wait even if nothing is in flight. */
enum { WAIT_MS_MAX = 60 * 1000 };

/* ---- the turn ---- */

void libuv_turn(struct libuv *libuv)
{
    if (!libuv->has_time) {
        libuv->has_time = true;
        libuv->io.now_us = posix_now_us();
    }
}

/* The timer may fire before uv_run starts to wait. uv_stop makes sure that uv_run then does not
 * wait forever. */
static void on_deadline(uv_timer_t *timer)
{
    uv_stop(timer->loop);
}

/* Returns the milliseconds until `until_us`, rounded up. libuv has a clock of its own. */
static uint64_t wait_ms(struct libuv *libuv, uint64_t until_us)
{
    uv_update_time(&libuv->loop);
    uint64_t now_us = posix_now_us();
    if (until_us <= now_us) {
        return 0;
    }
    uint64_t until_ms = until_us / 1000 + (until_us % 1000 != 0);
    uint64_t wait = until_ms - now_us / 1000;
    return wait < WAIT_MS_MAX ? wait : WAIT_MS_MAX;
}

static int libuv_run(struct io *io, uint64_t until_us)
{
    struct libuv *libuv = libuv_of(io);
    libuv->has_time = false;
    uint64_t wait = until_us == 0 ? 0 : wait_ms(libuv, until_us);
    if (wait > 0) {
        int err = uv_timer_start(&libuv->deadline, on_deadline, wait, 0);
        CHECK(err == 0);
    }
    (void)uv_run(&libuv->loop, wait > 0 ? UV_RUN_ONCE : UV_RUN_NOWAIT);
    (void)uv_timer_stop(&libuv->deadline);
    libuv_turn(libuv);
    return 0;
}

/* ---- signals ---- */

enum { SIGNALS_MAX = 3 };

struct libuv_signal {
    struct libuv *libuv;
    struct io_signal *signal;         /* NULL: stopped */
    uv_signal_t handles[SIGNALS_MAX]; /* one for each of signal_numbers */
    struct sigaction before[SIGNALS_MAX];
    int count; /* how many signals it takes: SIGHUP, the last one, may be left to the program */
    int open;
};

static const int signal_numbers[SIGNALS_MAX] = {SIGTERM, SIGINT, SIGHUP};

static void on_signal(uv_signal_t *handle, int number)
{
    struct libuv_signal *own = handle->data;
    libuv_turn(own->libuv);
    if (own->signal != NULL) {
        own->signal->on_done(own->signal, number);
    }
}

static void on_signal_closed(uv_handle_t *handle)
{
    struct libuv_signal *own = handle->data;
    own->open--;
    if (own->open == 0) {
        free(own);
    }
}

static void libuv_signal_stop(struct io *, struct io_signal *signal)
{
    struct libuv_signal *own = signal->backend;
    signal->backend = NULL;
    own->signal = NULL;
    for (int i = 0; i < SIGNALS_MAX && i < own->count; i++) {
        uv_close((uv_handle_t *)&own->handles[i], on_signal_closed);
        /* libuv restores the default action, but the program may have had a handler of its own. */
        int err = sigaction(signal_numbers[i], &own->before[i], NULL);
        CHECK(err == 0);
    }
}

static int libuv_signal_start(struct io *io, struct io_signal *signal)
{
    struct libuv *libuv = libuv_of(io);
    struct libuv_signal *own = memory_new(1, sizeof *own);
    const int count = signal->takes_hangup ? 3 : 2;
    *own = (struct libuv_signal){.libuv = libuv, .signal = signal, .count = count, .open = count};
    signal->backend = own;
    int result = 0;
    for (int i = 0; i < count; i++) {
        int err = sigaction(signal_numbers[i], NULL, &own->before[i]);
        CHECK(err == 0);
        err = uv_signal_init(&libuv->loop, &own->handles[i]);
        CHECK(err == 0);
        own->handles[i].data = own;
        err = uv_signal_start(&own->handles[i], on_signal, signal_numbers[i]);
        result = result == 0 ? err : result;
    }
    if (result != 0) {
        libuv_signal_stop(io, signal);
    }
    return result;
}

/* ---- watching a descriptor ---- */

struct libuv_watch {
    struct libuv *libuv;
    struct io_watch *watch;
    uv_poll_t poll;
};

static void on_readable(uv_poll_t *poll, int, int)
{
    struct libuv_watch *own = CONTAINER_OF(poll, struct libuv_watch, poll);
    libuv_turn(own->libuv);
    own->watch->on_readable(own->watch);
}

static void on_watch_closed(uv_handle_t *handle)
{
    free(CONTAINER_OF(handle, struct libuv_watch, poll));
}

static void libuv_watch_start(struct io *io, struct io_watch *watch, int fd)
{
    struct libuv_watch *own = memory_new(1, sizeof *own);
    own->libuv = libuv_of(io);
    own->watch = watch;
    watch->backend = own;
    int err = uv_poll_init(&own->libuv->loop, &own->poll, fd);
    CHECK(err == 0);
    err = uv_poll_start(&own->poll, UV_READABLE, on_readable);
    CHECK(err == 0);
}

static void libuv_watch_stop(struct io *, struct io_watch *watch)
{
    struct libuv_watch *own = watch->backend;
    watch->backend = NULL;
    uv_close((uv_handle_t *)&own->poll, on_watch_closed);
}

/* ---- files ---- */

struct libuv_work {
    struct libuv_work *next_idle; /* in libuv.idle_works */
    uv_work_t work;
    struct libuv *libuv;
    struct io_file_op *op;
    struct io_file_task task;
};

static void on_work(uv_work_t *work)
{
    struct libuv_work *own = CONTAINER_OF(work, struct libuv_work, work);
    posix_file_task_run(&own->task);
}

static void on_work_done(uv_work_t *work, int status)
{
    struct libuv_work *own = CONTAINER_OF(work, struct libuv_work, work);
    CHECK(status == 0);
    libuv_turn(own->libuv);
    struct io_file_op *op = own->op;
    int64_t result = io_file_task_finish(&own->task, op);
    own->next_idle = own->libuv->idle_works;
    own->libuv->idle_works = own;
    op->on_done(op, result);
}

static struct libuv_work *work_new(struct libuv *libuv)
{
    struct libuv_work *own = libuv->idle_works;
    if (own == NULL) {
        own = memory_new(1, sizeof *own);
    } else {
        libuv->idle_works = own->next_idle;
    }
    *own = (struct libuv_work){.libuv = libuv};
    return own;
}

/* The first work starts libuv's threads, which inherit the signal mask. They must not take a signal
 * that the program blocks later, or Ctrl-C would end a tool without its cleanup. */
static void queue_work(struct libuv *libuv, struct libuv_work *own)
{
    const bool is_first = !libuv->has_queued_work;
    sigset_t ending;
    sigset_t before;
    if (is_first) {
        (void)sigemptyset(&ending);
        (void)sigaddset(&ending, SIGINT);
        (void)sigaddset(&ending, SIGTERM);
        (void)sigaddset(&ending, SIGHUP);
        CHECK(pthread_sigmask(SIG_BLOCK, &ending, &before) == 0);
    }
    CHECK(uv_queue_work(&libuv->loop, &own->work, on_work, on_work_done) == 0);
    if (is_first) {
        CHECK(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
    }
    libuv->has_queued_work = true;
}

static void libuv_file_start(struct io *io, struct io_file_op *op,
                             const struct io_file_request *request)
{
    struct libuv *libuv = libuv_of(io);
    struct libuv_work *own = work_new(libuv);
    own->op = op;
    io_file_task_init(&own->task, request);
    queue_work(libuv, own);
}

/* ---- life ---- */

static void libuv_free(struct io *io)
{
    struct libuv *libuv = libuv_of(io);
    uv_close((uv_handle_t *)&libuv->deadline, NULL);
    /* Completes closings that need no waiting, such as that of a stopped signal. */
    (void)uv_run(&libuv->loop, UV_RUN_NOWAIT);
    int err = uv_loop_close(&libuv->loop);
    CHECK(err == 0);
    free(libuv->receive_buffer);
    while (libuv->idle_works != NULL) {
        struct libuv_work *own = libuv->idle_works;
        libuv->idle_works = own->next_idle;
        free(own);
    }
    io_base_done(&libuv->io);
    free(libuv);
}

static const struct io_calls libuv_calls = {
    .name = "portable",
    .make = libuv_new,
    .free = libuv_free,
    .run = libuv_run,
    .clock_us = posix_clock_us,
    .wall_ms = posix_wall_ms,
    .random = posix_random,
    .memory = posix_memory,
    .signal_start = libuv_signal_start,
    .signal_stop = libuv_signal_stop,
    .resolve = resolver_resolve,
    .query_start = resolver_start,
    .query_cancel = resolver_cancel,
    .adopt = libuv_adopt,
    .watch_start = libuv_watch_start,
    .watch_stop = libuv_watch_stop,
    .listen = libuv_listen,
    .connect_start = libuv_connect_start,
    .connect_cancel = libuv_connect_cancel,
    .file_start = libuv_file_start,
    .lock = posix_file_lock,
    .map = posix_map,
    .unmap = posix_unmap,
    .forget = posix_file_forget,
    .sector_size = posix_file_sector_size,
    .file_id = posix_file_id,
    .file_close = posix_file_close,
};

/* Checks that descriptors are left for a loop of libuv, which takes six. If the first loop of a
 * process gets none for its signals, libuv ends the process. Returns 0 or the system's error. */
static int find_descriptors(void)
{
    int found[8];
    size_t count = 0;
    int err = 0;
    while (count < sizeof found / sizeof found[0] && err == 0) {
        found[count] = eventfd(0, EFD_CLOEXEC);
        err = found[count] < 0 ? -errno : 0;
        count += err == 0;
    }
    while (count > 0) {
        (void)close(found[--count]);
    }
    return err;
}

int libuv_new(char *reason, size_t reason_size, struct io **ret_io)
{
    struct libuv *libuv = memory_new(1, sizeof *libuv);
    int err = find_descriptors();
    err = err != 0 ? err : uv_loop_init(&libuv->loop);
    if (err != 0) {
        (void)snprintf(reason, reason_size, "uv_loop_init: %s", io_error_sentence(err));
        free(libuv);
        return KV_ERR_IO;
    }
    err = uv_timer_init(&libuv->loop, &libuv->deadline);
    CHECK(err == 0);
    posix_ignore_sigpipe();
    io_base_init(&libuv->io, &libuv_calls, posix_now_us());
    libuv->receive_buffer = memory_grow(NULL, LIBUV_RECEIVE_SIZE);
    *ret_io = &libuv->io;
    return 0;
}
