/*
 * A file without a password proves nothing, because users are stored in the cluster. So the running
 * server is asked, if its data directory and its address are on this machine. Otherwise the finding
 * is only a note.
 */
#include "tools/config_check/protected_check.h"

#include "base/protected_mode.h"
#include "config/config_file.h"
#include "config/review.h"
#include "io/address.h"
#include "server/options.h"
#include "tools/probe/probe.h"

#include <stdio.h>
#include <unistd.h>

size_t protected_check(struct io *io, const struct options *options,
                       const struct kvapp_node_options *node)
{
    struct node_config config;
    char error[OPTIONS_ERROR_SIZE];
    if (!node->protected_mode || node->witness || review_has_password(options) ||
        node_config_init(node, &config, error, sizeof error) != 0) {
        return 0;
    }
    const bool serves_clients = !address_is_loopback(config.client_listen);
    const bool serves_http =
        config.monitoring_host[0] != '\0' && !address_host_is_loopback(config.monitoring_host);
    if (!serves_clients && !serves_http) {
        return 0;
    }
    struct io_addresses addresses;
    const bool is_here = access(node->data_dir, F_OK) == 0 &&
                         io_resolve(io, config.client_listen, &addresses) == 0 &&
                         io_is_own_address(&addresses.at[0]);
    const enum probe_access found = is_here ? probe_access(io, options) : PROBE_ACCESS_UNKNOWN;
    if (found == PROBE_ACCESS_LOGIN) {
        return 0;
    }
    const bool is_open = found == PROBE_ACCESS_OPEN;
    (void)fprintf(stderr, "%s: %s, so protected mode will deny %s. " PROTECTED_MODE_REMEDY "\n",
                  options->file != NULL ? options->file->path : "the options",
                  is_open ? "the running server's default user has no password"
                          : "note: the default user may have no password",
                  serves_clients ? "clients on other machines, and the server will not become ready"
                                 : "the metrics and the console to other machines");
    return is_open && serves_clients;
}
