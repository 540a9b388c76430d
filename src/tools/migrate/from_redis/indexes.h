/* Lists and compares the search indexes of the source and the cluster. The functions that take a
 * source print why they fail. */
#ifndef TOOLS_MIGRATE_FROM_REDIS_INDEXES_H
#define TOOLS_MIGRATE_FROM_REDIS_INDEXES_H

#include "tools/indexes/index_commands.h"
#include "tools/migrate/from_redis/source.h"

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

#endif
