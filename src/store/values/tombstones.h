/*
 * Tombstones let a write of `kvapp undo` check that nobody has deleted its key since a revision.
 * The key's own revision cannot tell: deleting a missing key, or creating and deleting one, leaves
 * no trace.
 *
 * They are kept only for a few minutes after a guard has asked for them, so that other writes
 * normally pay nothing. Keys share a fixed number of slots, which bounds the memory. A collision
 * only makes a guard fail, and undo tries again.
 *
 * The items of TOMBSTONES_DATABASE, whose modify revision is that of the last such event:
 *
 *     'g'                  a guard; the value is the time until which tombstones are kept (u64)
 *     'a'                  a write that may have deleted any key, or the start of keeping them
 *     kind u8 │ slot u16   a tombstone
 */
#ifndef STORE_VALUES_TOMBSTONES_H
#define STORE_VALUES_TOMBSTONES_H

#include "store/values/map.h"

enum { TOMBSTONES_KEPT_MS = 10 * 60 * 1000 };

/* An additional field of etcd's Compare, with the same meaning as `last` in a guard. */
enum { COMPARE_SEEN_REVISION = 7575 };

enum tombstone_kind {
    TOMBSTONE_REMOVAL = 'r',  /* The key was deleted or replaced, or an element removed by name. */
    TOMBSTONE_CREATION = 'c', /* The key was created, and may have disappeared since. */
};

/* If this is false, no other function needs to be called for a write. */
static inline bool tombstones_exist(const struct map *map)
{
    return map_items_digest(map, TOMBSTONES_DATABASE) != 0;
}

/* Starts or continues to keep tombstones. The other writes of the current entry leave none, because
 * they are undo's own. None of these functions changes which database is selected. */
void tombstones_keep(struct map *map);

/* Whether the current entry has called tombstones_keep, so that its writes leave none. */
bool tombstones_are_renewed(const struct map *map);

/* These two do nothing unless tombstones are kept. The second one is for all keys. */
void tombstones_add(struct map *map, enum tombstone_kind kind, unsigned database, struct slice key);
void tombstones_add_all(struct map *map);

/* Whether the key may have been removed after this revision, or with `or_created`, created. */
bool tombstones_have(const struct map *map, unsigned database, struct slice key, uint64_t revision,
                     bool or_created);

#endif
