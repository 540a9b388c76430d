/*
 * Gets keys from the program that credential_process names.
 *
 * The child process shares our standard error, where it can prompt and explain its failures. It
 * does not get our standard input, which may carry commands or a backup.
 */
#include "tools/backup/s3/keys.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "config/program/clock.h"
#include "tools/backup/s3/config_file.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { OUTPUT_SIZE_MAX = 64 * 1024, POLL_MS = 10, CAUSE_SIZE = 200 };

struct child {
    pid_t pid;
    bool has_own_group;
    int pipe; /* -1 after the end of its output */
    struct buf output;
    char cause[CAUSE_SIZE]; /* of a failure */
};

static bool has_terminal(void)
{
    const int terminal = open("/dev/tty", O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (terminal >= 0) {
        (void)close(terminal);
    }
    return terminal >= 0;
}

/* Returns 0 or an errno value. */
static int spawn(struct child *child, char *const *arguments, int output)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t signals;
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
    (void)posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    (void)posix_spawnattr_init(&attributes);
    (void)sigemptyset(&signals);
    (void)posix_spawnattr_setsigmask(&attributes, &signals);
    (void)sigaddset(&signals, SIGPIPE);
    (void)posix_spawnattr_setsigdefault(&attributes, &signals);
    /* A process group lets us kill a script's children too, but it could not read a password from
     * the terminal. */
    child->has_own_group = !has_terminal();
    (void)posix_spawnattr_setflags(&attributes,
                                   (short)(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
                                           (child->has_own_group ? POSIX_SPAWN_SETPGROUP : 0)));
    const int err =
        posix_spawnp(&child->pid, arguments[0], &files, &attributes, arguments, environ);
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&files);
    return err;
}

/* `words` has `count` strings, one after the other. */
static bool start(struct child *child, char *words, size_t count)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return EXPLAINED(false, child->cause, CAUSE_SIZE, "cannot be started: %s", strerror(errno));
    }
    char **arguments = memory_new(count + 1, sizeof arguments[0]);
    for (size_t i = 0; i < count; i++, words += strlen(words) + 1) {
        arguments[i] = words;
    }
    const int err = spawn(child, arguments, ends[1]);
    free(arguments);
    (void)close(ends[1]);
    child->pipe = ends[0];
    return err == 0 || EXPLAINED(false, child->cause, CAUSE_SIZE,
                                 "cannot be started: %s; give the full path of an executable, "
                                 "without ~ or variables, and quote only words that contain spaces",
                                 strerror(err));
}

/* Returns whether more output has arrived. */
static bool read_output(struct child *child, int wait_ms)
{
    struct pollfd wanted = {.fd = child->pipe, .events = POLLIN};
    if (poll(&wanted, 1, wait_ms) <= 0) {
        return false;
    }
    const ssize_t got =
        read(child->pipe, buf_reserve(&child->output, OUTPUT_SIZE_MAX), OUTPUT_SIZE_MAX);
    if (got == 0) {
        (void)close(child->pipe);
        child->pipe = -1;
    }
    child->output.size += got > 0 ? (size_t)got : 0;
    return got > 0;
}

/* Waits for the exit, not for the end of the output: an agent that the program has started may keep
 * the pipe open. */
static bool finish(struct child *child, unsigned timeout_s, bool (*interrupted)(void))
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)timeout_s * 1000000000U;
    int status = 0;
    bool is_running = true;
    while (child->cause[0] == '\0') {
        is_running = is_running && waitpid(child->pid, &status, WNOHANG) == 0;
        if (!read_output(child, is_running ? POLL_MS : 0) && !is_running) {
            break;
        }
        if (child->output.size > OUTPUT_SIZE_MAX) {
            (void)snprintf(child->cause, CAUSE_SIZE, "printed more than 64 KiB");
        } else if (interrupted != NULL && interrupted()) {
            (void)snprintf(child->cause, CAUSE_SIZE, "was interrupted");
        } else if (is_running && clock_now_ns() > until_ns) {
            (void)snprintf(child->cause, CAUSE_SIZE,
                           "did not finish within %u s; check whether it waits for a login",
                           timeout_s);
        }
    }
    if (is_running) {
        /* Under an emulator, posix_spawn may return before the child has made its group. */
        (void)kill(child->pid, SIGKILL);
        if (child->has_own_group) {
            (void)kill(-child->pid, SIGKILL);
        }
        (void)waitpid(child->pid, NULL, 0);
    } else if (status != 0) {
        (void)snprintf(child->cause, CAUSE_SIZE, "%s %d; see its error output, or run it manually",
                       WIFEXITED(status) ? "exited with status" : "was killed by signal",
                       WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
    }
    return child->cause[0] == '\0';
}

bool s3_credential_process_run(const char *command, unsigned timeout_s, bool (*interrupted)(void),
                               char *error, size_t error_size, struct s3_keys *ret_keys)
{
    struct buf words = {0};
    const size_t count = s3_config_split_command(command, &words);
    if (count == 0) {
        buf_done(&words);
        return EXPLAINED(false, error, error_size, "credential_process has an unclosed quote");
    }
    struct child child = {.pipe = -1};
    char *program = (char *)words.data;
    if (start(&child, program, count) && finish(&child, timeout_s, interrupted)) {
        const char *mistake = s3_keys_from_json(buf_slice(&child.output), ret_keys);
        if (mistake != NULL) {
            (void)snprintf(child.cause, CAUSE_SIZE, "printed output that %s", mistake);
        }
    }
    const bool has_keys = child.cause[0] == '\0';
    if (!has_keys) {
        (void)snprintf(error, error_size, "credential_process %.200s %s", program, child.cause);
    }
    if (child.pipe >= 0) {
        (void)close(child.pipe);
    }
    buf_done(&child.output);
    buf_done(&words);
    return has_keys;
}
