/* One server process of `kvapp server`: turns options into a node, and writes the node's log to
 * standard error. tools/machine decides which of them a machine runs. */
#ifndef SERVER_PROCESS_SERVER_H
#define SERVER_PROCESS_SERVER_H

#include "config/options.h"
#include "server/process/log.h"
#include "server/process/service_manager.h"

enum { SERVER_DONE = 0, SERVER_FAILED = 1, SERVER_USAGE = 2 };

/* Returns the process's exit status. */
int server_main(const struct options *options, const struct supervision *supervision);

/* ---- for a supervisor, which does these once for all its servers ---- */

struct log_style server_log_style(const struct options *options);
void server_ignore_signals(void);
/* Logs the warnings about the options and the environment. */
void server_explain_options(const struct options *options, enum kvapp_log_level level,
                            struct log_style *style);
/* Says why the server does not start. Programs that collect logs get a log line. */
void server_complain(struct log_style *style, const char *sentence);

#endif
