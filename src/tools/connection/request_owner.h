/*
 * Which shard a Redis request belongs to. A link chooses the shard before it sends a request, and
 * does not follow MOVED: a script can return that error after it has written.
 */
#ifndef TOOLS_CONNECTION_REQUEST_OWNER_H
#define TOOLS_CONNECTION_REQUEST_OWNER_H

#include "store/encoding/shard_directory.h"
#include "store/slots/scope.h"
#include "tools/connection/transaction.h"

/* Both return a shard's number, SHARD_ANY, SHARD_SEVERAL, or SHARD_EACH for local keys and for a
 * script that declares no keys. */
int request_owner(struct queued_command command, const struct shard_directory *directory);
int transaction_owner(const struct transaction *transaction,
                      const struct shard_directory *directory);

#endif
