#include "io/crash.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/last_words.h"
#include "base/memory.h"
#include "io/backend.h"
#include "io/tls_stream.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#ifndef sigev_notify_thread_id
#define sigev_notify_thread_id _sigev_un._tid /* glibc has no public name for it before 2.41. */
#endif

enum {
    CPU_TICK_MS = 10,
    WALL_TICK_MS = 1000,
    HANDLER_STACK_SIZE = 256 * 1024, /* The fault may be a stack overflow. */
    HANDLER_SECONDS = 2,             /* `on_fault` may deadlock, for example in malloc. */
};

enum tick { TICK_CPU, TICK_WALL, TICKS };

static const int fatal_signals[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP};
enum { FATAL_SIGNALS = sizeof fatal_signals / sizeof fatal_signals[0] };

struct guard_state {
    struct sigaction actions_before[FATAL_SIGNALS];
    stack_t stack_before;
    timer_t timers[TICKS];
    size_t timer_count;
    bool has_run; /* The thread has used CPU time since the last wall tick. */
    alignas(16) uint8_t stack[HANDLER_STACK_SIZE];
};

/* A signal handler has no other way to find its context. */
static thread_local struct io_guard *guard_in_use;

/* ---- signals ---- */

static void restore_actions(const struct guard_state *state)
{
    for (size_t i = 0; i < FATAL_SIGNALS; i++) {
        (void)sigaction(fatal_signals[i], &state->actions_before[i], NULL);
    }
}

/* Passes the signal on to the earlier action: the default one, or that of a sanitizer. */
static void on_fatal_signal(int number, siginfo_t *info, void *)
{
    struct io_guard *guard = guard_in_use;
    const bool is_sent = info->si_code <= 0;
    if (guard == NULL) {
        (void)signal(number, SIG_DFL); /* Another thread has the fault. */
    } else {
        restore_actions(guard->backend);
        if (!is_sent || info->si_pid == getpid()) {
            const struct sigaction once = {.sa_handler = raise_fatal,
                                           .sa_flags = (int)SA_RESETHAND};
            (void)sigaction(SIGALRM, &once, NULL);
            (void)alarm(HANDLER_SECONDS);
            guard->on_fault(guard, number);
            (void)alarm(0);
        }
    }
    /* Other signals recur when the faulting instruction is repeated. */
    if (is_sent || number == SIGTRAP || number == SIGSYS) {
        raise_fatal(number);
    }
}

static void on_timer(int, siginfo_t *info, void *)
{
    struct io_guard *guard = guard_in_use;
    if (guard == NULL || info->si_code != SI_TIMER) {
        return;
    }
    struct guard_state *state = guard->backend;
    const bool is_wall = info->si_value.sival_int == TICK_WALL;
    const bool has_run = state->has_run;
    const int errno_before = errno;
    state->has_run = !is_wall;
    const char *reason = is_wall && has_run
                             ? NULL
                             : guard->on_tick(guard, is_wall ? WALL_TICK_MS : CPU_TICK_MS, is_wall);
    if (reason != NULL) {
        last_words("kvapp: watchdog: %s", reason);
        (void)raise(SIGABRT);
    }
    errno = errno_before;
}

static bool start_timer(struct guard_state *state, clockid_t clock, enum tick tick, long ms)
{
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID,
                             .sigev_signo = SIGVTALRM,
                             .sigev_value.sival_int = (int)tick};
    event.sigev_notify_thread_id = gettid();
    timer_t *timer = &state->timers[state->timer_count];
    if (timer_create(clock, &event, timer) != 0) {
        return false;
    }
    state->timer_count++;
    const struct timespec period = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000 * 1000};
    return timer_settime(*timer, 0, &(struct itimerspec){period, period}, NULL) == 0;
}

bool io_guard_start(struct io_guard *guard)
{
    CHECK(guard_in_use == NULL);
    struct guard_state *state = memory_new(1, sizeof *state);
    guard->backend = state;
    guard_in_use = guard;
    const stack_t stack = {.ss_sp = state->stack, .ss_size = sizeof state->stack};
    (void)sigaltstack(&stack, &state->stack_before);
    struct sigaction action = {.sa_sigaction = on_fatal_signal,
                               .sa_flags = SA_SIGINFO | SA_ONSTACK | SA_RESTART};
    (void)sigemptyset(&action.sa_mask);
    (void)sigaddset(&action.sa_mask, SIGVTALRM);
    for (size_t i = 0; i < FATAL_SIGNALS; i++) {
        (void)sigaction(fatal_signals[i], &action, &state->actions_before[i]);
    }
    action.sa_sigaction = on_timer;
    (void)sigaction(SIGVTALRM, &action, NULL);
    return start_timer(state, CLOCK_THREAD_CPUTIME_ID, TICK_CPU, CPU_TICK_MS) &&
           start_timer(state, CLOCK_MONOTONIC, TICK_WALL, WALL_TICK_MS);
}

void io_guard_stop(struct io_guard *guard)
{
    struct guard_state *state = guard->backend;
    for (size_t i = 0; i < state->timer_count; i++) {
        (void)timer_delete(state->timers[i]);
    }
    (void)signal(SIGVTALRM, SIG_IGN); /* A tick may be pending. */
    restore_actions(state);
    (void)sigaltstack(&state->stack_before, NULL);
    guard_in_use = NULL;
    guard->backend = NULL;
    free(state);
}

/* ---- the rest ---- */

void io_send_before_crash(struct io *io, struct io_stream *stream, struct slice bytes)
{
    const int fd = stream->is_proxy ? -1 : io_stream_descriptor(io, stream);
    if (fd < 0) {
        return;
    }
    const struct slice out = stream->tls == NULL ? bytes : tls_encrypt_now(stream->tls, bytes);
    const ssize_t sent = send(fd, out.data, out.size, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (stream->tls != NULL && sent > 0) {
        tls_note_sent(stream->tls, (size_t)sent);
    }
}

uint64_t io_oom_kills(void)
{
    static const char name[] = "oom_kill ";
    uint64_t count = 0;
    char line[128];
    FILE *file = fopen("/proc/vmstat", "re");
    if (file == NULL) {
        return 0;
    }
    while (fgets(line, sizeof line, file) != NULL) {
        if (strncmp(line, name, strlen(name)) == 0) {
            count = strtoull(line + strlen(name), NULL, 10);
        }
    }
    (void)fclose(file);
    return count;
}

uint64_t io_program_id(void)
{
    struct stat file = {0};
    (void)stat("/proc/self/exe", &file);
    return hash_bytes_seeded(&file.st_size, sizeof file.st_size, (uint64_t)file.st_mtime);
}
