/* Lists and compares the search indexes of the source and the cluster. The functions that take a
 * source print why they fail. */
#ifndef TOOLS_MIGRATE_FROM_REDIS_INDEXES_H
#define TOOLS_MIGRATE_FROM_REDIS_INDEXES_H

#include "tools/indexes/index_commands.h"
#include "tools/migrate/from_redis/source.h"
#include "tools/migrate/loss_list.h"

struct server_indexes {
    struct buf list;    /* The caller frees it. */
    bool has_search;    /* The server has listed its indexes. */
    char refusal[128];  /* its error if it has refused to list or describe them; or empty */
    bool hides_aliases; /* as Redis does before 8.10 */
};

/* Fills a zeroed struct. Returns false with channel->error. */
bool channel_list_indexes(struct channel *channel, bool is_kvapp, struct server_indexes *indexes);

/* Adds the indexes whose definitions, aliases or synonyms differ. For --check, adds those that a
 * full sync would not copy. */
bool source_compare_indexes(struct source *source, struct losses *losses);

/* Adds the indexes that source_restore_indexes cannot make equal. */
bool source_check_index_rollback(struct source *source, struct losses *losses);

/* For the end of a rollback, because a Redis replica does not receive definitions: creates the
 * indexes, aliases and synonyms that the source lacks. */
void source_restore_indexes(struct source *source);

/* ---- index_copy.c ---- */

/* Adds a command to the applier's transaction, or else a loss. Returns whether it was added. */
bool index_copy_add(struct loss_writer *writer, struct index_command command);

/* Whether the cluster's indexes outlast the start of a full sync. */
static inline bool index_copy_finds_old(const struct applier *applier)
{
    return applier->target->shard_count > 0 || applier->flushed == 0;
}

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
