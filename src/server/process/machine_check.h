/*
 * Finds what would stop a server on this machine although its options are right: certificates, the
 * data directory, the audit log and the kind of I/O. It changes nothing. Ports are left out, since
 * the server may be running.
 */
#ifndef SERVER_PROCESS_MACHINE_CHECK_H
#define SERVER_PROCESS_MACHINE_CHECK_H

#include "config/options.h"

/*
 * Prints each mistake with its line in options->file, and returns their number. What cannot be
 * judged here is only a note. A process of root becomes the owner of the data directory, for good.
 * `is_shared`: the options do not say which member the server is.
 */
size_t machine_check(const struct options *options, bool is_shared);

#endif
