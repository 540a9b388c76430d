/* What an import does differently with shards. The client library routes the keys themselves. */
#ifndef TOOLS_TRANSFER_IMPORT_SHARDS_H
#define TOOLS_TRANSFER_IMPORT_SHARDS_H

#include "tools/transfer/import_keys.h"

/* Appends the name of the temporary key for a large value. It begins like `key`, for the
 * user's key patterns, and has its slot even without shards, because a split may come before the
 * rename. */
void import_name_unfinished(struct slice key, struct buf *out);

/* Calls `step` with keys->client set to each shard's client, or just once for a cluster without
 * shards or for the option --shard. Stops at the first refusal or failure, and returns it. The
 * result is IMPORT_EXISTS only if it was that for every shard. */
enum import_result import_in_each_shard(struct import_keys *keys,
                                        enum import_result (*step)(struct import_keys *keys,
                                                                   const void *context),
                                        const void *context);

#endif
