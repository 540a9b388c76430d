/* Makes a client's changes of function libraries reach all shards: store/values/shared_libraries.h.
 */
#ifndef SHARDS_REDIS_CLUSTER_FUNCTIONS_H
#define SHARDS_REDIS_CLUSTER_FUNCTIONS_H

#include "redis/execute.h"

/* Whether the request changes libraries, and must do so in all shards. In a transaction, it can
 * change only one, which a connection that addresses one shard may still do. */
bool functions_are_shared(const struct handler_call *call, const struct command_row *row);

/* For the hook `taken`. Turns the request's command into a change of the shared items. */
void functions_share(const struct handler_call *call);

#endif
