#include "io/crash.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/last_words.h"
#include "base/memory.h"
#include "io/backend.h"
#include "io/posix_file.h"
#include "io/tls_stream.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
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
    MAPPING_SIZE_MAX = 4096,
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
    _Alignas(16) uint8_t stack[HANDLER_STACK_SIZE];
};

/* A signal handler has no other way to find its context. */
static _Thread_local struct io_guard *guard_in_use;

/* ---- the mapping ---- */

static uint64_t generation_of(const struct stat *file)
{
    char boot_id[64];
    const int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return 0;
    }
    const ssize_t size = read(fd, boot_id, sizeof boot_id);
    (void)close(fd);
    return size <= 0 ? 0 : hash_bytes_seeded(boot_id, (size_t)size, file->st_ino) | 1;
}

/* Writes zeros instead of leaving a hole, so that a full disk is an error here, not a SIGBUS. */
static bool extend(int fd, size_t from, size_t size)
{
    static const uint8_t zeros[MAPPING_SIZE_MAX];
    errno = ENOSPC; /* for a short write */
    return from >= size || pwrite(fd, zeros, size - from, (off_t)from) == (ssize_t)(size - from);
}

int posix_map(struct io *io, const char *path, size_t size, struct io_mapping *ret_mapping)
{
    (void)io;
    CHECK(size <= MAPPING_SIZE_MAX);
    struct stat file = {0};
    void *bytes = MAP_FAILED;
    const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0 && fstat(fd, &file) == 0 && extend(fd, (size_t)file.st_size, size)) {
        bytes = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    }
    const int err = -errno;
    if (fd >= 0) {
        (void)close(fd);
    }
    if (bytes == MAP_FAILED) {
        (void)unlink(path);
        return err;
    }
    *ret_mapping = (struct io_mapping){.bytes = bytes,
                                       .size = size,
                                       .generation = generation_of(&file),
                                       .path = memory_copy_string(path)};
    return 0;
}

void posix_unmap(struct io *io, struct io_mapping *mapping)
{
    (void)io;
    (void)munmap(mapping->bytes, mapping->size);
    free(mapping->path);
}

/* Replaces the mapping by private memory with the same content, if it contains the address. */
static bool detach(const struct io_mapping *mapping, const void *address)
{
    uint8_t copy[MAPPING_SIZE_MAX];
    if (mapping == NULL || (uintptr_t)address - (uintptr_t)mapping->bytes >= mapping->size ||
        unlink(mapping->path) != 0) {
        return false;
    }
    memcpy(copy, mapping->bytes, mapping->size);
    if (mmap(mapping->bytes, mapping->size, PROT_READ | PROT_WRITE,
             MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) == MAP_FAILED) {
        return false;
    }
    memcpy(mapping->bytes, copy, mapping->size);
    return true;
}

/* ---- signals ---- */

static void restore_actions(const struct guard_state *state)
{
    for (size_t i = 0; i < FATAL_SIGNALS; i++) {
        (void)sigaction(fatal_signals[i], &state->actions_before[i], NULL);
    }
}

/* Passes the signal on to the earlier action: the default one, or that of a sanitizer. */
static void on_fatal_signal(int number, siginfo_t *info, void *context)
{
    (void)context;
    struct io_guard *guard = guard_in_use;
    const bool is_sent = info->si_code <= 0;
    if (guard == NULL) {
        (void)signal(number, SIG_DFL); /* Another thread has the fault. */
    } else if (number == SIGBUS && !is_sent && detach(guard->mapping, info->si_addr)) {
        return;
    } else {
        restore_actions(guard->backend);
        if (!is_sent || info->si_pid == getpid()) {
            (void)alarm(HANDLER_SECONDS);
            guard->on_fault(guard, number);
            (void)alarm(0);
        }
    }
    /* Other signals recur when the faulting instruction is repeated. */
    if (is_sent || number == SIGTRAP || number == SIGSYS) {
        (void)raise(number);
    }
}

static void on_timer(int number, siginfo_t *info, void *context)
{
    (void)number;
    (void)context;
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
    if (fd >= 0) {
        const struct slice sent = stream->tls == NULL ? bytes : tls_encrypt_now(stream->tls, bytes);
        (void)send(fd, sent.data, sent.size, MSG_DONTWAIT | MSG_NOSIGNAL);
    }
}

uint64_t io_resident_bytes(void)
{
    char text[96] = "";
    const int file = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    if (file >= 0) {
        (void)!read(file, text, sizeof text - 1);
        (void)close(file);
    }
    const uint64_t pages = strtoull(text + strcspn(text, " "), NULL, 10);
    return pages * (uint64_t)getpagesize();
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
