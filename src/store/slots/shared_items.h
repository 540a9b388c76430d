/*
 * What all shards share: the users, the settings with the prefix rules and the function libraries,
 * whom the cluster trusts, and the catalog of search indexes.
 *
 * Only shard 0 changes these items, and gives each change a new version. The other
 * shards get either a patch, with the changes since their version, or all items in pages:
 *
 *     page    is_last u8 │ for each item: name (size u32, bytes) │ value (size u32, bytes)
 *     patch   2 u8 │ for each step: the version before it u64 │ its edits (size u32, bytes)
 *     edit    0 (put), 1 (delete) or 2 (add synonyms) u8 │ an item, as in a page
 *     name    'n': notify-keyspace-events; or 's', 't', 'u' or 'v' and the key in its database
 *
 * A page replaces all items whose names are in its range, so it also deletes, and works for any
 * state. A patch applies only to an exact copy: one that came from shard 0, and that nothing but
 * patches has changed since. Revoked keys are never deleted.
 */
#ifndef STORE_SLOTS_SHARED_ITEMS_H
#define STORE_SLOTS_SHARED_ITEMS_H

#include "base/bytes.h"
#include "base/limits.h"
#include "store/tree/elements.h"

struct map;

/* The largest value in the catalog for which a page has room, besides two names. */
enum { SHARED_VALUE_SIZE_MAX = VALUE_SIZE_MAX - 2048 };

/* The `last` of a KV.SHARD USERS with a patch, or with a page from shard 0: LEVEL_SHARED_PATCHES.
 */
enum { SHARED_IS_EXACT = 2 };

/* Appends the page of the items whose names come after `after`. */
void shared_items_put_page(const struct map *map, struct slice after, struct buf *out);

/* Only a cluster without shards can have an item that does not fit. */
bool shared_items_fit_pages(const struct map *map);

bool shared_items_is_patch(struct slice page);

/* Also accepts a patch. */
bool shared_items_page_is_valid(struct slice after, struct slice page);

/* Applies a valid page or patch that leads to this version. Returns false, and changes nothing, if
 * it is outdated or does not continue what this shard has. */
bool shared_items_take_page(struct map *map, uint64_t version, struct slice after,
                            struct slice page, bool is_exact);

/* Writes an item of the trust database that each shard has for itself. An exact copy stays so. */
void shared_items_put_own(struct map *map, struct slice key, struct slice value);

/* Returns the version of which this shard has an exact copy, or 0. */
uint64_t shared_items_exact_version(const struct map *map);

/* Call it after the records of a shard or its shared items may have changed. If this is shard 0,
 * gives changed items a new version. */
void shared_items_update_version(struct map *map);

/* ---- recent changes ---- */

enum { SHARED_DATABASES = 4 };

/* The newest steps, as many as fit into one patch. They are not replicated: each server derives
 * them from the entries that it applies. A zeroed struct is empty. */
struct shared_history {
    uint64_t index;   /* of the last entry */
    uint64_t version; /* after the last step */
    struct buf steps;
    /* Shard 0's items at that version: */
    struct elements frozen[SHARED_DATABASES];
    uint32_t notify;
};

/* Call it after each applied entry, with its encoded command. */
void shared_history_note(struct shared_history *history, const struct map *map, uint64_t index,
                         struct slice command);

/* Appends the patch from version `base` to history->version. Returns false if there is none. */
bool shared_history_put_patch(const struct shared_history *history, uint64_t base, struct buf *out);

void shared_history_done(struct shared_history *history);

#endif
