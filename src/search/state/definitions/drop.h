/* Deletes the documents of an index, for FT.DROPINDEX DD. This runs in a log entry, so it finds
 * them from the definition and the keys, without the index. */
#ifndef SEARCH_STATE_DEFINITIONS_DROP_H
#define SEARCH_STATE_DEFINITIONS_DROP_H

#include "search/state/definitions/schema.h"
#include "store/commands/store.h"

/* May pause. At the work limit, it deletes nothing and returns false with the status set. */
bool drop_documents(struct store *store, const struct schema *schema, struct reply *reply);

/* ---- with shards ---- */

/* A shard's part in dropping an index with its documents: src/search/fan_out/drops.c. */

/* Executes a command for which command_is_deletion_step holds, in a log entry of a shard. */
void search_execute_deletion(struct store *store, struct reader arguments, struct reply *reply);

#endif
