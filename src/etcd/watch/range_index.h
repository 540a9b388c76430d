/*
 * An index that finds all ranges that contain a given key.
 *
 * All keys in a range share a prefix. If the range is a single key or a prefix range, few other
 * keys have that prefix. So the index groups the ranges by prefix, and a lookup tries the key's
 * prefix of each length that occurs in the index.
 */
#ifndef ETCD_WATCH_RANGE_INDEX_H
#define ETCD_WATCH_RANGE_INDEX_H

#include "base/bytes.h"
#include "base/hash_table.h"
#include "base/list.h"

struct range_group;

struct indexed_range {
    /* As etcd_range_has takes them. */
    struct slice key;
    struct slice end;
    /* Called when keys in the range may have changed in revisions `first` to `last`. The callback
     * must not modify the index. */
    void (*on_change)(struct indexed_range *range, int64_t first, int64_t last);

    /* Private to the index: */
    struct range_group *group; /* NULL: the range is not in an index */
    struct list link;
};

enum { INDEXED_PREFIX_MAX = 255 };

struct range_index {
    struct list all; /* the groups */
    struct hash_table groups;
    uint32_t group_counts[INDEXED_PREFIX_MAX + 1]; /* by the size of their prefix */
};

void range_index_init(struct range_index *index);
/* The index must be empty. */
void range_index_done(struct range_index *index);
/* The range's bytes must stay where they are until it is removed. */
void range_index_add(struct range_index *index, struct indexed_range *range);
/* Does nothing if the range is not in the index. */
void range_index_remove(struct range_index *index, struct indexed_range *range);

/* Calls on_change of each range that contains the key. Returns how many ranges it has looked at. */
size_t range_index_tell(const struct range_index *index, struct slice key, int64_t revision);
/* Calls on_change of all ranges. */
void range_index_tell_all(const struct range_index *index, int64_t first, int64_t last);

#endif
