/*
 * Decides whether a source that cannot resume still has every write that the cluster has copied:
 *
 *     evidence                                                      conclusion
 *     its stream continues ours, from our last write or later       it has them
 *     its stream continues ours, from an earlier offset             it has gone back in time
 *     it is the same Redis process, or the same history of a site   it has them
 *     none, as after a restart from an append-only file             compare all keys
 *
 * The comparison cannot tell a lost write from a later one, so any of the cluster's keys that the
 * source lacks or has changed stops the migration. The link has a record of the source's identity.
 */
#ifndef TOOLS_MIGRATE_FROM_REDIS_HISTORY_H
#define TOOLS_MIGRATE_FROM_REDIS_HISTORY_H

#include "tools/migrate/follow.h"
#include "tools/migrate/from_redis/source.h"

/* The server that a follower is connected to. Its address is the follower's name. */
struct history_source {
    const struct migration *migration; /* of the follower's thread */
    bool is_kvapp;
    const char *stream_id; /* of the follower's replication stream; NULL with --scan */
};

/* The step check_history of follow.h. Prints why it fails. A first copy that is still partial
 * needs no check. */
bool history_check(struct link_follower *follower, struct history_source source);

/* Records the identity of a source whose copy is whole. After a failure, the next check only has
 * less evidence. */
void history_remember(struct link_follower *follower, struct history_source source);

#endif
