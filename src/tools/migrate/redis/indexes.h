/* Lists and compares the search indexes of the source and the cluster. The functions that take a
 * source print why they fail. */
#ifndef TOOLS_MIGRATE_REDIS_INDEXES_H
#define TOOLS_MIGRATE_REDIS_INDEXES_H

#include "tools/indexes/index_commands.h"
#include "tools/migrate/redis/source.h"

struct server_indexes {
    struct buf list;    /* The caller frees it. */
    bool has_search;    /* The server has listed its indexes. */
    bool is_refused;    /* It has refused to, and a warning was printed. */
    bool hides_aliases; /* as Redis does before 8.10 */
};

/* Sets migration->level, or prints why it cannot. */
bool migration_find_search(struct migration *migration);

/* Fills a zeroed struct. Returns false with channel->error. */
bool channel_list_indexes(struct channel *channel, bool is_kvapp, struct server_indexes *indexes);

/* For --check: names the indexes that will not be migrated. With shards, each one that the
 * cluster lacks adds to `problem_count`, since its queries would fail. */
bool source_check_indexes(struct source *source, uint64_t *problem_count);

/* For --verify: prints the indexes, aliases and synonym lists that differ. */
bool source_compare_indexes(struct source *source, uint64_t *ret_different_count);

/* For the end of a rollback, because a Redis replica does not receive definitions: creates the
 * indexes, aliases and synonyms that the source lacks, and names all remaining differences. */
void source_restore_indexes(struct source *source);

#endif
