/*
 * What all shards share: the users, the settings, whom the cluster trusts, and the catalog of
 * search indexes. Only shard 0 changes these items, and gives each change a new version. The other
 * shards copy them in pages:
 *
 *     page    is_last u8 │ for each item: name (size u32, bytes) │ value (size u32, bytes)
 *     name    'n': notify-keyspace-events; or 's', 't', 'u' or 'v' and the key in its database
 *
 * A page replaces all items whose names are in its range, so it also deletes. Copying the state,
 * instead of each command, needs no journal, and is the same for a shard that has missed one change
 * and for one that was just restored. Revoked keys are never deleted.
 */
#ifndef STORE_SLOTS_SHARED_ITEMS_H
#define STORE_SLOTS_SHARED_ITEMS_H

#include "base/bytes.h"
#include "base/limits.h"

struct map;

/* The largest value in the catalog for which a page has room, besides two names. */
enum { SHARED_VALUE_SIZE_MAX = VALUE_SIZE_MAX - 2048 };

/* Appends the page of the items whose names come after `after`. */
void shared_items_put_page(const struct map *map, struct slice after, struct buf *out);

/* Only a cluster without shards can have an item that does not fit. */
bool shared_items_fit_pages(const struct map *map);

bool shared_items_page_is_valid(struct slice after, struct slice page);

/* Applies a valid page from a shard that has this version. Returns false, and changes nothing, if
 * the page is outdated or does not continue the previous one. */
bool shared_items_take_page(struct map *map, uint64_t version, struct slice after,
                            struct slice page);

/* Call it after the records of a shard or its shared items may have changed. If this is shard 0,
 * gives changed items a new version. */
void shared_items_update_version(struct map *map);

#endif
