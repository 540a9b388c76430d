/*
 * FAILOVER TO needs a replica with the address of a kvapp server. The follower must not be that
 * replica, because Sentinel would find the server and could promote it. So --cut-over connects a
 * second replica, the stand-in, which lasts only as long as the command. It discards the stream,
 * and acknowledges the offset that the follower has committed.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_STAND_IN_H
#define TOOLS_MIGRATE_FROM_REDIS_STAND_IN_H

#include "tools/migrate/from_redis/feed.h"
#include "tools/migrate/from_redis/source.h"

/* Connects to the source's only primary as the replica `server`. After a success, the caller must
 * call feed_done. After a failure, feed->channel.error has the reason. */
bool stand_in_connect(struct feed *feed, struct source *source, const char *server);

/* Asks the cluster for its position, and acknowledges it. */
void stand_in_acknowledge(struct feed *feed, struct source *source);

#endif
