/*
 * Keeps the audit log, a record of who did what (--audit): in a file, on standard output, in the
 * journal of systemd or with syslog. The server never waits for any of them (line_writer.h).
 */
#ifndef SERVER_PROCESS_AUDIT_H
#define SERVER_PROCESS_AUDIT_H

#include "server/process/line_writer.h"

/* `where` is a path, "-" for standard output, "journal" or "syslog". Returns 0, or KV_ERR_IO with a
 * sentence. */
int audit_log_new(const char *where, char *error, size_t error_size, struct line_writer **ret_log);

/* Finds out whether audit_log_new would fail, and creates nothing. Returns NULL, or the path of the
 * file or socket that fails, with a sentence. */
const char *audit_log_check(const char *where, char *error, size_t error_size);

/* The callbacks for kvapp_node_options; `context` is the audit log. */
void audit_log_line(void *context, const char *line);
void audit_log_unwritten(void *context, struct kvapp_unwritten *ret_unwritten);

#endif
