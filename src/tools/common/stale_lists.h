/*
 * A restored cluster has the shards of its backup, so the administrator's file may list more shards
 * than that, or other servers for them.
 */
#ifndef TOOLS_COMMON_STALE_LISTS_H
#define TOOLS_COMMON_STALE_LISTS_H

struct cli_connection;

/* If the cluster contradicts the lists in the file of `kvapp init`, corrects them in the
 * connection's options and in that file. */
void stale_lists_correct(struct cli_connection *connection);

#endif
