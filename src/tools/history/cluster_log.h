/* The cluster's own log, as a substitute for entries that an archive has lost. */
#ifndef TOOLS_HISTORY_CLUSTER_LOG_H
#define TOOLS_HISTORY_CLUSTER_LOG_H

#include "tools/history/history.h"

struct kvapp_client;

/* Lets moment_load reach a moment after a gap, if the servers still have the entries. Borrows the
 * client. The caller must later compare its state with the cluster's digest. */
void cluster_log_attach(struct history *history, struct kvapp_client *client);

#endif
