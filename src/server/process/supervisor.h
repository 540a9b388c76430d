/*
 * Runs one server process for each [shard N] section of a configuration file, so that a machine
 * needs only one service.
 *
 *     systemd ◄── sd_notify ── supervisor ◄── the same messages ── a process for each shard
 *
 * The supervisor treats its servers as the packaged unit treats a single one. It restarts a server
 * after a crash or a watchdog timeout, but not after an exit status, which needs an operator.
 * Neither affects the other servers. SIGHUP reloads the file in all servers, and starts those that
 * are not running. The supervisor exits when no server is left, and no server outlives it.
 *
 * It has no threads, so a server can be a fork of it. Thus all servers run the same version, even
 * after an upgrade has replaced the binary.
 */
#ifndef SERVER_PROCESS_SUPERVISOR_H
#define SERVER_PROCESS_SUPERVISOR_H

#include "config/options.h"
#include "io/share.h"
#include "server/process/log.h"

/* What a server gets from its supervisor. */
struct supervision {
    int socket; /* for service_manager.h; SERVICE_SYSTEMD: there is no supervisor */
    struct io_share share;
};

/* Runs a server in the new process, and returns its exit status. */
typedef int (*supervised_fn)(const struct options *options, const struct supervision *supervision);

/* Returns the highest exit status of the servers. `options` must have passed shard_check_all. */
int supervisor_run(const struct options *options, struct log_style *style, supervised_fn serve);

#endif
