/*
 * --scan: follows a Redis that refuses PSYNC. It subscribes to keyspace events, scans all keys, and
 * copies each scanned or changed key with DUMP. Events have no offset, so it cannot resume.
 * silent_changes.h has the changes that cause no event.
 *
 * The position is "copy N REPLID" during the scan, and then "scan N REPLID TOKEN". To learn whether
 * the cluster has caught up, another kvapp migrate process publishes a token. The token arrives
 * after the events of all earlier writes, and is committed after their keys.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_MIRROR_H
#define TOOLS_MIGRATE_FROM_REDIS_MIRROR_H

#include "tools/migrate/follow.h"
#include "tools/migrate/from_redis/source.h"

#define MIRROR_CHANNEL "__kvapp_migrate__"
#define MIRROR_REFRESH "refresh" /* Publish it before a token to sync the silent changes. */
#define MIRROR_CLIENT_NAME "kvapp-migrate"

/* Returns the token of a position, which may be empty, or NULL if no scan is complete. */
const char *mirror_token(const char *position);

/* Appends the command that stores a key, given the replies to DUMP and PEXPIRETIME. */
void mirror_put_copy(struct buf *out, struct slice key, struct slice dump, int64_t expires_ms);

/* Whether the source can be followed in this way. If not, prints why. Sets source->hides_events. */
bool mirror_is_possible(struct source *source);

/* Follows the source's only shard until its link ends. */
enum link_end mirror_run(struct source *source, bool may_replace);

#endif
