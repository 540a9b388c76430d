/*
 * Receives signals through a signalfd. They are blocked in the calling thread and in the threads
 * that it creates later. So a process must call io_signal_start before it creates threads.
 */
#include "io/uring.h"

#include "base/memory.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

struct uring_signal {
    struct uring_poll poll;
    struct io_signal *signal;
    sigset_t before; /* the signal mask to restore */
};

static bool on_signals(struct uring_poll *poll)
{
    struct io_signal *signal = CONTAINER_OF(poll, struct uring_signal, poll)->signal;
    struct signalfd_siginfo info;
    /* The callback may stop the signals, so check each time. */
    while (!poll->is_stopped && read(poll->fd, &info, sizeof info) == sizeof info) {
        signal->on_done(signal, (int)info.ssi_signo);
    }
    return true;
}

int uring_signal_start(struct io *io, struct io_signal *signal)
{
    sigset_t set;
    (void)sigemptyset(&set);
    (void)sigaddset(&set, SIGTERM);
    (void)sigaddset(&set, SIGINT);
    if (signal->takes_hangup) {
        (void)sigaddset(&set, SIGHUP);
    }
    int fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
    if (fd < 0) {
        return -errno;
    }
    struct uring_signal *own = memory_new(1, sizeof *own);
    own->poll = (struct uring_poll){.owns_fd = true, .on_readable = on_signals};
    own->signal = signal;
    int err = pthread_sigmask(SIG_BLOCK, &set, &own->before);
    CHECK(err == 0);
    signal->backend = own;
    uring_poll_start(io, &own->poll, fd);
    return 0;
}

void uring_signal_stop(struct io *, struct io_signal *signal)
{
    struct uring_signal *own = signal->backend;
    signal->backend = NULL;
    int err = pthread_sigmask(SIG_SETMASK, &own->before, NULL);
    CHECK(err == 0);
    uring_poll_stop(&own->poll);
}
