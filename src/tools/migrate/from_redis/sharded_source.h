/*
 * Refuses a kvapp source with shards, because each of its servers has only the keys of one shard.
 * A first split counts from its beginning. The link gets LINK_PHASE_SPLIT for `health`.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_SHARDED_SOURCE_H
#define TOOLS_MIGRATE_FROM_REDIS_SHARDED_SOURCE_H

#include "tools/migrate/applier.h"
#include "tools/migrate/from_redis/source.h"

/* Whether a kvapp server with this reply to INFO belongs to a shard. */
bool sharded_source_shows_in(struct slice info);

/* Prints the refusal, and returns false. */
bool sharded_source_refuse(struct source *source);

/* While following: asks the source, and ends the applier if it has shards. Also returns false if
 * the channel fails. */
bool sharded_source_check(struct applier *applier, struct channel *channel);

#endif
