/*
 * The settings of a source's search module. Redis 8 has them in CONFIG GET, and RediSearch 2 only
 * in FT.CONFIG GET, under other names. These functions print why they fail.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_SEARCH_SETTINGS_H
#define TOOLS_MIGRATE_FROM_REDIS_SEARCH_SETTINGS_H

#include "tools/migrate/from_redis/source.h"

enum { SEARCH_VALUE_SIZE = 64 };

/* The values for the settings that kvapp has. One is empty if the cluster should keep its own. */
struct search_settings {
    char dialect[SEARCH_VALUE_SIZE];
    char timeout[SEARCH_VALUE_SIZE];
};

/* Also warns of each setting that affects queries, and that kvapp lacks. */
bool source_read_search_settings(struct source *source, struct search_settings *ret_settings);

#endif
