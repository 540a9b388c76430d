/*
 * Writes the audit log (--audit) to a file, standard output, the systemd journal or syslog. The
 * server never blocks on any of them (line_writer.h).
 */
#ifndef SERVER_PROCESS_AUDIT_H
#define SERVER_PROCESS_AUDIT_H

#include "server/process/line_writer.h"

/* `where` is a path, "-" for standard output, "journal" or "syslog". Returns 0, or KV_ERR_IO with a
 * sentence. */
int audit_log_new(const char *where, char *error, size_t error_size, struct line_writer **ret_log);

/* Checks whether audit_log_new would fail, without creating anything. Returns NULL, or the path of
 * the file or socket that fails, with a sentence. */
const char *audit_log_check(const char *where, char *error, size_t error_size);

/* The callbacks for kvapp_node_options; `context` is the audit log. */
void audit_log_line(void *context, const char *line);
void audit_log_unwritten(void *context, struct kvapp_unwritten *ret_unwritten);

#endif
