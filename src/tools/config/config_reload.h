/*
 * `kvapp config reload PID`: lets a server of this machine read its configuration again, and waits
 * for its verdict, so that `systemctl reload` fails if nothing was applied.
 *
 *     kvapp config reload ──SIGHUP──► the server ──a datagram──► @kvapp-reload-PID
 *
 * Any user of the machine may take that address. So the datagram has nothing but the verdict, and
 * counts only if the kernel names the server as its sender.
 */
#ifndef TOOLS_CONFIG_CONFIG_RELOAD_H
#define TOOLS_CONFIG_CONFIG_RELOAD_H

#include <stdbool.h>
#include <sys/types.h>

/* Returns false after a message if the server has applied nothing, or there is no such process. */
bool config_reload(pid_t server);

/* The server's side. It does nothing if nobody waits. */
void config_reload_answer(bool is_applied);

#endif
