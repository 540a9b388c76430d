/*
 * Runs one server process for each member of a machine, and the agent that learns of changes:
 *
 *     systemd ◄── sd_notify ── supervisor ◄── the same messages ── a process for each member
 *                                  ▲
 *                                  └── "the saved state has changed" ── the agent
 *
 * The supervisor treats its servers as the packaged unit treats a single one. It restarts a server
 * after a crash or a watchdog timeout, but not after an exit status, which needs an operator.
 * Neither affects the other servers. SIGHUP reloads the file in all servers, and starts those that
 * are not running. The supervisor exits when all its servers have failed, and none outlives it.
 *
 * It has no threads, so a server can be a fork of it. Thus all servers run the same version, even
 * after an upgrade has replaced the binary.
 */
#include "tools/machine/machine.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "config/config_file.h"
#include "config/program/clock.h"
#include "server/option_checks/server_check.h"
#include "server/option_checks/shard_check.h"
#include "server/process/config_reload.h"
#include "server/process/server.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    RESTART_US = 1000 * 1000,    /* as RestartSec= in the packaged unit */
    ABORT_US = 10 * 1000 * 1000, /* for a hung server to react to SIGABRT */
    ASK_US = 2 * 1000 * 1000,    /* for the agent to ask a leader for the first time */
    STATUS_SIZE = 200,
    MESSAGE_SIZE = 1024,
    AGENT = SHARDS_MAX, /* its place among the children */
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
    bool is_replaced;    /* It was told to stop, because its member has changed. */
    uint64_t generation; /* of that member */
    int exit_status;
    char status[STATUS_SIZE]; /* empty: the shard has no server here */
};

struct supervisor {
    const struct options *started;
    struct options options; /* with the newest valid file; borrows the rest from `started` */
    struct machine *machine;
    struct io_share *shares; /* one for each shard, in memory that the servers can read */
    pid_t process;
    int signals;
    sigset_t old_mask;
    struct service_watchdog watchdog;
    struct child children[SHARDS_MAX + 1];
    uint64_t asking_us; /* until then, the agent may replace members that cannot start; or 0 */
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
        is_valid = supervisor->machine->is_enrolled ||
                   shard_check_all(&next, supervisor->mistake, sizeof supervisor->mistake);
    }
    free_file(supervisor, is_valid ? supervisor->options.file : next.file);
    if (is_valid) {
        supervisor->options = next;
    }
    return is_valid;
}

/* Reads the saved state. A machine that can no longer be enrolled keeps its members. */
static void load_machine(struct supervisor *supervisor)
{
    struct machine *next = machine_load(&supervisor->options);
    if (next != NULL && next->is_enrolled == supervisor->machine->is_enrolled) {
        machine_free(supervisor->machine);
        supervisor->machine = next;
    } else {
        machine_free(next);
    }
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        supervisor->shares[shard] = machine_share(supervisor->machine, shard);
    }
}

/* ---- starting a server ---- */

[[noreturn]] static void become_child(const struct supervisor *supervisor, unsigned shard,
                                      int socket)
{
    struct machine *machine = supervisor->machine;
    char name[32] = "kvapp-agent";
    if (shard != AGENT) {
        (void)snprintf(name, sizeof name, "kvapp-shard-%u", shard);
    }
    (void)prctl(PR_SET_NAME, name);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != supervisor->process) {
        _exit(SERVER_FAILED);
    }
    (void)close(supervisor->signals);
    for (size_t i = 0; i <= AGENT; i++) {
        if (supervisor->children[i].process != 0 && supervisor->children[i].socket >= 0) {
            (void)close(supervisor->children[i].socket);
        }
    }
    (void)sigprocmask(SIG_SETMASK, &supervisor->old_mask, NULL);
    if (shard == AGENT) {
        _exit(agent_run(machine, socket));
    }
    const struct supervision supervision = {.socket = socket, .share = &supervisor->shares[shard]};
    exit(machine_serve(machine, shard, supervision));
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
        become_child(supervisor, shard, sockets[1]);
    }
    (void)close(sockets[1]);
    *child = (struct child){
        .is_starting = child->is_starting,
        .generation = shard == AGENT ? 0 : supervisor->machine->members[shard].generation,
        .status = "starting",
    };
    if (process < 0) {
        (void)close(sockets[0]);
        machine_log(supervisor->machine, shard, KVAPP_LOG_ERROR, "cannot start a process: %s",
                    strerror(error));
        child->restart_us = now_us() + RESTART_US;
        return;
    }
    child->process = process;
    child->socket = sockets[0];
    if (shard != AGENT) {
        machine_log(supervisor->machine, shard, KVAPP_LOG_INFO, "started process %d", (int)process);
    }
}

/* Reads the file again, because a server may have saved options in it. */
static void refresh(struct supervisor *supervisor)
{
    if (!read_file(supervisor)) {
        machine_log(supervisor->machine, SHARDS_MAX, KVAPP_LOG_WARN,
                    "%s; starting servers with the previous configuration", supervisor->mistake);
    }
    load_machine(supervisor);
}

static void restart(struct supervisor *supervisor, unsigned shard)
{
    refresh(supervisor);
    if (shard == AGENT || machine_runs(supervisor->machine, shard)) {
        start(supervisor, shard);
    } else {
        supervisor->children[shard] = (struct child){0};
    }
}

/* Starts and stops servers until they are the machine's members. */
static void follow_members(struct supervisor *supervisor)
{
    for (unsigned shard = 0; shard < SHARDS_MAX && !supervisor->is_stopping; shard++) {
        struct child *child = &supervisor->children[shard];
        const bool runs = machine_runs(supervisor->machine, shard);
        if (runs && child->status[0] != '\0' &&
            child->generation == supervisor->machine->members[shard].generation) {
            continue;
        }
        if (child->process != 0 && !child->is_replaced) {
            child->is_replaced = true;
            (void)kill(child->process, SIGTERM);
        } else if (child->process == 0 && runs) {
            restart(supervisor, shard);
        } else if (child->process == 0) {
            *child = (struct child){0};
        }
    }
}

/* ---- signals ---- */

static void stop(struct supervisor *supervisor)
{
    supervisor->is_stopping = true;
    for (size_t i = 0; i <= AGENT; i++) {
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
        machine_log(supervisor->machine, SHARDS_MAX, KVAPP_LOG_WARN, "%s", supervisor->mistake);
    }
    load_machine(supervisor);
    for (unsigned shard = 0; shard < SHARDS_MAX; shard++) {
        struct child *child = &supervisor->children[shard];
        if (child->process != 0) {
            reload_child(child);
        } else if (!machine_runs(supervisor->machine, shard)) {
            *child = (struct child){0};
        } else if (is_valid) {
            start(supervisor, shard);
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
    if (shard == AGENT || child->is_replaced) {
        const uint64_t pause_us = shard == AGENT ? RESTART_US : 0;
        *child = (struct child){.restart_us = supervisor->is_stopping ? 0 : now_us() + pause_us};
        return;
    }
    *child = (struct child){
        .generation = child->generation,
        .exit_status = has_crashed   ? SERVER_FAILED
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
        machine_log(supervisor->machine, shard,
                    child->exit_status != 0 ? KVAPP_LOG_ERROR : KVAPP_LOG_INFO, "the server %s%s%s",
                    has_crashed ? "was " : "", child->status,
                    supervisor->is_stopping ? ""
                    : has_crashed ? "; restarting it"
                                  : "; while it is a member, a reload (SIGHUP) starts it again");
    }
}

/* As the first process of a container, this also reaps orphans. */
static void reap(struct supervisor *supervisor)
{
    int how = 0;
    for (pid_t process; (process = waitpid(-1, &how, WNOHANG)) > 0;) {
        for (unsigned shard = 0; shard <= AGENT; shard++) {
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
        if (shard == AGENT) {
            load_machine(supervisor);
            follow_members(supervisor);
        } else {
            take_message(supervisor, shard, message);
        }
    }
    if (size == 0) {
        (void)close(child->socket);
        child->socket = -1;
    }
}

/* The service is ready when one server is, and no other is in its first startup. So is a machine
 * without members. */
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
        if (child->status[0] != '\0' && shard == 0 &&
            !supervisor->machine->members[0].is_of_shard) {
            buf_print(&status, "%s", child->status);
        } else if (child->status[0] != '\0') {
            buf_print(&status, "%sshard %u: %s", status.size == 0 ? "" : "; ", shard,
                      child->status);
        }
    }
    if (status.size == 0) {
        has_server = true;
        buf_print(&status, "the cluster has assigned no member to this machine");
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
              SLICE_ARGS(buf_slice(&status)));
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
        machine_log(supervisor->machine, shard, KVAPP_LOG_ERROR,
                    "the server does not respond; aborting it");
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
    supervisor->asking_us = supervisor->asking_us > now_us() ? supervisor->asking_us : 0;
    next_us = supervisor->asking_us == 0 ? next_us : least(next_us, supervisor->asking_us);
    for (unsigned shard = 0; shard <= AGENT; shard++) {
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
    struct pollfd files[AGENT + 2];
    for (size_t i = 0; i <= AGENT; i++) {
        const struct child *child = &supervisor->children[i];
        files[i] =
            (struct pollfd){.fd = child->process != 0 ? child->socket : -1, .events = POLLIN};
    }
    files[AGENT + 1] = (struct pollfd){.fd = supervisor->signals, .events = POLLIN};
    (void)poll(files, AGENT + 2, (int)least(minus(until_us, now_us()) / 1000 + 1, INT32_MAX));
    for (unsigned shard = 0; shard <= AGENT; shard++) {
        if (files[shard].revents != 0) {
            take_messages(supervisor, shard);
        }
    }
    take_signals(supervisor);
}

/* Returns the supervisor's exit status, or -1 while a server runs or will restart. An enrolled
 * machine whose members were removed waits for new ones. */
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
    const bool waits = supervisor->machine->is_enrolled && !supervisor->is_stopping &&
                       (highest == 0 || supervisor->asking_us != 0);
    return waits ? -1 : highest;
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

int supervisor_run(const struct options *options, struct machine *machine)
{
    struct supervisor supervisor = {
        .started = options,
        .options = *options,
        .machine = machine,
        .shares = mmap(NULL, SHARDS_MAX * sizeof(struct io_share), PROT_READ | PROT_WRITE,
                       MAP_SHARED | MAP_ANONYMOUS, -1, 0),
        .process = getpid(),
        .asking_us = now_us() + ASK_US,
        .watchdog = service_watchdog_read(SERVICE_SYSTEMD),
    };
    supervisor.machine->options = &supervisor.options;
    if (supervisor.shares == MAP_FAILED || !open_signals(&supervisor)) {
        machine_log(machine, SHARDS_MAX, KVAPP_LOG_ERROR, "cannot supervise: %s", strerror(errno));
        machine_free(machine);
        return SERVER_FAILED;
    }
    load_machine(&supervisor);
    for (unsigned shard = 0; shard <= AGENT; shard++) {
        if (shard == AGENT ? supervisor.machine->is_enrolled
                           : machine_runs(supervisor.machine, shard)) {
            supervisor.children[shard].is_starting = true;
            start(&supervisor, shard);
        }
    }
    int exit_status = -1;
    for (uint64_t until_us = 0; exit_status < 0; exit_status = exit_status_of(&supervisor)) {
        wait_for_events(&supervisor, until_us);
        until_us = run_timers(&supervisor);
        report(&supervisor);
    }
    if (supervisor.children[AGENT].process != 0) {
        (void)kill(supervisor.children[AGENT].process, SIGKILL);
        (void)waitpid(supervisor.children[AGENT].process, NULL, 0);
    }
    (void)close(supervisor.signals);
    buf_done(&supervisor.reported);
    machine_free(supervisor.machine);
    free_file(&supervisor, supervisor.options.file);
    return exit_status;
}
