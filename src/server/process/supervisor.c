#include "server/process/supervisor.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "cluster/memory/account.h"
#include "config/config_file.h"
#include "config/program/clock.h"
#include "server/option_checks/server_check.h"
#include "server/option_checks/shard_check.h"
#include "server/process/config_reload.h"
#include "server/process/service_manager.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    RESTART_US = 1000 * 1000,    /* as RestartSec= in the packaged unit */
    ABORT_US = 10 * 1000 * 1000, /* for a hung server to react to SIGABRT */
    STATUS_SIZE = 200,
    MESSAGE_SIZE = 1024,
    EXIT_FAILED = 1,
};

struct child {
    pid_t process;       /* 0: not running */
    int socket;          /* while it runs; -1 after the server has closed it */
    uint64_t restart_us; /* 0: no restart is due */
    uint64_t hung_us;    /* when the watchdog acts; 0: never */
    bool is_aborted;     /* by the watchdog */
    bool is_starting;    /* for the first time, so systemd waits for it */
    bool has_reported;   /* It handles signals. */
    bool needs_reload;   /* Send SIGHUP once it has reported. */
    bool is_reloading;   /* Its verdict is missing. */
    int exit_status;
    char status[STATUS_SIZE]; /* empty: the shard has no server here */
};

struct supervisor {
    const struct options *started;
    struct options options; /* with the newest valid file; borrows the rest from `started` */
    struct log_style *style;
    supervised_fn serve;
    pid_t process;
    int signals;
    sigset_t old_mask;
    struct service_watchdog watchdog;
    struct child children[SHARDS_MAX];
    bool is_ready;
    bool is_stopping;
    bool is_reloading;
    char mistake[SERVER_MISTAKE_SIZE]; /* why the last reload has failed, or "" */
    struct buf reported;               /* the last message for systemd */
};

static uint64_t now_us(void)
{
    return clock_now_ns() / 1000;
}

/* Drops the line if nobody reads the log, because waiting would delay restarts. */
__attribute__((format(printf, 4, 5))) static void say(const struct supervisor *supervisor,
                                                      unsigned shard, enum kvapp_log_level level,
                                                      const char *format, ...)
{
    struct pollfd log = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (level > options_number(&supervisor->options, OPTION_LOG_LEVEL) || poll(&log, 1, 0) != 1) {
        return;
    }
    char line[SERVER_MISTAKE_SIZE + 100];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    struct log_style style = *supervisor->style;
    style.has_shard = shard < SHARDS_MAX;
    style.shard = shard;
    log_line(&style, level, line);
}

/* ---- the file ---- */

static void keep_mistake(void *context, size_t line, const char *sentence)
{
    struct supervisor *supervisor = context;
    char place[24] = "";
    if (line != 0) {
        (void)snprintf(place, sizeof place, ":%zu", line);
    }
    if (supervisor->mistake[0] == '\0') {
        (void)snprintf(supervisor->mistake, sizeof supervisor->mistake, "%.200s%s: %s",
                       supervisor->options.file->path, place, sentence);
    }
}

static void free_file(const struct supervisor *supervisor, struct config_file *file)
{
    if (file != supervisor->started->file) {
        config_file_free(file);
    }
}

/* Returns false, sets `mistake` and keeps the previous file if the new one is invalid. */
static bool read_file(struct supervisor *supervisor)
{
    struct options next = supervisor->options;
    struct stat about;
    supervisor->mistake[0] = '\0';
    if (stat(next.file->path, &about) == 0 && !S_ISREG(about.st_mode)) {
        keep_mistake(supervisor, 0, "cannot be reloaded, because it is not a regular file");
        return false;
    }
    bool is_valid =
        config_file_read_again(supervisor->options.file, keep_mistake, supervisor, &next.file) == 0;
    if (is_valid) {
        options_use_file(&next, next.file);
        is_valid = shard_check_all(&next, supervisor->mistake, sizeof supervisor->mistake);
    }
    free_file(supervisor, is_valid ? supervisor->options.file : next.file);
    if (is_valid) {
        supervisor->options = next;
        supervisor->style->json = options_number(&next, OPTION_LOG_FORMAT) != 0;
    }
    return is_valid;
}

/*
 * The data members get equal parts of the memory. A witness gets only what it uses when idle. Its
 * buffers come from the reserves of the others, which also watch the limit that all of them share.
 */
static struct io_share share_of(const struct options *options, unsigned own)
{
    const struct config_file *file = options->file;
    struct io_share share = {0};
    bool is_witness = false;
    for (unsigned shard = 0; (shard = config_file_next_shard(file, shard)) < SHARDS_MAX; shard++) {
        const bool is_one = options->values[OPTION_WITNESS].source > OPTION_FROM_FILE
                                ? options_number(options, OPTION_WITNESS) != 0
                                : config_file_setting(file, shard, OPTION_WITNESS)->number != 0;
        share.memory_parts += !is_one;
        share.memory_set_aside += is_one ? MEMORY_OVERHEAD : 0;
        share.disk_parts += !config_file_has_own_data_dir(file, shard);
        is_witness = shard == own ? is_one : is_witness;
    }
    share.memory_parts = is_witness ? 0 : share.memory_parts;
    share.disk_parts = config_file_has_own_data_dir(file, own) ? 1 : share.disk_parts;
    return share;
}

/* ---- starting a server ---- */

[[noreturn]] static void become_server(const struct supervisor *supervisor, unsigned shard,
                                       int socket)
{
    char name[32];
    (void)snprintf(name, sizeof name, "kvapp-shard-%u", shard);
    (void)prctl(PR_SET_NAME, name);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != supervisor->process) {
        _exit(EXIT_FAILED);
    }
    (void)close(supervisor->signals);
    for (size_t i = 0; i < SHARDS_MAX; i++) {
        if (supervisor->children[i].process != 0 && supervisor->children[i].socket >= 0) {
            (void)close(supervisor->children[i].socket);
        }
    }
    (void)sigprocmask(SIG_SETMASK, &supervisor->old_mask, NULL);
    struct options options;
    options_of_shard(&supervisor->options, shard, &options);
    const struct supervision supervision = {.socket = socket,
                                            .share = share_of(&supervisor->options, shard)};
    const int exit_status = supervisor->serve(&options, &supervision);
    options_done(&options);
    exit(exit_status);
}

static void start(struct supervisor *supervisor, unsigned shard)
{
    struct child *child = &supervisor->children[shard];
    int sockets[2] = {-1, -1};
    const pid_t process =
        socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets) == 0 ? fork() : -1;
    const int error = errno;
    if (process == 0) {
        (void)close(sockets[0]);
        become_server(supervisor, shard, sockets[1]);
    }
    (void)close(sockets[1]);
    *child = (struct child){.is_starting = child->is_starting, .status = "starting"};
    if (process < 0) {
        (void)close(sockets[0]);
        say(supervisor, shard, KVAPP_LOG_ERROR, "cannot start a process: %s", strerror(error));
        child->restart_us = now_us() + RESTART_US;
        return;
    }
    child->process = process;
    child->socket = sockets[0];
    say(supervisor, shard, KVAPP_LOG_INFO, "started process %d", (int)process);
}

/* Reads the file again, because the server may have saved options in it. */
static void restart(struct supervisor *supervisor, unsigned shard)
{
    if (!read_file(supervisor)) {
        say(supervisor, shard, KVAPP_LOG_WARN, "%s; restarting with the previous configuration",
            supervisor->mistake);
    }
    if (supervisor->options.file->sections[shard] != NULL) {
        start(supervisor, shard);
    } else {
        supervisor->children[shard] = (struct child){0};
    }
}

/* ---- signals ---- */

static void stop(struct supervisor *supervisor)
{
    supervisor->is_stopping = true;
    for (size_t i = 0; i < SHARDS_MAX; i++) {
        supervisor->children[i].restart_us = 0;
        if (supervisor->children[i].process != 0) {
            (void)kill(supervisor->children[i].process, SIGTERM);
        }
    }
}

static void reload_child(struct child *child)
{
    child->needs_reload = !child->has_reported;
    if (child->has_reported) {
        child->is_reloading = true;
        (void)kill(child->process, SIGHUP);
    }
}

/* Even if the file is invalid, the servers reload their certificates. */
static void reload(struct supervisor *supervisor)
{
    if (supervisor->is_ready) {
        service_notify_reloading(SERVICE_SYSTEMD);
        buf_clear(&supervisor->reported);
    }
    supervisor->is_reloading = true;
    const bool is_valid = read_file(supervisor);
    if (!is_valid) {
        say(supervisor, SHARDS_MAX, KVAPP_LOG_WARN, "%s", supervisor->mistake);
    }
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        struct child *child = &supervisor->children[shard];
        const bool has_section = supervisor->options.file->sections[shard] != NULL;
        if (child->process != 0) {
            reload_child(child);
        } else if (is_valid && has_section) {
            if (child->status[0] == '\0') {
                say(supervisor, shard, KVAPP_LOG_WARN,
                    "the other servers keep their shares of the memory until they restart");
            }
            start(supervisor, shard);
        } else if (!has_section) {
            *child = (struct child){0};
        }
    }
}

static void on_exit_of(struct supervisor *supervisor, unsigned shard, int how)
{
    struct child *child = &supervisor->children[shard];
    const int number = WIFSIGNALED(how) ? WTERMSIG(how) : 0;
    /* These signals kill a server that has not begun to handle them. */
    const bool has_crashed = number != 0 && number != SIGTERM && number != SIGINT;
    if (child->socket >= 0) {
        (void)close(child->socket);
    }
    *child = (struct child){
        .exit_status = has_crashed   ? EXIT_FAILED
                       : number != 0 ? 0
                                     : WEXITSTATUS(how),
        .restart_us = has_crashed && !supervisor->is_stopping ? now_us() + RESTART_US : 0,
    };
    if (has_crashed) {
        (void)snprintf(child->status, sizeof child->status, "killed by signal %d", number);
    } else {
        (void)snprintf(child->status, sizeof child->status, "exited with status %d",
                       child->exit_status);
    }
    if (child->exit_status != 0 || !supervisor->is_stopping) {
        say(supervisor, shard, child->exit_status != 0 ? KVAPP_LOG_ERROR : KVAPP_LOG_WARN,
            "the server %s%s%s", has_crashed ? "was " : "", child->status,
            supervisor->is_stopping ? ""
            : has_crashed           ? "; restarting it"
                                    : "; a reload (SIGHUP) starts it again");
    }
}

/* As the first process of a container, this also reaps orphans. */
static void reap(struct supervisor *supervisor)
{
    int how = 0;
    for (pid_t process; (process = waitpid(-1, &how, WNOHANG)) > 0;) {
        for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
            if (supervisor->children[shard].process == process) {
                on_exit_of(supervisor, shard, how);
            }
        }
    }
}

static void take_signals(struct supervisor *supervisor)
{
    struct signalfd_siginfo signal;
    while (read(supervisor->signals, &signal, sizeof signal) == sizeof signal) {
        if (signal.ssi_signo == SIGCHLD) {
            reap(supervisor);
        } else if (signal.ssi_signo != SIGHUP) {
            stop(supervisor);
        } else if (!supervisor->is_stopping) {
            reload(supervisor);
        }
    }
}

/* ---- reports ---- */

/* Returns the rest of the line that begins with `name`, or a slice without data. */
static struct slice field_of(const char *message, const char *name)
{
    for (const char *line = message; line != NULL; line = strchr(line, '\n')) {
        line += line[0] == '\n';
        if (strncmp(line, name, strlen(name)) == 0) {
            return slice_of(line + strlen(name), strcspn(line, "\n") - strlen(name));
        }
    }
    return slice_of(NULL, 0);
}

static void take_message(struct supervisor *supervisor, unsigned shard, const char *message)
{
    struct child *child = &supervisor->children[shard];
    const struct slice status = field_of(message, "STATUS=");
    const struct slice verdict = field_of(message, SERVICE_RELOADED);
    const bool is_ready = field_of(message, "READY=").data != NULL;
    child->has_reported = true;
    child->is_starting = child->is_starting && !is_ready;
    if (status.data != NULL) {
        text_copy(child->status, sizeof child->status, status);
    }
    /* As in systemd, the watchdog begins after the startup. */
    if (supervisor->watchdog.timeout_us != 0 && !child->is_aborted &&
        (is_ready || child->hung_us != 0)) {
        child->hung_us = now_us() + supervisor->watchdog.timeout_us;
    }
    if (verdict.size > 0 && child->is_reloading && supervisor->mistake[0] == '\0') {
        (void)snprintf(supervisor->mistake, sizeof supervisor->mistake, "shard %u: %.*s", shard,
                       SLICE_ARGS(verdict));
    }
    child->is_reloading = child->is_reloading && verdict.data == NULL;
    if (child->needs_reload) {
        reload_child(child);
    }
}

static void take_messages(struct supervisor *supervisor, unsigned shard)
{
    struct child *child = &supervisor->children[shard];
    char message[MESSAGE_SIZE];
    ssize_t size = 0;
    while ((size = recv(child->socket, message, sizeof message - 1, MSG_DONTWAIT)) > 0) {
        message[size] = '\0';
        take_message(supervisor, shard, message);
    }
    if (size == 0) {
        (void)close(child->socket);
        child->socket = -1;
    }
}

/* The service is ready when one server is, and no other is in its first startup. */
static void report(struct supervisor *supervisor)
{
    bool awaits_start = false;
    bool awaits_verdict = false;
    bool has_server = false;
    struct buf status = {0};
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        const struct child *child = &supervisor->children[shard];
        awaits_start = awaits_start || child->is_starting;
        awaits_verdict = awaits_verdict || child->is_reloading;
        has_server = has_server || child->has_reported;
        if (child->status[0] != '\0') {
            buf_print(&status, "%sshard %u: %s", status.size == 0 ? "" : "; ", shard,
                      child->status);
        }
    }
    supervisor->is_ready = supervisor->is_ready || (has_server && !awaits_start);
    if (supervisor->is_reloading && !awaits_verdict) {
        supervisor->is_reloading = false;
        config_reload_answer(supervisor->mistake[0] == '\0');
    }
    struct buf lines = {0};
    buf_print(&lines, "%sSTATUS=%.*s",
              supervisor->is_stopping                             ? "STOPPING=1\n"
              : supervisor->is_ready && !supervisor->is_reloading ? "READY=1\n"
                                                                  : "",
              (int)status.size, status.size == 0 ? "" : (const char *)status.data);
    buf_put_u8(&lines, '\0');
    if (!slice_equal(buf_slice(&lines), buf_slice(&supervisor->reported))) {
        service_notify(SERVICE_SYSTEMD, (const char *)lines.data);
    }
    buf_done(&supervisor->reported);
    buf_done(&status);
    supervisor->reported = lines;
}

/* ---- the loop ---- */

static void abort_hung(struct supervisor *supervisor, unsigned shard)
{
    struct child *child = &supervisor->children[shard];
    if (!child->is_aborted) {
        say(supervisor, shard, KVAPP_LOG_ERROR, "the server does not respond; aborting it");
    }
    (void)kill(child->process, child->is_aborted ? SIGKILL : SIGABRT);
    (void)kill(child->process, SIGCONT);
    child->hung_us = child->is_aborted ? 0 : now_us() + ABORT_US;
    child->is_aborted = true;
}

/* Returns when the next timer is due, or UINT64_MAX. */
static uint64_t run_timers(struct supervisor *supervisor)
{
    service_watchdog_feed(&supervisor->watchdog, SERVICE_SYSTEMD, now_us());
    uint64_t next_us =
        supervisor->watchdog.timeout_us == 0 ? UINT64_MAX : supervisor->watchdog.next_us;
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        const struct child *child = &supervisor->children[shard];
        if (child->restart_us != 0 && child->restart_us <= now_us()) {
            restart(supervisor, shard);
        } else if (child->hung_us != 0 && child->hung_us <= now_us()) {
            abort_hung(supervisor, shard);
        }
        const uint64_t due_us = larger(child->restart_us, child->hung_us); /* One of them is 0. */
        next_us = due_us == 0 ? next_us : least(next_us, due_us);
    }
    return next_us;
}

static void wait_for_events(struct supervisor *supervisor, uint64_t until_us)
{
    struct pollfd files[SHARDS_MAX + 1];
    for (size_t i = 0; i < SHARDS_MAX; i++) {
        const struct child *child = &supervisor->children[i];
        files[i] =
            (struct pollfd){.fd = child->process != 0 ? child->socket : -1, .events = POLLIN};
    }
    files[SHARDS_MAX] = (struct pollfd){.fd = supervisor->signals, .events = POLLIN};
    (void)poll(files, SHARDS_MAX + 1, (int)least(minus(until_us, now_us()) / 1000 + 1, INT32_MAX));
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        if (files[shard].revents != 0) {
            take_messages(supervisor, shard);
        }
    }
    take_signals(supervisor);
}

/* Returns the supervisor's exit status, or -1 while a server runs or will restart. */
static int exit_status_of(const struct supervisor *supervisor)
{
    int highest = 0;
    for (size_t i = 0; i < SHARDS_MAX; i++) {
        const struct child *child = &supervisor->children[i];
        if (child->process != 0 || child->restart_us != 0) {
            return -1;
        }
        highest = child->exit_status > highest ? child->exit_status : highest;
    }
    return highest;
}

static bool open_signals(struct supervisor *supervisor)
{
    static const int numbers[] = {SIGTERM, SIGINT, SIGHUP, SIGCHLD};
    sigset_t mask;
    (void)sigemptyset(&mask);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        (void)sigaddset(&mask, numbers[i]);
    }
    (void)signal(SIGCHLD, SIG_DFL); /* Ignoring it would discard the exit statuses. */
    (void)signal(SIGPIPE, SIG_IGN);
    (void)sigprocmask(SIG_BLOCK, &mask, &supervisor->old_mask);
    supervisor->signals = signalfd(-1, &mask, SFD_NONBLOCK | SFD_CLOEXEC);
    return supervisor->signals >= 0;
}

int supervisor_run(const struct options *options, struct log_style *style, supervised_fn serve)
{
    struct supervisor supervisor = {.started = options,
                                    .options = *options,
                                    .style = style,
                                    .serve = serve,
                                    .process = getpid(),
                                    .watchdog = service_watchdog_read(SERVICE_SYSTEMD)};
    if (!open_signals(&supervisor)) {
        say(&supervisor, SHARDS_MAX, KVAPP_LOG_ERROR, "cannot handle signals: %s", strerror(errno));
        return EXIT_FAILED;
    }
    for (unsigned shard = 0; (shard = config_file_next_shard(options->file, shard)) < SHARDS_MAX;
         shard++) {
        supervisor.children[shard].is_starting = true;
        start(&supervisor, shard);
    }
    for (uint64_t until_us = 0; exit_status_of(&supervisor) < 0;) {
        wait_for_events(&supervisor, until_us);
        until_us = run_timers(&supervisor);
        report(&supervisor);
    }
    (void)close(supervisor.signals);
    buf_done(&supervisor.reported);
    free_file(&supervisor, supervisor.options.file);
    return exit_status_of(&supervisor);
}
