/*
 * Waits for completions. The kernel accounts a wait in io_uring_enter as iowait, which raises the
 * I/O pressure of the cgroup (io.pressure). So only short waits, which are typical under load, are
 * done that way:
 *
 *     something to submit ─► submit and wait for SHORT_US, in one system call ─┐ nothing came
 *     nothing to submit ───────────────────────────────────────────────────────┴─► wait_idle
 *
 * On Linux 6.15 and later, wait_idle tells the kernel not to count the wait as iowait. On older
 * kernels it waits for an eventfd, which the kernel signals with each completion.
 */
#include "io/posix.h"
#include "io/uring.h"

#include <errno.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
    SHORT_US = 200,
    WAIT_S_MAX = 3600, /* if nothing is in flight; io_run may return early, but must wait */
    US_PER_S = 1000 * 1000,
    /* These are missing in Debian's headers. */
    FEATURE_MIN_TIMEOUT = 1 << 15, /* IORING_FEAT_MIN_TIMEOUT */
    FEATURE_NO_IOWAIT = 1 << 17,   /* IORING_FEAT_NO_IOWAIT */
    ENTER_NO_IOWAIT = 1 << 7,      /* IORING_ENTER_NO_IOWAIT */
};

static unsigned no_iowait(const struct uring *uring)
{
    return (uring->ring.features & FEATURE_NO_IOWAIT) != 0 ? ENTER_NO_IOWAIT : 0;
}

void uring_wait_init(struct uring *uring)
{
    if (no_iowait(uring) != 0) {
        return;
    }
    uring->event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (uring->event >= 0 && (io_uring_cq_eventfd_toggle(&uring->ring, false) != 0 ||
                              io_uring_register_eventfd(&uring->ring, uring->event) != 0)) {
        uring_wait_done(uring);
    }
}

void uring_wait_done(struct uring *uring)
{
    if (uring->event >= 0) {
        (void)close(uring->event);
        uring->event = -1;
    }
}

static struct __kernel_timespec time_of(uint64_t wait_us)
{
    if (wait_us >= (uint64_t)WAIT_S_MAX * US_PER_S) {
        return (struct __kernel_timespec){.tv_sec = WAIT_S_MAX};
    }
    return (struct __kernel_timespec){.tv_sec = (int64_t)(wait_us / US_PER_S),
                                      .tv_nsec = (int64_t)(wait_us % US_PER_S * 1000)};
}

/* ---- io_uring_enter, for what liburing 2.3 cannot do ---- */

/* Waits up to `together_us` for `count` completions, then for the first one. A time of 0 needs no
 * support; others need Linux 6.12. */
static int wait_in_ring(struct uring *uring, size_t count, uint32_t together_us, uint64_t wait_us)
{
    const struct __kernel_timespec wait = time_of(wait_us);
    const struct {
        uint64_t signals;
        uint32_t signals_size;
        uint32_t together_us;
        uint64_t wait;
    } argument = {.together_us = together_us, .wait = (uintptr_t)&wait};
    const unsigned flags = IORING_ENTER_GETEVENTS | IORING_ENTER_EXT_ARG | no_iowait(uring);
    const long err = syscall(SYS_io_uring_enter, uring->ring.ring_fd, 0, count, flags, &argument,
                             sizeof argument);
    return err < 0 ? -errno : 0;
}

/* ---- waiting for several completions ---- */

/* Returns true if io_expect asked to wait for several completions. */
static bool waits_for_many(const struct uring *uring, uint64_t now_us)
{
    return uring->io.expected > 1 && uring->io.expected_us > now_us &&
           (uring->ring.features & FEATURE_MIN_TIMEOUT) != 0;
}

static int wait_for_many(struct uring *uring, uint64_t now_us, uint64_t wait_us)
{
    const int result = io_uring_submit(&uring->ring);
    if (result < 0 || io_uring_cq_ready(&uring->ring) > 0) {
        return result;
    }
    uint64_t together_us = uring->io.expected_us - now_us;
    together_us = together_us < wait_us ? together_us : wait_us;
    together_us = together_us < UINT32_MAX ? together_us : UINT32_MAX;
    return wait_in_ring(uring, uring->io.expected, (uint32_t)together_us, wait_us);
}

/* ---- waiting for one ---- */

/* Waits for the eventfd. A completion before the wait signals it, too. */
static int wait_for_event(struct uring *uring, uint64_t wait_us)
{
    (void)io_uring_cq_eventfd_toggle(&uring->ring, true);
    int result = io_uring_submit_and_get_events(&uring->ring);
    if (result >= 0 && io_uring_cq_ready(&uring->ring) == 0) {
        const struct __kernel_timespec wait = time_of(wait_us);
        const struct timespec limit = {.tv_sec = wait.tv_sec, .tv_nsec = wait.tv_nsec};
        struct pollfd event = {.fd = uring->event, .events = POLLIN};
        (void)ppoll(&event, 1, &limit, NULL);
        result = io_uring_submit_and_get_events(&uring->ring);
    }
    uint64_t signals;
    (void)io_uring_cq_eventfd_toggle(&uring->ring, false);
    (void)!read(uring->event, &signals, sizeof signals);
    return result;
}

static int wait_idle(struct uring *uring, uint64_t wait_us)
{
    return uring->event >= 0 ? wait_for_event(uring, wait_us) : wait_in_ring(uring, 1, 0, wait_us);
}

static int wait_for_one(struct uring *uring, uint64_t wait_us)
{
    if (io_uring_sq_ready(&uring->ring) > 0) {
        struct __kernel_timespec wait = time_of(wait_us < SHORT_US ? wait_us : SHORT_US);
        struct io_uring_cqe *cqe = NULL;
        const int result = io_uring_submit_and_wait_timeout(&uring->ring, &cqe, 1, &wait, NULL);
        if ((result < 0 && result != -ETIME) || io_uring_cq_ready(&uring->ring) > 0 ||
            wait_us <= SHORT_US) {
            return result;
        }
        wait_us -= SHORT_US;
    }
    return wait_idle(uring, wait_us);
}

int uring_wait(struct uring *uring, uint64_t until_us)
{
    const uint64_t now_us = until_us == 0 ? 0 : posix_now_us();
    int result;
    if (until_us <= now_us) {
        result = io_uring_submit_and_get_events(&uring->ring);
    } else if (waits_for_many(uring, now_us)) {
        result = wait_for_many(uring, now_us, until_us - now_us);
    } else {
        result = wait_for_one(uring, until_us - now_us);
    }
    /* These errors only mean "nothing yet". */
    const bool nothing =
        result == -ETIME || result == -EINTR || result == -EAGAIN || result == -EBUSY;
    return result >= 0 || nothing ? 0 : result;
}
