/*
 * The key browser's records in the audit log. Live views repeat their requests every few seconds,
 * so a record is left out if the same one was written in the last minute: same client host, same
 * user, same content.
 */
#ifndef CONSOLE_BROWSE_READ_LOG_H
#define CONSOLE_BROWSE_READ_LOG_H

#include "console/browse/query.h"

/* Records that a route has returned names or values of keys. */
void read_log_success(const struct query *query, const char *route);

/* Records that the user may not use a "command" or a "key". */
void read_log_refusal(const struct query *query, const char *kind, struct slice name);

#endif
