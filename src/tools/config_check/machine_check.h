/*
 * Finds problems on this machine that would stop a server with valid options: certificates, the
 * data directory, the audit log and the I/O backend. It changes nothing. Ports are not checked,
 * since the server may be running.
 */
#ifndef TOOLS_CONFIG_CHECK_MACHINE_CHECK_H
#define TOOLS_CONFIG_CHECK_MACHINE_CHECK_H

#include "config/options.h"

/*
 * Prints each error with its line in options->file, and returns their number. Anything that cannot
 * be verified here is only a note. When run as root, the process permanently switches to the user
 * that owns the data directory. `is_shared`: the options do not say which member the server is.
 */
size_t machine_check(const struct options *options, bool is_shared);

#endif
