/* A shard's part in dropping an index with its documents: src/shards/drops.c. */
#ifndef STATE_SEARCH_SHARDS_DELETION_H
#define STATE_SEARCH_SHARDS_DELETION_H

#include "state/commands/store.h"

/* Executes a command for which command_is_deletion_step holds, in a log entry of a shard. */
void search_execute_deletion(struct store *store, struct reader arguments, struct reply *reply);

#endif
