/* Brings the source's search indexes into the cluster. An index that kvapp does not support is
 * named in a warning, and does not stop the migration. */
#ifndef TOOLS_MIGRATE_REDIS_INDEX_COPY_H
#define TOOLS_MIGRATE_REDIS_INDEX_COPY_H

#include "tools/indexes/index_commands.h"
#include "tools/migrate/applier.h"

/* Adds a command to the applier's transaction, or warns that it is skipped. */
void index_copy_add(struct applier *applier, const struct migration *migration, bool has_shards,
                    struct index_command command);

/* Whether a replicated command with this name changes only the search module's definitions. */
bool index_copy_takes(struct slice name);

/* Appends the commands that turn the indexes of one list into those of another. */
void index_copy_list_changes(struct slice before, struct slice after, struct buf *changes);

#endif
