#include "server/process/service_manager.h"

#include "cluster/node.h"
#include "config/program/clock.h"
#include "server/readiness.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

enum { TEXT_SIZE = 640 };

/* What systemd was told last. */
struct reported {
    enum node_state state;
    enum raft_role role;
    uint64_t leader;
    const char *obstacle;
    bool has_storage;
    bool is_waiting;
    bool anything;
};

/* An error would only mean that the manager does not listen, and the server works without it. */
void service_notify(int manager, const char *lines)
{
    if (manager != SERVICE_SYSTEMD) {
        (void)send(manager, lines, strlen(lines), MSG_NOSIGNAL | MSG_DONTWAIT);
        return;
    }
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (path == NULL || strlen(path) >= sizeof address.sun_path) {
        return;
    }
    const size_t size = strlen(path);
    memcpy(address.sun_path, path, size);
    if (path[0] == '@') {
        address.sun_path[0] = '\0'; /* an abstract socket: unix(7) */
    }
    int file = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (file >= 0) {
        (void)sendto(file, lines, strlen(lines), MSG_NOSIGNAL | MSG_DONTWAIT,
                     (const struct sockaddr *)&address,
                     (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size));
        (void)close(file);
    }
}

void service_notify_reloading(int manager)
{
    char lines[TEXT_SIZE];
    (void)snprintf(lines, sizeof lines, "RELOADING=1\nMONOTONIC_USEC=%" PRIu64,
                   clock_now_ns() / 1000);
    service_notify(manager, lines);
}

void service_reloading(int manager, const struct kvapp_node *node)
{
    if (node->shared.state == NODE_SERVING || view_waiting(node) != NULL) {
        service_notify_reloading(manager);
    }
}

static void describe(const struct kvapp_node *node, char ret_lines[TEXT_SIZE])
{
    if (view_waiting(node) != NULL) {
        /* `systemctl start` must return, since the operator's next command may found the cluster.
         */
        (void)snprintf(ret_lines, TEXT_SIZE, "READY=1\nSTATUS=%.600s", view_waiting(node));
    } else if (node->shared.state == NODE_STARTING && node->core.storage == NULL) {
        (void)snprintf(ret_lines, TEXT_SIZE, "STATUS=waiting for its address or its cluster");
    } else if (node->shared.state == NODE_STARTING) {
        (void)snprintf(ret_lines, TEXT_SIZE, "STATUS=loading the data");
    } else if (node->ended_err != 0) {
        (void)snprintf(ret_lines, TEXT_SIZE, "STOPPING=1\nSTATUS=%s", node->error);
    } else if (node->shared.state != NODE_SERVING) {
        (void)snprintf(ret_lines, TEXT_SIZE, "STOPPING=1\nSTATUS=stopping");
    } else if (readiness_obstacle(node) != NULL) {
        (void)snprintf(ret_lines, TEXT_SIZE, "STATUS=%s", readiness_obstacle(node));
    } else if (view_of(node).leading_witness != 0) {
        (void)snprintf(ret_lines, TEXT_SIZE,
                       "READY=1\nSTATUS=node %" PRIu64
                       ", a witness, leads until a data member has caught up",
                       view_of(node).leading_witness);
    } else if (node->core.leader == 0) {
        (void)snprintf(ret_lines, TEXT_SIZE, "READY=1\nSTATUS=no leader is known");
    } else if (node->core.role == RAFT_LEADER) {
        (void)snprintf(ret_lines, TEXT_SIZE, "READY=1\nSTATUS=node %" PRIu64 " is the leader",
                       node->config.id);
    } else {
        (void)snprintf(ret_lines, TEXT_SIZE,
                       "READY=1\nSTATUS=node %" PRIu64 "%s follows node %" PRIu64, node->config.id,
                       node->config.is_witness ? ", a witness," : "", node->core.leader);
    }
}

void service_reloaded(int manager, const struct kvapp_node *node, const char *mistake)
{
    char lines[TEXT_SIZE];
    if (manager != SERVICE_SYSTEMD) {
        (void)snprintf(lines, sizeof lines, SERVICE_RELOADED "%s", mistake);
        service_notify(manager, lines);
    }
    if (node->shared.state != NODE_SERVING && view_waiting(node) == NULL) {
        return;
    }
    if (mistake[0] == '\0' || readiness_obstacle(node) != NULL) {
        describe(node, lines);
    } else {
        (void)snprintf(lines, sizeof lines, "READY=1\nSTATUS=the configuration was not applied: %s",
                       mistake);
    }
    service_notify(manager, lines);
}

static void report(int manager, const struct kvapp_node *node, struct reported *reported)
{
    const bool is_serving = node->shared.state == NODE_SERVING;
    const struct reported now = {.state = node->shared.state,
                                 .obstacle = is_serving ? readiness_obstacle(node) : NULL,
                                 .role = node->core.role,
                                 .leader = kvapp_node_leader(node),
                                 .has_storage = node->core.storage != NULL,
                                 .is_waiting = view_waiting(node) != NULL,
                                 .anything = true};
    if (reported->anything && now.state == reported->state && now.role == reported->role &&
        now.leader == reported->leader && now.has_storage == reported->has_storage &&
        now.obstacle == reported->obstacle && now.is_waiting == reported->is_waiting) {
        return;
    }
    char lines[TEXT_SIZE];
    describe(node, lines);
    service_notify(manager, lines);
    *reported = now;
}

struct service_watchdog service_watchdog_read(int manager)
{
    const char *interval = getenv("WATCHDOG_USEC");
    const char *process = getenv("WATCHDOG_PID");
    const pid_t watched = manager == SERVICE_SYSTEMD ? getpid() : getppid();
    if (interval == NULL || (process != NULL && strtoll(process, NULL, 10) != watched)) {
        return (struct service_watchdog){0};
    }
    return (struct service_watchdog){.timeout_us = strtoull(interval, NULL, 10)};
}

/* The interval is half of the timeout, as systemd recommends. */
void service_watchdog_feed(struct service_watchdog *watchdog, int manager, uint64_t now_us)
{
    if (watchdog->timeout_us != 0 && now_us >= watchdog->next_us) {
        service_notify(manager, "WATCHDOG=1");
        watchdog->next_us = now_us + watchdog->timeout_us / 2;
    }
}

int service_run(const struct supervision *supervision, struct kvapp_node *node,
                struct founding_guard *guard)
{
    const int manager = supervision->socket;
    struct reported reported = {0};
    struct service_watchdog watchdog = service_watchdog_read(manager);
    const uint64_t wait_ms = watchdog.timeout_us / 2 / 1000;
    const bool is_endless = wait_ms == 0 || wait_ms > UINT32_MAX;
    int err = 0;
    while (err == 0) {
        if (supervision->share != NULL) {
            io_set_share(node->io, *supervision->share);
        }
        founding_guard_step(guard, node);
        report(manager, node, &reported);
        service_watchdog_feed(&watchdog, manager, io_now_us(node->io));
        err = kvapp_node_step(node, is_endless ? UINT32_MAX : (uint32_t)wait_ms);
    }
    return err == KV_ERR_STOPPED ? 0 : err;
}
