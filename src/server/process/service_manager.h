/*
 * Reports the server's state to systemd: sd_notify(3). A unit with Type=notify becomes active when
 * the server serves, and `systemctl status` shows whether it leads. With WatchdogSec=, systemd
 * restarts a server whose event loop hangs.
 *
 * The protocol is one datagram to the socket in $NOTIFY_SOCKET. libsystemd would do the same, but
 * it loads four more libraries. Without $NOTIFY_SOCKET, these functions do nothing.
 *
 * `manager` is SERVICE_SYSTEMD, or the socket of a supervisor (tools/machine), which then gets the
 * messages instead.
 */
#ifndef SERVER_PROCESS_SERVICE_MANAGER_H
#define SERVER_PROCESS_SERVICE_MANAGER_H

#include "io/share.h"
#include "kvapp/node.h"
#include "server/process/founding_guard.h"

enum { SERVICE_SYSTEMD = -1 };

/* Only for a supervisor: the result of a reload, followed by the mistake if there is one. */
#define SERVICE_RELOADED "RELOADED="

/* What a server gets from its supervisor. */
struct supervision {
    int socket; /* the `manager`; SERVICE_SYSTEMD: there is no supervisor */
    /* In shared memory, because it changes with the machine's members. NULL: there is none. */
    const volatile struct io_share *share;
    bool has_own_authority; /* cluster/tls.h */
};

/* Does the same as kvapp_node_run and reports each change. */
int service_run(const struct supervision *supervision, struct kvapp_node *node,
                struct founding_guard *guard);

/* Reports that the configuration file is being reloaded; service_reloaded must follow. Does nothing
 * during startup, or systemd would consider the server ready. `mistake` says why nothing was
 * applied, or is "". */
void service_reloading(int manager, const struct kvapp_node *node);
void service_reloaded(int manager, const struct kvapp_node *node, const char *mistake);

/* ---- for a process without a node ---- */

/* Sends lines of the form NAME=VALUE. */
void service_notify(int manager, const char *lines);
void service_notify_reloading(int manager);

struct service_watchdog {
    uint64_t timeout_us; /* 0: none */
    uint64_t next_us;    /* when to feed it again */
};

/* Reads the timeout that systemd has set. A supervisor applies its own timeout to its servers. */
struct service_watchdog service_watchdog_read(int manager);
void service_watchdog_feed(struct service_watchdog *watchdog, int manager, uint64_t now_us);

#endif
