/*
 * After a cut-over, the source needs the modules for the cluster's keys, or it cannot replicate
 * them. These functions print why they fail.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_SOURCE_MODULES_H
#define TOOLS_MIGRATE_FROM_REDIS_SOURCE_MODULES_H

#include "store/values/value_kind.h"
#include "tools/migrate/from_redis/source.h"

bool shard_find_module(struct shard *shard, const struct value_kind *kind, bool *ret_exists);

/* Whether JSON.DEL keeps a document whose last child it removes, as in Valkey and RedisJSON 2. */
bool shard_keeps_empty_documents(struct shard *shard, bool *ret_keeps);

/* For --check and --cut-over: names the modules that applications must not start to use. */
bool source_note_missing_modules(struct source *source);

/* For a rollback: prints a line, which begins with `severity`, for each type of the cluster's keys
 * whose module the source lacks. */
bool source_find_needed_modules(struct source *source, const char *severity, bool *ret_has_all);

/* Tells the cluster which writes the source can execute once it is a replica. */
bool source_declare_abilities(struct source *source);

#endif
