/*
 * Reports the server's state to systemd: sd_notify(3). A unit with Type=notify becomes active when
 * the server serves, and `systemctl status` shows whether it leads. With WatchdogSec=, systemd
 * restarts a server whose event loop hangs.
 *
 * The protocol is one datagram to the socket in $NOTIFY_SOCKET. libsystemd would do the same, but
 * it loads four more libraries. Without $NOTIFY_SOCKET, these functions do nothing.
 */
#ifndef SERVER_PROCESS_SERVICE_MANAGER_H
#define SERVER_PROCESS_SERVICE_MANAGER_H

#include "kvapp/node.h"

/* Does the same as kvapp_node_run and reports each change. */
int service_run(struct kvapp_node *node);

/* Reports that the configuration file is being reloaded; service_reloaded must follow. Does nothing
 * during startup, or systemd would consider the server ready. `mistake` says why nothing was
 * applied, or is "". */
void service_reloading(const struct kvapp_node *node);
void service_reloaded(const struct kvapp_node *node, const char *mistake);

#endif
