#include "console/proxy/desktop.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static bool is_set(const char *variable)
{
    const char *value = getenv(variable);
    return value != NULL && value[0] != '\0';
}

void desktop_open_browser(struct desktop *desktop, const char *link)
{
    if (!isatty(STDOUT_FILENO) || (!is_set("DISPLAY") && !is_set("WAYLAND_DISPLAY"))) {
        return;
    }
    char program[] = "xdg-open";
    char *const arguments[] = {program, (char *)(uintptr_t)link, NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t signals;
    (void)posix_spawn_file_actions_init(&files);
    for (int file = STDIN_FILENO; file <= STDERR_FILENO; file++) {
        (void)posix_spawn_file_actions_addopen(&files, file, "/dev/null", O_RDWR, 0);
    }
    (void)posix_spawnattr_init(&attributes);
    (void)sigemptyset(&signals);
    (void)posix_spawnattr_setsigmask(&attributes, &signals);
    (void)sigaddset(&signals, SIGPIPE);
    (void)posix_spawnattr_setsigdefault(&attributes, &signals);
    /* In a process group of its own, the browser survives Ctrl-C. */
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
                                                    POSIX_SPAWN_SETPGROUP);
    if (posix_spawnp(&desktop->opener, program, &files, &attributes, arguments, environ) != 0) {
        desktop->opener = 0;
    }
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&files);
}

bool desktop_poll(struct desktop *desktop)
{
    if (desktop->opener != 0 && waitpid(desktop->opener, NULL, WNOHANG) != 0) {
        desktop->opener = 0;
    }
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    if (desktop->has_input_ended || poll(&input, 1, 0) != 1) {
        return false;
    }
    const pid_t foreground = tcgetpgrp(STDIN_FILENO);
    if (foreground > 0 && foreground != getpgrp()) {
        return false; /* A background job that reads from its terminal is stopped. */
    }
    char typed[256];
    const ssize_t size = read(STDIN_FILENO, typed, sizeof typed);
    desktop->has_input_ended = size <= 0;
    return size > 0 && memchr(typed, '\n', (size_t)size) != NULL;
}
