/* A shard's part in dropping an index with its documents: src/search/fan_out/drops.c. */
#ifndef SEARCH_STATE_MERGE_DELETION_H
#define SEARCH_STATE_MERGE_DELETION_H

#include "store/commands/store.h"

/* Executes a command for which command_is_deletion_step holds, in a log entry of a shard. */
void search_execute_deletion(struct store *store, struct reader arguments, struct reply *reply);

#endif
