/* Brings the source's search indexes into the cluster. An index that kvapp does not support is a
 * loss, and does not stop the migration. */
#ifndef TOOLS_MIGRATE_FROM_REDIS_INDEX_COPY_H
#define TOOLS_MIGRATE_FROM_REDIS_INDEX_COPY_H

#include "tools/indexes/index_commands.h"
#include "tools/migrate/loss_list.h"

/* Adds a command to the applier's transaction, or else a loss. Returns whether it was added. */
bool index_copy_add(struct loss_writer *writer, struct index_command command);

/* Whether a cluster with this feature level can take the command. If not, adds a loss. */
bool index_copy_check(const struct index_command *command, uint64_t level, bool has_shards,
                      struct losses *losses);

/* Adds the loss of an index that is copied from FT.INFO or KV.INDEXES. Ignores other commands. */
void index_copy_add_doubt(const struct index_command *command, struct losses *losses);

/* Whether a replicated command with this name changes only the search module's definitions. */
bool index_copy_takes(struct slice name);

/* Appends the commands that turn the indexes of one list into those of another. */
void index_copy_list_changes(struct slice before, struct slice after, struct buf *changes);

#endif
