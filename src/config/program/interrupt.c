#include "config/program/interrupt.h"

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static sigset_t interrupt(void)
{
    sigset_t set;
    (void)sigemptyset(&set);
    (void)sigaddset(&set, SIGINT);
    (void)sigaddset(&set, SIGTERM);
    (void)sigaddset(&set, SIGHUP);
    return set;
}

static void hold(int number)
{
    sigset_t set;
    struct sigaction found;
    (void)sigemptyset(&set);
    (void)sigaddset(&set, number);
    /* A process that was started to ignore the signal, such as a background job of a script, must
     * go on ignoring it. A blocked signal would become pending instead. */
    if (sigaction(number, NULL, &found) == 0 && found.sa_handler != SIG_IGN) {
        (void)pthread_sigmask(SIG_BLOCK, &set, NULL);
    }
}

void interrupt_hold(void)
{
    hold(SIGINT);
}

void interrupt_hold_all(void)
{
    hold(SIGINT);
    hold(SIGTERM);
    hold(SIGHUP);
}

void interrupt_release(void)
{
    const sigset_t set = interrupt();
    (void)pthread_sigmask(SIG_UNBLOCK, &set, NULL);
}

bool interrupt_pending(void)
{
    sigset_t pending;
    return sigpending(&pending) == 0 &&
           (sigismember(&pending, SIGINT) == 1 || sigismember(&pending, SIGTERM) == 1 ||
            sigismember(&pending, SIGHUP) == 1);
}

void interrupt_forget(void)
{
    const sigset_t set = interrupt();
    const struct timespec at_once = {0};
    (void)sigtimedwait(&set, NULL, &at_once);
}

bool interrupt_read_line(int terminal, char *line, size_t line_size)
{
    enum { CHECK_MS = 100 };
    struct pollfd input = {.fd = terminal, .events = POLLIN};
    int ready = 0;
    while (ready == 0 && !interrupt_pending()) {
        ready = poll(&input, 1, CHECK_MS);
    }
    const ssize_t size = ready > 0 ? read(terminal, line, line_size - 1) : 0;
    line[size > 0 ? size : 0] = '\0';
    line[strcspn(line, "\r\n")] = '\0';
    return size > 0;
}
