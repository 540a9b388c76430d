/*
 * Checks that a native request has reached the right shard. A server that knows of no shards cannot
 * simply refuse a request for one, because it may be lagging behind the cluster's first split. It
 * finds that out with a linearizable read.
 */
#ifndef NATIVE_SHARD_CHECK_H
#define NATIVE_SHARD_CHECK_H

#include "server/connections/front.h"

/* The `context` of a replaced request. That of any other is its operation, or UINT64_MAX. */
#define SHARD_CHECK_REPLACED (UINT64_MAX - 1)

/* For a server with shards. Ends the accepted request unless this shard executes it. `addressed` is
 * 1 plus the shard for which the client has meant it, or 0. */
bool shard_check_admits(const struct request *request, const struct command *command,
                        unsigned addressed);

/* For a server without shards. Accepts an addressed request, and submits the read in its place. */
void shard_check_replace(struct client_connection *connection, struct request *request);

/* Returns the reply to a replaced request, once the read in its place has succeeded. */
const struct result *shard_check_result(struct front *front);

#endif
