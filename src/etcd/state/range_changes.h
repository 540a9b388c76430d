/*
 * Finds the changes of a range from the stored versions of its keys. This takes time in proportion
 * to those versions, however often other keys have changed.
 */
#ifndef ETCD_STATE_RANGE_CHANGES_H
#define ETCD_STATE_RANGE_CHANGES_H

#include "etcd/state/keyspace.h"

/* The `sub` of a change that is the only one of the range in its revision. */
static const uint64_t ETCD_SUB_UNKNOWN = UINT64_MAX;

struct range_changes {
    /* The caller sets these fields and zeroes the others. */
    struct slice key; /* as etcd_range_has takes them */
    struct slice end;
    int64_t first;
    int64_t last; /* The search lowers it if there are too many changes for one step. */

    uint64_t work;    /* the number of versions and changes that were read */
    bool was_slower;  /* Reading all changes up to `last` would have been less work. */
    struct buf found; /* struct etcd_change, valid until the next write to the map */
    size_t taken;
    struct buf keys;
};

/* Finds all changes from revision `first` to `last`. Returns false if the caller should read the
 * changes of all keys instead (etcd_changes_begin). Either way, call range_changes_done. */
bool range_changes_find(struct range_changes *search, const struct map *map);

/* Returns the changes that were found, in order. */
bool range_changes_next(struct range_changes *search, struct etcd_change *ret_change);

void range_changes_done(struct range_changes *search);

#endif
